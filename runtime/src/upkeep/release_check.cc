#include "quern/runtime/internal/release_check.h"

#include <algorithm>
#include <utility>

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include "codec/own_layout.h"
#include "description/stored_signs.h"
#include "quern/runtime/internal/guarded_call.h"
#include "quern/runtime/internal/json_field.h"
#include "quern/runtime/internal/json_shape.h"
#include "quern/runtime/internal/json_writer.h"
#include "quern/runtime/internal/kind_upkeep.h"
#include "quern/runtime/internal/named_kind.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/system.h"
#include "record/record.h"
#include "system/system_core.h"
#include "upkeep/waiting_work.h"

namespace quern::internal {
namespace {

constexpr size_t kRefusalCausesMax = 20;

// Not null while Begin() constructs a grain.
thread_local std::optional<OutboxTypes>* checked_outbox_types = nullptr;

// Returns what is wrong with the declarations of the types in a layout.
Status CheckDeclarations(const Schema* schema) {
  if (schema == nullptr || OwnLayout::Of(*schema).mistake().empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(OwnLayout::Of(*schema).mistake());
}

bool IsOfState(const std::string& refusal) { return refusal.starts_with("a state"); }

}  // namespace

std::vector<std::string> ReleaseCheck::KindsOf(System& system) {
  std::vector<std::string> kinds = system.core()->grain_kinds().Names();
  std::erase_if(kinds, [](const std::string& kind) { return !IsProgramKind(kind); });
  return kinds;
}

StatusOr<ReleaseCheck> ReleaseCheck::Begin(System& system, const std::string& kind,
                                           const KindDescription& description) {
  const GrainKind& hosted = *system.core()->grain_kinds().Find(kind);
  GrainInstance instance;
  std::optional<OutboxTypes> outbox_types;
  checked_outbox_types = &outbox_types;
  const auto thrown = ThrownBy([&] { instance = hosted.type.make(); });
  checked_outbox_types = nullptr;
  if (thrown.has_value())
    return absl::UnknownError("its constructor throws outside a System: " + *thrown);
  Record& record = Record::Of(*instance.grain);
  if (!record.has_value()) return absl::NotFoundError("it has no State");
  ReleaseCheck check(system, hosted, record.value().Describe(hosted.options), record.value().type(),
                     description);
  check.outbox_types_ = std::move(outbox_types);
  return check;
}

void ReleaseCheck::NoteOutbox(OutboxTypes types) {
  if (checked_outbox_types != nullptr) *checked_outbox_types = std::move(types);
}

ReleaseCheck::ReleaseCheck(System& system, const GrainKind& kind, KindRelease release,
                           const ValueType& type, const KindDescription& before)
    : system_(&system),
      kind_(&kind),
      release_(std::move(release)),
      type_(type),
      before_(before),
      after_(before) {
  if (after_.Admits(release_).ok()) after_.Add(release_, WallTime());
}

Status ReleaseCheck::ReadValueOf(const GrainId& id, RecordContent& record,
                                 std::string& bytes) const {
  StoredValue& value = record.value;
  if (value.version > release_.schema_version) {
    return absl::FailedPreconditionError(absl::StrCat("it has schema version ", value.version,
                                                      ", and this program supports up to ",
                                                      release_.schema_version));
  }
  const bool is_older = value.version < release_.schema_version;
  Status read = after_.RestateValue(release_, type_.schema, value.version, value.bytes);
  if (read.ok() && type_.reread != nullptr) {
    read = type_.reread(is_older ? type_.migration : nullptr, value.version, value.bytes, &bytes);
  } else if (read.ok()) {
    read = Record::Of(*kind_->type.make().grain).value().TryDecode(value.version, value.bytes);
  }
  const EventNumbers& events = record.events;
  const bool is_replayed = release_.is_journal && is_older && events.last != 0 &&
                           events.deleted == 0 && events.based != EventNumbers::kOnState;
  if (!read.ok()) return is_replayed ? absl::OkStatus() : read;
  if (const Status named =
          type_.schema != nullptr ? CheckEnumValues(*type_.schema, bytes) : Status();
      !named.ok())
    return CannotStore("its next save would fail, because it", named);
  const auto& checks = system_->Service<CheckingSystem>().value_checks;
  const auto check = checks.find(kind_->kind);
  return check == checks.end() ? absl::OkStatus() : check->second(id, value.bytes);
}

Status ReleaseCheck::ReadParts(const RecordContent& record) const {
  bool has_maps = false;
  for (const auto& [name, part] : record.parts) {
    if (part.has_rows)
      return absl::DataLossError("the rows of its part " + name + " cannot be read");
    has_maps = has_maps || name.starts_with(kMapPartPrefix);
    for (const auto& [key, row] : part.recent) {
      const Status sign =
          row.data.has_value() ? CheckSignOfEntry(after_, release_, name, *row.data) : Status();
      if (!sign.ok())
        return Reworded(sign, absl::StrCat("an entry of its ", name, " ", sign.message()));
    }
  }
  Status read = CheckOutboxMessages(record, outbox_types_, system_->core()->grain_kinds());
  if (read.ok() && has_maps) read = CheckStoredMaps(record, Record::Of(*kind_->type.make().grain));
  if (!read.ok() || kind_->type.wire == nullptr) return read;
  return CheckStoredReplies(record, *kind_->type.wire, system_->clock().WallNow());
}

Status ReleaseCheck::NoteUniqueValues(const std::string& key, const std::string& bytes) {
  std::string json;
  if (release_.unique.empty() ||
      !AppendJson(JsonShape::Of(*type_.schema), bytes, JsonStyle::kStored, &json).ok())
    return absl::OkStatus();
  for (const std::string& field : release_.unique) {
    const StatusOr<KnownField> known = FindField(JsonShape::Of(*type_.schema), field);
    const JsonValue value = known.ok() ? ValueOfField(json, known->field) : JsonValue();
    if (value.has_value() && !holders_[field].emplace(*value, key).second) {
      return absl::AlreadyExistsError(absl::StrCat(
          "its unique field ", field, " has the same value as that of ", holders_[field][*value]));
    }
  }
  return absl::OkStatus();
}

void ReleaseCheck::Add(const StoredState& state) {
  ++states_;
  std::string bytes;
  StatusOr<RecordContent> record = DecodeRecord(state.snapshot);
  Status read = record.status();
  const auto thrown = ThrownBy([&] {
    DecodeFor(*system_, [&] {
      if (read.ok() && record->value.exists) read = ReadValueOf(state.id, *record, bytes);
      if (read.ok()) read = ReadParts(*record);
    });
  });
  if (thrown.has_value())
    read = absl::UnknownError("its migration or a Codec has thrown: " + *thrown);
  if (read.ok() && type_.schema != nullptr && record->value.exists)
    read = NoteUniqueValues(state.id.key, bytes);
  if (read.ok()) return;
  std::string why(read.message());
  if (refused_.size() >= kRefusalCausesMax && !refused_.contains(why)) why = "other causes";
  Refused& refused = refused_[why];
  if (refused.count++ == 0) refused.first_key = state.id.key;
}

std::vector<std::string> ReleaseCheck::Risks() const {
  std::vector<std::string> texts = before_.RefusalsOf(release_);
  std::erase_if(texts, [this](const std::string& text) {
    return !IsOfState(text) || std::ranges::any_of(refused_, [&](const auto& met) {
      return text.ends_with(met.first);
    });
  });
  for (std::string& text : before_.RefusalsOf(MessageLayoutsOf(kind_->type.wire)))
    texts.push_back(std::move(text));
  return texts;
}

std::vector<std::string> ReleaseCheck::Refusals() const {
  std::vector<std::string> texts = before_.RefusalsOf(release_);
  std::erase_if(texts, IsOfState);
  if (const Status declared = CheckDeclarations(type_.schema); !declared.ok())
    texts.emplace_back(declared.message());
  for (const auto& [why, refused] : refused_) {
    texts.push_back(absl::StrCat(refused.count, " of ", states_, " states, such as ",
                                 refused.first_key, ": ", why));
  }
  if (const auto indexes = IndexesOf(release_, type_.schema); !indexes.ok())
    texts.emplace_back(indexes.status().message());
  return texts;
}

std::vector<std::string> ReleaseCheck::Delays() const {
  if (!release_.keeps_json) return {};
  if (std::ranges::any_of(before_.json_forms, &JsonForm::is_missing))
    return {"all queries, until its JSON is complete"};
  std::vector<std::string> changed;
  for (const JsonShape::Field& field : JsonShape::Of(*type_.schema).fields) {
    const auto differs = [&](const JsonForm& form) {
      return (release_.migrates && form.schema_version < release_.schema_version) ||
             !HasSameJsonAt(form.layout, release_.layout, {field.name});
    };
    if (std::ranges::any_of(before_.json_forms, differs)) changed.push_back(field.name);
  }
  if (changed.empty()) return {};
  return {"queries that name " + absl::StrJoin(changed, ", ") + ", until its JSON is refreshed"};
}

}  // namespace quern::internal
