#include "quern/cluster/control_plane_state_catalog.h"

#include <map>
#include <utility>
#include <vector>

#include <absl/synchronization/notification.h>

#include "grain_state_record.h"
#include "quern/cluster/keys.h"

namespace quern::cluster {
namespace {

StatusOr<StoredState> StateIn(const Record& record, const GrainId& id) {
  const StatusOr<GrainStateRecord> parsed = GrainStateRecord::Parse(record.value, record.revision);
  if (!parsed.ok()) return absl::DataLossError("the record " + record.key + " is not a state");
  return StoredState{id, parsed->epoch(), parsed->exists(), parsed->snapshot()};
}

// The inverse of StateKey(). `root` is the part of the key before the kind, without the dot.
StatusOr<GrainId> IdOf(const std::string& key, const std::string& root) {
  const size_t dot = key.find('.', root.size() + 1);
  if (dot != std::string::npos) {
    const auto kind = UnescapeKeyToken(key.substr(root.size() + 1, dot - root.size() - 1));
    const auto rest = UnescapeKeyToken(key.substr(dot + 1));
    if (kind.ok() && rest.ok()) return GrainId(*kind, *rest);
  }
  return absl::DataLossError("the record " + key + " is not a state");
}

}  // namespace

void ControlPlaneStateCatalog::Find(const GrainId& id, Duration timeout,
                                    std::function<void(StatusOr<StoredState>)> done) {
  plane_.Get(Table::kState, StateKey(cluster_, id), timeout,
             [id, done = std::move(done)](const StatusOr<Record>& read) {
               if (absl::IsNotFound(read.status())) return done(StoredState{.id = id});
               done(read.ok() ? StateIn(*read, id) : read.status());
             });
}

Status ControlPlaneStateCatalog::ForEach(std::string_view kind, Duration timeout,
                                         const Visitor& visit) {
  const std::string root = EscapeKeyToken(cluster_) + ".state";
  StatusOr<std::vector<Record>> records;
  absl::Notification listed;
  plane_.List(Table::kState, kind.empty() ? root : root + "." + EscapeKeyToken(kind), timeout,
              [&](StatusOr<std::vector<Record>> found) {
                records = std::move(found);
                listed.Notify();
              });
  listed.WaitForNotification();
  if (!records.ok()) return records.status();
  std::map<GrainId, const Record*> sorted;
  for (const Record& record : *records) {
    const StatusOr<GrainId> id = IdOf(record.key, root);
    if (!id.ok()) return id.status();
    if (id->kind != kRunsKind) sorted[*id] = &record;
  }
  for (const auto& [id, record] : sorted) {
    const StatusOr<StoredState> state = StateIn(*record, id);
    if (!state.ok()) return state.status();
    if (!state->exists) continue;
    if (Status visited = visit(*state); !visited.ok()) return visited;
  }
  return absl::OkStatus();
}

}  // namespace quern::cluster
