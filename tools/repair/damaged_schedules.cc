// A damaged page of schedules is replaced by an empty one. The record of a shard only counts its pages, so it
// is rebuilt from them.

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>

#include "control_plane/grain_state_record.h"
#include "quern/cluster/internal/record_classes.h"
#include "quern/cluster/keys.h"
#include "quern/runtime/codec.h"
#include "quern/runtime/random.h"
#include "schedule/page_store.h"
#include "tools/repair/damage.h"

namespace quern::tools {
namespace {

using quern::internal::BlockFor;

// The format of a newer version is no damage.
bool IsDamaged(const StoredState& state) {
  if (state.id.kind != schedule::kPageKind) {
    schedule::ShardRecord shard;
    return state.snapshot.schema_version <= 1 &&
           (!Codec<schedule::ShardRecord>::Decode(state.snapshot.data, &shard).ok() ||
            shard.pages > schedule::kPagesMax);
  }
  const StatusOr<schedule::Page> page = schedule::DecodePage(state.snapshot);
  if (!page.ok()) return !absl::IsFailedPrecondition(page.status());
  return std::ranges::any_of(page->entries, [](const schedule::Entry& entry) {
    return entry.next <= 0 && !entry.id.is_wake_up();
  });
}

// The save has no rows, so it also deletes the index of a first page.
Status ReplaceState(StateStore& store, const StoredState& old, StateSnapshot next) {
  const auto claimed = BlockFor<ClaimedState>(kStoreCallTimeout, [&](auto done) {
    store.Claim(old.id, old.epoch, kStoreCallTimeout, done);
  });
  if (!claimed.ok()) return claimed.status();
  if (claimed->snapshot.data != old.snapshot.data) return absl::AbortedError("it has changed");
  next.marks = claimed->snapshot.marks;  // a global store keeps its own there
  const auto saved = BlockFor<StateClaim>(kStoreCallTimeout, [&](auto done) {
    store.Save(claimed->claim, next, kStoreCallTimeout, done);
  });
  return saved.status();
}

// Each attempt to activate the shard claims the record under a higher epoch.
Status ReplaceState(StateCatalog& catalog, StoredState old, const StateSnapshot& next) {
  constexpr int kTriesMax = 5;
  Status replaced = absl::AbortedError("");
  for (int tries = 0; tries < kTriesMax && absl::IsAborted(replaced); ++tries) {
    const auto now = BlockFor<StoredState>(
        kStoreCallTimeout, [&](auto done) { catalog.Find(old.id, kStoreCallTimeout, done); });
    if (!now.ok()) return now.status();
    old.epoch = now->epoch;
    replaced = ReplaceState(catalog.store(), old, next);
  }
  return replaced;
}

// A deletion would count as a loss of states.
Status ReplaceRecord(cluster::ControlPlane& plane, const cluster::Record& old,
                     const StateSnapshot& next) {
  cluster::GrainStateRecord state = cluster::GrainStateRecord().Saved(next);
  state.Stamp(Epoch(), SystemRandom().Next(), "quern repair");
  const auto result = BlockFor<cluster::CasResult>(kStoreCallTimeout, [&](auto done) {
    plane.Update(cluster::Table::kState, old.key, state.Encode(), old.revision, kStoreCallTimeout,
                 done);
  });
  if (!result.ok() || result->outcome == cluster::CasOutcome::kApplied) return result.status();
  return absl::UnavailableError("the control plane has not taken it: " + result->detail);
}

// The damaged records among those of the schedules.
class ScheduleSurvey {
 public:
  // `garbage` is the record of a control plane that is not even a state.
  void Add(const StoredState& state, std::optional<cluster::Record> garbage = std::nullopt) {
    const std::string& key = state.id.key;
    const size_t dot = key.rfind('.');
    if (uint32_t page = 0; state.id.kind == schedule::kPageKind &&
                           absl::SimpleAtoi(key.substr(dot + 1), &page) &&
                           page < schedule::kPagesMax) {
      uint32_t& pages = pages_[key.substr(0, dot)];
      pages = std::max(pages, page + 1);
    }
    if (garbage.has_value() || IsDamaged(state)) damaged_.emplace_back(state, std::move(garbage));
  }

  // A catalog would stop at the first record that is no state.
  Status Read(cluster::ControlPlane& plane, const std::string& cluster_name,
              std::string_view kind) {
    const std::string key = cluster::StateKey(cluster_name, GrainId(kind, "0"));
    const auto records = RecordsUnder(plane, cluster::Table::kState, key.substr(0, key.size() - 1));
    if (!records.ok()) return records.status();
    for (const cluster::Record& record : *records) {
      const StatusOr<GrainId> id = cluster::IdOfStateKey(cluster_name, record.key);
      if (!id.ok()) continue;
      const auto state = cluster::GrainStateRecord::Parse(record.value, record.revision);
      if (!state.ok()) Add({.id = *id}, record);
      if (state.ok() && state->exists()) Add({*id, state->epoch(), true, state->snapshot()});
    }
    return absl::OkStatus();
  }

  void Report(StateCatalog& catalog, cluster::ControlPlane* plane, std::vector<Damage>& found) {
    for (const auto& [state, garbage] : damaged_) {
      StateSnapshot next = schedule::EncodePage({});
      std::string effect =
          absl::StrCat("Up to ", kSchedulesPerPage, " schedules are lost; set them again.");
      if (state.id.kind != schedule::kPageKind) {
        next = {"", 1, {}};
        Codec<schedule::ShardRecord>::Encode({pages_[state.id.key]}, &next.data);
        effect = "It is rebuilt, and no schedule is lost.";
      }
      found.push_back({.name = state.id.ToString(),
                       .what = cluster::internal::ClassOfState(state.id)->what,
                       .bytes = garbage ? garbage->value : state.snapshot.data,
                       .effect = effect,
                       .repair = [&catalog, plane, old = state, record = garbage, next] {
                         return record ? ReplaceRecord(*plane, *record, next)
                                       : ReplaceState(catalog, old, next);
                       }});
    }
  }

 private:
  std::map<std::string, uint32_t> pages_;  // by the key of their shard
  std::vector<std::pair<StoredState, std::optional<cluster::Record>>> damaged_;
};

}  // namespace

Status FindDamagedSchedules(StateCatalog& catalog, cluster::ControlPlane* plane,
                            const std::string& cluster_name, std::vector<Damage>& found) {
  ScheduleSurvey survey;
  const auto add = [&](const StoredState& state) {
    survey.Add(state);
    return absl::OkStatus();
  };
  for (const cluster::internal::RecordClass& of : cluster::internal::RecordClasses()) {
    if (of.repair != cluster::internal::RecordRepair::kSchedules) continue;
    Status read = plane != nullptr ? survey.Read(*plane, cluster_name, of.type)
                                   : catalog.ForEach(of.type, kStoreCallTimeout, add);
    if (!read.ok()) return read;
  }
  survey.Report(catalog, plane, found);
  return absl::OkStatus();
}

}  // namespace quern::tools
