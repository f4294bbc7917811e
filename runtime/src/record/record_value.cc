#include "record/record_value.h"

#include <typeinfo>
#include <utility>

#include <absl/hash/hash.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>

#include "base/describe_exception.h"
#include "codec/own_layout.h"
#include "codec/value_digest.h"
#include "codec/wire_sort.h"
#include "description/stored_signs.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/json_field.h"
#include "quern/runtime/internal/json_writer.h"
#include "quern/runtime/internal/map_part.h"
#include "quern/runtime/internal/reused_memory.h"
#include "record/record.h"

namespace quern::internal {
namespace {

// Returns a digest of the entries that the encoded value lacks.
uint64_t DigestOfMarkRows(const std::vector<MarkField>& fields) {
  uint64_t digest = 0;
  for (const MarkField& field : fields) {
    for (const MarkEntry& entry : field.table->entries)
      digest = absl::HashOf(digest, entry.stream, entry.mark, entry.ticket, entry.life);
  }
  return digest;
}

ValueSort SortOfKind(SchemaKind kind) {
  return kind == SchemaKind::kMessage  ? ValueSort::kStruct
         : kind == SchemaKind::kInt64  ? ValueSort::kInteger
         : kind == SchemaKind::kDouble ? ValueSort::kReal
         : kind == SchemaKind::kString ? ValueSort::kString
                                       : ValueSort::kOwnCodec;
}

template <typename... Ts>
bool IsStateOfAny(const StateBase& state) {
  return (... || (dynamic_cast<const State<Ts>*>(&state) != nullptr));
}

// A ValueType has no sign, so the classes of the members tell it. A narrow unsigned integer fits both signs.
void NoteSigns(const TypedValue& typed, const std::vector<RecordPart*>& parts,
               KindRelease& release) {
  // Each TypedValue is a protected base of a StateBase, which only this cast can reach.
  const auto& state = (const StateBase&)typed;  // NOLINT(google-readability-casting)
  // NOLINTBEGIN(google-runtime-int): the types of fixed width leave out one of these
  if (IsStateOfAny<signed char, short, int, long, long long>(state))
    NoteSignOfState(release, /*is_signed=*/true);
  if (IsStateOfAny<unsigned long, unsigned long long>(state))
    NoteSignOfState(release, /*is_signed=*/false);
  // NOLINTEND(google-runtime-int)
  for (const RecordPart* part : parts) {
    const auto* const map = dynamic_cast<const MapPart*>(part);
    if (map == nullptr || map->value_kind() != SchemaKind::kInt64) continue;
    // The mangled name of a StoredMap ends with the code of its values and "EE". Wide characters begin with D.
    const std::string_view name = typeid(*map).name();
    const char code = name[name.size() - 4] == 'D' ? 'D' : name[name.size() - 3];
    const bool is_signed = std::string_view("asilx").find(code) != std::string_view::npos;
    if (is_signed || code == 'm' || code == 'y') NoteSignOfMap(release, map->name(), is_signed);
  }
}

}  // namespace

KindRelease RecordValue::Describe(const GrainOptions& options) const {
  const ValueType own = type();
  KindRelease release{.schema_version = version_,
                      .sort = SortOfKind(own.kind),
                      .layout = LayoutBytesOf(own.schema),
                      .migrates = own.migration != nullptr,
                      .is_journal = own.is_journal,
                      .keeps_json = options.keep_json && own.schema != nullptr,
                      .indexes = options.indexes,
                      .unique = options.unique};
  for (const RecordPart* part : record_.parts().all()) {
    if (const auto* const map = dynamic_cast<const MapPart*>(part))
      release.maps[map->name().substr(kMapPartPrefix.size())] = SortOfKind(map->value_kind());
  }
  NoteSigns(typed_, record_.parts().all(), release);
  if (!options.keep_events) return release;
  for (const HistoryEventType& event : record_.parts().events().types()) {
    // The first type with a name reads all events of that name.
    if (release.events.emplace(event.name(), LayoutBytesOf(event.schema)).second)
      NoteSignOfEvents(release, event.sign);
  }
  return release;
}

Status RecordValue::Check() const {
  if (record_.host()->options().keep_json && typed_.View().schema == nullptr) {
    return absl::FailedPreconditionError(
        "its kind has keep_json, and its State has no fields: wrap the value in a struct");
  }
  const StoredValue& stored = record_.image().content().value;
  if (!stored.has_bytes() || stored.version <= version_) return absl::OkStatus();
  const Status refusal = absl::FailedPreconditionError(absl::StrCat(
      "its state has schema version ", stored.version, " and this program supports up to ",
      version_, ": host the grain where the newer program runs; the stored record is unchanged"));
  return WithCause(refusal, ErrorCause::kReceiverTooOld);
}

Status RecordValue::Decode(const StoredValue& stored) {
  const RecordHost& host = *record_.host();
  const bool restates = stored.version < version_ || host.description().restates() ||
                        DependsOnSign(stored.bytes) ||
                        (!stored.bytes.starts_with(kLayoutTag) && type().schema != nullptr);
  const bool has_senders = record_.image().part(kSendersPart).count != 0;
  if (!restates && !has_senders) return typed_.DecodeValue(stored.version, stored.bytes);
  StatusOr<std::string> whole = has_senders ? record_.parts().senders().WholeValue() : stored.bytes;
  if (!whole.ok()) return whole.status();
  Status same =
      host.description().RestateValue(host.release(), type().schema, stored.version, *whole);
  return same.ok() || !stored.exists ? typed_.DecodeValue(stored.version, *whole) : same;
}

Status RecordValue::Load() {
  keeps_json_ = record_.host()->options().keep_json;
  const RecordContent& content = record_.image().content();
  const StoredValue& stored = content.value;
  if (!stored.has_bytes()) return absl::OkStatus();
  exists_ = stored.exists;
  stored_version_ = exists_ ? stored.version : 0;
  const StatusOr<bool> has_replayed = DecodeAndReplay();
  if (!has_replayed.ok()) return has_replayed.status();
  if (exists_ && content.events.last == 0 && record_.host()->release().is_journal && !IsInitial())
    record_.parts().events().set_based(EventNumbers::kOnState);
  return exists_ && keeps_json_ ? PrepareJson(*has_replayed) : absl::OkStatus();
}

StatusOr<bool> RecordValue::DecodeAndReplay() {
  const RecordContent& content = record_.image().content();
  const StoredValue& stored = content.value;
  uint64_t replay = content.events.replay;
  if (const Status decoded = Decode(stored); !decoded.ok()) {
    const bool has_all_events = record_.host()->release().is_journal && stored.version < version_ &&
                                content.events.last != 0 && content.events.deleted == 0;
    const StatusOr<bool> needs_snapshot = has_all_events ? MayHaveFormerState() : true;
    if (!needs_snapshot.ok()) return needs_snapshot.status();
    if (*needs_snapshot) {
      return Reworded(
          BlameReceiver(decoded),
          absl::StrCat("its state of schema version ", stored.version, " (this program: ", version_,
                       ") does not parse: ", decoded.message()));
    }
    typed_.ResetValue();
    replay = content.events.last;
  }
  if (!exists_) typed_.ResetValue();  // the other fields may have new defaults
  if (replay == 0) return false;
  if (Status replayed = typed_.Replay(replay); !replayed.ok()) return replayed;
  return true;
}

bool RecordValue::IsInitial() const {
  const ValueType own = type();
  if (own.schema == nullptr) return record_.image().content().value.bytes.empty();
  std::string initial;
  std::string present;
  return own.reread(nullptr, version_, "", &initial).ok() &&
         WriteValue(*own.schema, typed_.View().value, &present) && initial == present;
}

StatusOr<bool> RecordValue::MayHaveFormerState() const {
  RecordHost* const host = record_.host();
  const NewEvents& events = record_.parts().events();
  if (host == nullptr || events.based() != 0) return events.based() == EventNumbers::kOnState;
  const std::optional<WallTime> since = host->description().journal_since;
  if (!since.has_value() || events.saved() == 0) return false;
  const auto first = host->ReadEvents(record_.queue().claim(), {.from = 1, .to = 1});
  if (!first.ok()) return first.status();
  return first->empty() || first->front().time < *since;
}

// A write without a new value needs the JSON of this one, and a query needs the value of that JSON.
Status RecordValue::PrepareJson(bool has_replayed) {
  const TypedValue::ValueView view = View();
  const SenderRows::Hidden hidden(view.marks);
  std::string json;
  if (Status written = WriteJson(view, json); !written.ok()) return written;
  NoteUniqueValues(json);
  record_.image().set_json(std::move(json));
  if (!has_replayed) return absl::OkStatus();
  std::string snapshot;
  if (Status encoded = typed_.EncodeValue(&snapshot); !encoded.ok())
    return CannotStore("its state", encoded);
  record_.image().content().value.bytes = std::move(snapshot);
  record_.image().content().events.replay = 0;
  lacks_snapshot_ = true;
  return absl::OkStatus();
}

bool RecordValue::NoteUniqueValues(std::string_view json) {
  const std::vector<std::string>& fields = record_.host()->options().unique;
  unique_values_.resize(fields.size());
  bool has_new = false;
  for (size_t i = 0; i < fields.size(); ++i) {
    JsonValue value = ValueOfField(json, {absl::StrSplit(fields[i], '.')});
    has_new = has_new || (value.has_value() && value != unique_values_[i]);
    unique_values_[i] = std::move(value);
  }
  return has_new;
}

TypedValue::ValueView RecordValue::View() const {
  TypedValue::ValueView view = typed_.View();
  if (!record_.image().keeps_rows()) view.marks.clear();
  if (!view.marks.empty()) SenderRows::KeepLarge(view.marks);
  return view;
}

Status RecordValue::Collect(bool clears, Encoded& encoded) {
  lacks_snapshot_ = false;
  if (clears) unique_values_.clear();
  typed_.set_used(false);
  was_used_ = is_updated_ = false;
  if ((clears && !typed_.ResetValue()) || record_.host() == nullptr) {
    if (is_watched_) digest_ = Digest();
    return absl::OkStatus();
  }
  encoded.stored.exists = !clears;
  encoded.stored.version = version_;
  const TypedValue::ValueView view = View();
  const uint64_t of_rows = DigestOfMarkRows(view.marks);
  const SenderRows::Hidden hidden(view.marks);
  Status written = typed_.EncodeValue(&encoded.stored.bytes);
  if (DependsOnSign(encoded.stored.bytes)) {
    const RecordHost& host = *record_.host();
    written.Update(
        CheckSignOfState(host.description(), host.release(), version_, encoded.stored.bytes));
  }
  if (!written.ok()) return CannotStore("its state", written);
  if (is_watched_) digest_ = DigestOfBytes(encoded.stored.bytes) ^ of_rows;
  if (keeps_json_ && !clears) {
    if (Status json = WriteJson(view, encoded.json); !json.ok()) return json;
    const std::vector<std::string>& unique = record_.host()->options().unique;
    if (!unique.empty()) {
      Status exact =
          CheckUniqueValues(*view.schema, view.value, encoded.json, unique, unique_values_);
      if (!exact.ok()) return exact;
    }
    encoded.changes_unique = NoteUniqueValues(encoded.json);
    if (encoded.changes_unique) record_.host()->NoteUniqueChange();
  }
  if (!view.marks.empty()) record_.parts().senders().SetFields(view.marks);
  return absl::OkStatus();
}

// The stored bytes may be those of another program, so they cannot serve as the first digest. A Journal
// changes only by events.
void RecordValue::Watch() {
  typed_.set_used(false);
  is_watched_ = !record_.host()->release().is_journal;
  if (is_watched_) digest_ = Digest();
}

uint64_t RecordValue::Digest() const {
  const TypedValue::ValueView view = View();
  const uint64_t of_rows = DigestOfMarkRows(view.marks);
  const SenderRows::Hidden hidden(view.marks);
  uint64_t digest = 0;
  (void)Caught([&] {
    constexpr size_t kKeptBytesMax = 64 << 10;
    const Scratch<std::string> bytes;
    bytes->clear();
    if (typed_.EncodeValue(&*bytes).ok()) digest = DigestOfBytes(*bytes) ^ of_rows;
    if (bytes->capacity() > kKeptBytesMax) std::string().swap(*bytes);
  });
  return digest;
}

void RecordValue::OnSaved(bool clears) {
  exists_ = !clears;
  stored_version_ = exists_ ? version_ : 0;
}

StatusOr<RecordValue::Checkpoint> RecordValue::Remember() const {
  Checkpoint checkpoint{{}, exists_, stored_version_};
  const Status encoded = typed_.Remember(&checkpoint.bytes);
  if (!encoded.ok()) return CannotStore("its state", encoded);
  return checkpoint;
}

Status RecordValue::Restore(const Checkpoint& checkpoint) {
  exists_ = checkpoint.exists;
  stored_version_ = checkpoint.stored_version;
  if (std::string now; typed_.Remember(&now).ok() && now == checkpoint.bytes) return {};
  return typed_.Restore(checkpoint.bytes);
}

// Returns the layout that the value should have, or "" if it has that.
std::string RecordValue::MissingLayout(const StoredValue& stored) const {
  const Schema* const schema = stored.exists ? typed_.SchemaOfStored(stored.version) : nullptr;
  if (schema == nullptr || schema->count == 0) return "";
  const OwnLayout& own = OwnLayout::Of(*schema);
  const std::string_view layout = SplitLayout(stored.bytes).layout;
  if (layout.empty()) {
    const std::string_view first = record_.host()->description().FirstLayoutOf(stored.version);
    return std::string(first.empty() ? own.bytes() : first);
  }
  if (layout == own.bytes()) return "";
  // The names that the description has are older than those of this program.
  std::string restated = stored.bytes;
  record_.host()->description().Restate("", nullptr, restated).IgnoreError();
  const std::string_view known = SplitLayout(restated).layout;
  const std::string named = own.WithEnumerators(known);
  return named.empty() && known != layout ? std::string(known) : named;
}

bool RecordValue::LacksLayout(const StoredValue& stored) const {
  return lacks_snapshot_ || !MissingLayout(stored).empty();
}

void RecordValue::AddLayout(StoredValue& stored) {
  if (std::exchange(lacks_snapshot_, false)) return;
  stored.bytes =
      JoinLayout({.layout = MissingLayout(stored), .value = SplitLayout(stored.bytes).value});
}

StatusOr<std::string> RecordValue::JsonOf(const Schema* schema, std::string_view bytes) const {
  std::string json;
  if (schema == nullptr || !keeps_json_) return json;
  const Status written = AppendJson(JsonShape::Of(*schema), bytes, JsonStyle::kStored, &json);
  if (!written.ok()) return absl::InvalidArgumentError(written.message());
  return json;
}

Status RecordValue::WriteJson(const TypedValue::ValueView& view, std::string& json) const {
  std::string bytes;
  if (!WriteValue(*view.schema, view.value, &bytes)) {
    return CannotStore("its state", NestedTooDeeply());
  }
  StatusOr<std::string> written = JsonOf(view.schema, bytes);
  if (!written.ok()) return written.status();
  json = *std::move(written);
  return absl::OkStatus();
}

}  // namespace quern::internal
