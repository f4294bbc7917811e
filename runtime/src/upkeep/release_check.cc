#include "quern/runtime/internal/release_check.h"

#include <algorithm>
#include <utility>

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include "quern/runtime/internal/guarded_call.h"
#include "quern/runtime/internal/json_field.h"
#include "quern/runtime/internal/json_shape.h"
#include "quern/runtime/internal/json_writer.h"
#include "quern/runtime/internal/kind_upkeep.h"
#include "quern/runtime/internal/named_kind.h"
#include "quern/runtime/internal/system_access.h"
#include "record/record.h"
#include "system/system_core.h"

namespace quern::internal {
namespace {

constexpr size_t kRefusalCausesMax = 20;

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
  if (const auto thrown = ThrownBy([&] { instance = hosted.type.make(); }))
    return absl::UnknownError("its constructor throws outside a System: " + *thrown);
  Record& record = Record::Of(*instance.grain);
  if (!record.has_value()) return absl::NotFoundError("it has no State");
  return ReleaseCheck(system, record.value().Describe(hosted.options), record.value().type(),
                      description);
}

ReleaseCheck::ReleaseCheck(System& system, KindRelease release, const ValueType& type,
                           const KindDescription& before)
    : system_(&system), release_(std::move(release)), type_(type), before_(before), after_(before) {
  if (after_.Admits(release_).ok()) after_.Add(release_, WallTime());
}

Status ReleaseCheck::Read(const StateSnapshot& snapshot, std::string& bytes) const {
  const StatusOr<RecordContent> record = DecodeRecord(snapshot);
  if (!record.ok() || !record->value.exists) return record.status();
  const StoredValue& value = record->value;
  if (value.version > release_.schema_version) {
    return absl::FailedPreconditionError(absl::StrCat("it has schema version ", value.version,
                                                      ", and this program supports up to ",
                                                      release_.schema_version));
  }
  Status read = after_.CheckValue(release_, type_.schema, value.version, value.bytes);
  if (!read.ok() || type_.reread == nullptr) return read;
  const bool is_older = value.version < release_.schema_version;
  const auto thrown = ThrownBy([&] {
    DecodeFor(*system_, [&] {
      read = type_.reread(is_older ? type_.migration : nullptr, value.version, value.bytes, &bytes);
    });
  });
  if (thrown.has_value()) return absl::UnknownError("its migration has thrown: " + *thrown);
  const EventNumbers& events = record->events;
  const bool is_replayed = release_.is_journal && is_older && events.last != 0 &&
                           events.deleted == 0 && events.based != EventNumbers::kOnState;
  return is_replayed ? absl::OkStatus() : read;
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
  Status read = Read(state.snapshot, bytes);
  const bool is_struct = type_.schema != nullptr &&
                         DecodeRecord(state.snapshot).value_or(RecordContent()).value.exists;
  if (read.ok() && is_struct) read = NoteUniqueValues(state.id.key, bytes);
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
  return texts;
}

std::vector<std::string> ReleaseCheck::Refusals() const {
  std::vector<std::string> texts = before_.RefusalsOf(release_);
  std::erase_if(texts, IsOfState);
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
