// StoredKeys lists the keys of one kind in the state stores of a node, without blocking its caller.
//
// Thread-safe.

#ifndef QUERN_CLUSTER_SRC_RELOCATION_STORED_KEYS_H_
#define QUERN_CLUSTER_SRC_RELOCATION_STORED_KEYS_H_

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/cluster/internal/stored_grains.h"
#include "quern/remoting/asio_io.h"

namespace quern::cluster {

class StoredKeys final : public SystemService {
 public:
  using Keys = StatusOr<std::vector<std::string>>;
  using Done = std::function<void(Keys)>;
  // Lists a kind in one store. It calls `done` on any thread, or never once the System stops.
  using Lister = std::function<void(const std::string& kind, Done done)>;

  explicit StoredKeys(System& system) : system_(system) {}

  // Returns one for each store that can be listed. A `simulated` node uses no thread.
  std::vector<Lister> Listers(bool simulated);

  // Reads a record of the node's own store, and calls `done` on any thread: with true only if the record
  // has a state.
  void Exists(const GrainId& id, const std::function<void(bool)>& done);

  void Stop() override;

 private:
  internal::StoredGrains::Stores Stores();
  Keys ListCatalog(StateCatalog& catalog, const std::string& kind) const;
  Status RunOnThread(std::function<void()> work);

  System& system_;
  std::atomic<bool> stopped_{false};
  absl::Mutex mutex_;
  std::unique_ptr<remoting::AsioIo> thread_ ABSL_GUARDED_BY(mutex_);  // from its first use on
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_RELOCATION_STORED_KEYS_H_
