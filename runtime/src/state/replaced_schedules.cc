#include "state/replaced_schedules.h"

#include <vector>

#include "quern/runtime/codec.h"

namespace quern::internal {

// These have the first fields of a page of schedules and of its entries (docs/internals/durable-work.md).
struct IdOfSchedule {
  std::string kind = {};
  std::string key = {};
  std::string name = {};
};
struct NamedSchedule {
  IdOfSchedule id = {};
};
struct NamedSchedules {
  std::vector<NamedSchedule> entries = {};
};

std::set<ReplacedSchedules::Id> ReplacedSchedules::IdsIn(const StateSnapshot& page) {
  NamedSchedules read;
  std::set<Id> ids;
  if (!DerivedCodec<NamedSchedules>::Decode(page.data, &read).ok()) return ids;
  for (const auto& [id] : read.entries) ids.emplace(id.kind, id.key, id.name);
  return ids;
}

void ReplacedSchedules::Add(const StoredState& record) {
  if (record.id.kind != kSchedulePageKind) return;
  pages_.insert(record.id.key);
  schedules_[ShardOfPage(record.id)].merge(IdsIn(record.snapshot));
}

Status ReplacedSchedules::Check(const GrainId& id, const StateSnapshot& stored) const {
  if (id.kind != kSchedulePageKind) return absl::OkStatus();
  const auto imported = schedules_.find(ShardOfPage(id));
  if (imported == schedules_.end()) return absl::OkStatus();
  const bool is_overwritten = pages_.contains(id.key);
  for (const Id& schedule : IdsIn(stored)) {
    if (imported->second.contains(schedule) == is_overwritten) continue;
    const auto& [kind, key, name] = schedule;
    return absl::FailedPreconditionError(
        "import states: `replace` would " + std::string(is_overwritten ? "delete" : "double") +
        " the schedule \"" + name + "\" of " + GrainId(kind, key).ToString() +
        ": replace your own kinds one by one with `kind`, and merge the kind " +
        std::string(kSchedulePageKind) +
        " without `replace`; or replace the whole store with quern restore --replace");
  }
  return absl::OkStatus();
}

}  // namespace quern::internal
