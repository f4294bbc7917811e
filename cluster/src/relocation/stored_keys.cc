#include "relocation/stored_keys.h"

#include <chrono>
#include <utility>

#include "quern/cluster/control_plane_state_catalog.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/system.h"

namespace quern::cluster {
namespace {

constexpr Duration kCatalogPageTimeout = std::chrono::seconds(5);
constexpr Duration kWholeKindTimeout = std::chrono::seconds(30);
constexpr Duration kOneRecordTimeout = std::chrono::seconds(1);

// With datacenters, a record remains when its state is cleared, or moves to the global store
// (docs/internals/datacenters.md).
void AddKeyIfItHasState(const StoredState& record, std::vector<std::string>& keys) {
  const auto& marks = record.snapshot.marks;
  if (marks.contains("quern.home.empty") || marks.contains("quern.home.moved")) return;
  keys.push_back(record.id.key);
}

StoredKeys::Lister ListerOfPlane(ControlPlane& plane, const std::string& cluster) {
  return [&plane, cluster](const std::string& kind, const StoredKeys::Done& done) {
    ListStoredStates(plane, cluster, kind, kWholeKindTimeout,
                     [done](const StatusOr<std::vector<StoredState>>& records) {
                       if (!records.ok()) return done(records.status());
                       std::vector<std::string> keys;
                       for (const StoredState& record : *records) AddKeyIfItHasState(record, keys);
                       done(std::move(keys));
                     });
  };
}

}  // namespace

internal::StoredGrains::Stores StoredKeys::Stores() {
  internal::StoredGrains::Stores stores = system_.Service<internal::StoredGrains>().stores();
  if (stores.catalog == nullptr && stores.plane == nullptr) {  // the program has chosen the store
    stores.catalog = dynamic_cast<StateCatalog*>(&quern::internal::StateStoreOf(system_));
  }
  return stores;
}

void StoredKeys::Exists(const GrainId& id, const std::function<void(bool)>& done) {
  const internal::StoredGrains::Stores stores = Stores();
  const auto found = [done](const StatusOr<StoredState>& record) {
    std::vector<std::string> keys;
    if (record.ok() && record->exists) AddKeyIfItHasState(*record, keys);
    done(!keys.empty());
  };
  if (stores.catalog != nullptr) return stores.catalog->Find(id, kOneRecordTimeout, found);
  if (stores.plane == nullptr) return done(false);
  FindStoredState(*stores.plane, stores.cluster, id, kOneRecordTimeout, found);
}

std::vector<StoredKeys::Lister> StoredKeys::Listers(bool simulated) {
  const internal::StoredGrains::Stores stores = Stores();
  std::vector<Lister> listers;
  const auto add = [&](StateCatalog* catalog, ControlPlane* plane) {
    if (catalog != nullptr) {
      listers.emplace_back([=, this](const std::string& kind, const Done& done) {
        const auto list = [=, this] { done(ListCatalog(*catalog, kind)); };
        if (simulated) return list();
        if (const Status begun = RunOnThread(list); !begun.ok()) done(begun);
      });
    } else if (plane != nullptr) {
      listers.push_back(ListerOfPlane(*plane, stores.cluster));
    }
  };
  add(stores.catalog, stores.plane);
  add(stores.global_catalog, stores.global);
  return listers;
}

StoredKeys::Keys StoredKeys::ListCatalog(StateCatalog& catalog, const std::string& kind) const {
  const auto may_continue = [this] {
    return stopped_ ? absl::CancelledError("the system stops") : absl::OkStatus();
  };
  if (Status running = may_continue(); !running.ok()) return running;
  std::vector<std::string> keys;
  const Status listed = catalog.ForEach(kind, kCatalogPageTimeout, [&](const StoredState& record) {
    AddKeyIfItHasState(record, keys);
    return may_continue();
  });
  if (!listed.ok()) return listed;
  return keys;
}

Status StoredKeys::RunOnThread(std::function<void()> work) {
  const absl::MutexLock lock(&mutex_);
  if (stopped_) return absl::OkStatus();
  if (thread_ == nullptr) {
    auto started = remoting::AsioIo::Start({.name = "quern-catalog", .spin = Duration::zero()});
    if (!started.ok()) return started.status();
    thread_ = *std::move(started);
  }
  thread_->Post(std::move(work));
  return absl::OkStatus();
}

void StoredKeys::Stop() {
  std::unique_ptr<remoting::AsioIo> thread;  // joined after the mutex is released
  const absl::MutexLock lock(&mutex_);
  stopped_ = true;
  thread.swap(thread_);
}

}  // namespace quern::cluster
