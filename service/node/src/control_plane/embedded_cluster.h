// The embedded control plane of one cluster: its records and its store of grain state, shared by
// all nodes of this process that name the cluster.
//
// Thread-safe.

#ifndef QUERN_NODE_SRC_CONTROL_PLANE_EMBEDDED_CLUSTER_H_
#define QUERN_NODE_SRC_CONTROL_PLANE_EMBEDDED_CLUSTER_H_

#include <memory>
#include <string>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "control_plane/control_plane_source.h"
#include "quern/cluster/embedded_store.h"
#include "quern/remoting/asio_io.h"
#include "quern/runtime/state_catalog.h"
#include "quern/runtime/status.h"

namespace quern::internal {

class EmbeddedCluster {
 public:
  // Returns the cluster of that name, created by the first call and destroyed with the last pointer
  // to it. The table of names is global to the process, because the URL `embedded` contains nothing
  // else to refer to.
  static StatusOr<std::shared_ptr<EmbeddedCluster>> Find(const std::string& place);

  explicit EmbeddedCluster(std::unique_ptr<remoting::AsioIo> io);
  ~EmbeddedCluster();

  std::unique_ptr<cluster::ControlPlane> Connect(const std::string& node);

  // Returns the state store: SQLite in the folder `data`, or memory if that is empty, which refuses
  // saves unless the options allow it. The first node decides. Blocks the thread.
  StatusOr<StateStore*> States(const ControlPlaneSource::Options& options);

  // Returns the catalog of that store; null before States().
  StateCatalog* Catalog();

  // Returns a store in memory; or null after States() has opened a folder, because the program then
  // counts on its data to outlive it.
  DurableStore* Queues();

  cluster::EmbeddedStore& store() { return store_; }  // for tests that inject faults

 private:
  // Numbers this run. A control plane that starts empty must assign higher epochs than in earlier
  // runs.
  Status NumberEpochs(const std::string& cluster) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const std::unique_ptr<remoting::AsioIo> io_;
  cluster::EmbeddedStore store_;
  std::shared_ptr<DurableStore> queues_;  // runs on `io_`
  absl::Mutex mutex_;
  std::string data_ ABSL_GUARDED_BY(mutex_);
  std::unique_ptr<StateCatalog> states_ ABSL_GUARDED_BY(mutex_);
};

// Calls SqliteStateStore::Open. FAILED_PRECONDITION in a build without SQLite.
StatusOr<std::unique_ptr<StateCatalog>> OpenSqlite(const std::string& path, Logger& logger);
// Calls ReadSqliteKind(), and fails likewise.
Status ReadStateFile(const std::string& path, const std::string& kind,
                     const StateCatalog::Visitor& visit);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_CONTROL_PLANE_EMBEDDED_CLUSTER_H_
