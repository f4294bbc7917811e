// The global control plane of a TestCluster with datacenters. It counts the writes of the nodes.

#ifndef QUERN_NODE_TESTING_SRC_GLOBAL_STORE_H_
#define QUERN_NODE_TESTING_SRC_GLOBAL_STORE_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "quern/cluster/control_plane.h"
#include "test_world.h"

namespace quern::testing::internal {

class GlobalStore {
 public:
  GlobalStore(TestWorld& world, Duration round_trip);

  // Acts as EmbeddedStore::Connect(). The plane must be destroyed before this object.
  std::unique_ptr<cluster::ControlPlane> Connect(const std::string& node, Executor& executor);

  // Returns the number of writes through those planes to keys that begin with `prefix`.
  uint64_t Writes(std::string_view prefix) const;

  // Act as TestCluster::BackUpGlobalStore() and RestoreGlobalStore().
  void BackUp();
  void Restore();

  cluster::EmbeddedStore& store() { return store_; }
  cluster::ControlPlane& own_plane() { return *own_plane_; }

 private:
  cluster::EmbeddedStore& store_;
  const std::unique_ptr<VirtualExecutor> executor_;
  const std::unique_ptr<cluster::ControlPlane> own_plane_;
  std::map<std::string, uint64_t> writes_;  // by key
  uint64_t losses_ = 0;
};

}  // namespace quern::testing::internal

#endif  // QUERN_NODE_TESTING_SRC_GLOBAL_STORE_H_
