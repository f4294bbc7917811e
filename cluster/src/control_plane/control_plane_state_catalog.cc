#include "quern/cluster/control_plane_state_catalog.h"

#include <algorithm>
#include <utility>
#include <vector>

#include <absl/synchronization/notification.h>

#include "census.h"
#include "grain_state_record.h"
#include "quern/cluster/internal/state_store_note.h"
#include "quern/cluster/keys.h"
#include "quern/cluster/store_guard.h"
#include "quern/runtime/internal/description_place.h"

namespace quern::cluster {
namespace {

StatusOr<StoredState> StateIn(const Record& record, const GrainId& id) {
  const StatusOr<GrainStateRecord> parsed = GrainStateRecord::Parse(record.value, record.revision);
  if (!parsed.ok()) return absl::DataLossError("the record " + record.key + " is not a state");
  return StoredState{id, parsed->epoch(), parsed->exists(), parsed->snapshot()};
}

StatusOr<std::vector<StoredState>> StatesIn(std::vector<Record> records,
                                            const std::string& cluster) {
  std::vector<StoredState> states;
  for (Record& listed : records) {
    const Record record = std::move(listed);  // so that each state is in memory only once
    const StatusOr<GrainId> id = IdOfStateKey(cluster, record.key);
    if (!id.ok()) return id.status();
    if (id->kind == kRunsKind || quern::internal::IsDescription(*id)) continue;
    StatusOr<StoredState> state = StateIn(record, *id);
    if (!state.ok()) return state.status();
    if (state->exists) states.push_back(*std::move(state));
  }
  std::ranges::sort(states, {}, &StoredState::id);
  return states;
}

// Lets nodes start without the database that the cluster has used. Blocks the thread.
Status ForgetDatabase(ControlPlane& plane, const std::string& cluster, Duration timeout) {
  Status forgotten;
  absl::Notification ended;
  const auto end = [&](Status status) {
    forgotten = std::move(status);
    ended.Notify();
  };
  const std::string key = internal::StateStoreNoteKey(cluster);
  plane.Get(Table::kControl, key, timeout, [&](const StatusOr<Record>& note) {
    if (!note.ok()) return end(absl::IsNotFound(note.status()) ? Status() : note.status());
    plane.Delete(Table::kControl, key, note->revision, timeout, [&](const CasResult& result) {
      end(result.outcome == CasOutcome::kApplied ? Status()
                                                 : absl::UnavailableError(result.detail));
    });
  });
  ended.WaitForNotification();
  return forgotten;
}

}  // namespace

void FindStoredState(ControlPlane& plane, std::string_view cluster, const GrainId& id,
                     Duration timeout, std::function<void(StatusOr<StoredState>)> done) {
  plane.Get(Table::kState, StateKey(cluster, id), timeout,
            [id, done = std::move(done)](const StatusOr<Record>& read) {
              if (absl::IsNotFound(read.status())) return done(StoredState{.id = id});
              done(read.ok() ? StateIn(*read, id) : read.status());
            });
}

void ListStoredStates(ControlPlane& plane, std::string_view cluster, std::string_view kind,
                      Duration timeout,
                      std::function<void(StatusOr<std::vector<StoredState>>)> done) {
  const std::string root = EscapeKeyToken(cluster) + ".state";
  plane.List(
      Table::kState, kind.empty() ? root : root + "." + EscapeKeyToken(kind), timeout,
      [name = std::string(cluster), done = std::move(done)](StatusOr<std::vector<Record>> found) {
        done(found.ok() ? StatesIn(*std::move(found), name) : found.status());
      });
}

void ControlPlaneStateCatalog::Find(const GrainId& id, Duration timeout,
                                    std::function<void(StatusOr<StoredState>)> done) {
  FindStoredState(plane_, options_.cluster, id, timeout, std::move(done));
}

Status ControlPlaneStateCatalog::ForEach(std::string_view kind, Duration timeout,
                                         const Visitor& visit) {
  StatusOr<std::vector<StoredState>> states;
  absl::Notification listed;
  ListStoredStates(plane_, options_.cluster, kind, timeout,
                   [&](StatusOr<std::vector<StoredState>> found) {
                     states = std::move(found);
                     listed.Notify();
                   });
  listed.WaitForNotification();
  if (!states.ok()) return states.status();
  for (const StoredState& state : *states) {
    if (Status visited = visit(state); !visited.ok()) return visited;
  }
  return absl::OkStatus();
}

StatusOr<std::string> ControlPlaneStateCatalog::ReadLossInCensus(Duration timeout) {
  StatusOr<Record> record;
  absl::Notification answered;
  plane_.Get(Table::kControl, internal::CensusKey(options_.cluster), timeout,
             [&](StatusOr<Record> read) {
               record = std::move(read);
               answered.Notify();
             });
  answered.WaitForNotification();
  if (absl::IsNotFound(record.status())) return std::string();
  if (!record.ok()) return record.status();
  v1::StateCensus census;
  return census.ParseFromString(record->value) ? census.loss() : "its census is corrupt";
}

Status ControlPlaneStateCatalog::OnRestored(Duration timeout) {
  Status accepted;
  absl::Notification ended;
  executor_.Post([&] {
    const std::shared_ptr<StoreGuard> guard = StoreGuard::Start(
        plane_, executor_,
        {.cluster = options_.cluster, .clock = options_.clock, .random = options_.random});
    guard->AcceptRestore(timeout, [&, guard](Status status) {
      guard->Stop();  // another audit would take the restore for seen by a node
      accepted = std::move(status);
      executor_.Post([&ended, guard] { ended.Notify(); });
    });
  });
  ended.WaitForNotification();
  if (accepted.ok()) accepted = ForgetDatabase(plane_, options_.cluster, timeout);
  if (accepted.ok()) return accepted;
  return {accepted.code(),
          "all states are imported, but run the import again: " + std::string(accepted.message())};
}

}  // namespace quern::cluster
