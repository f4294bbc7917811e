// A node's part in the stores of regions. It refuses a setting that would hide the state of its datacenter's home, and
// owns the connection to a region's store on NATS. SeparateStores opens one on PostgreSQL.
//
// For a single thread, which all functions block. It must outlive SeparateStores and HomeStates.

#ifndef QUERN_NODE_SRC_STATE_STORE_REGION_STORE_H_
#define QUERN_NODE_SRC_STATE_STORE_REGION_STORE_H_

#include <map>
#include <memory>
#include <string>

#include "control_plane/control_plane_source.h"
#include "quern/cluster_node.h"
#include "quern/remoting/asio_io.h"

namespace quern::internal {

// Returns the region whose store has the state of this node's home, or "".
inline std::string StoreRegionOf(const ClusterNodeOptions& options) {
  return options.region_state_store.empty() ? "" : options.region;
}

class RegionStore {
 public:
  // `options` must outlive it.
  explicit RegionStore(const ClusterNodeOptions& options) : options_(options) {}
  ~RegionStore();
  RegionStore(const RegionStore&) = delete;
  RegionStore& operator=(const RegionStore&) = delete;

  // Compares the setting with the notes in `global`, and connects with `source_options` if it names NATS.
  //   FAILED_PRECONDITION  The home has its state in another store, and that loss is not accepted.
  Status Open(cluster::ControlPlane& global, const ControlPlaneSource::Options& source_options);

  // Writes the note of this datacenter. Call it once the store has been confirmed.
  Status Record(cluster::ControlPlane& global);

  const std::map<std::string, std::string>& regions() const {
    return regions_;
  }  // as RegionNotes::Read()

  // These are null unless the store is on NATS.
  ControlPlaneSource* source() const { return source_.get(); }
  cluster::ControlPlane* plane() const { return plane_.get(); }
  StateCatalog* catalog() const { return catalog_.get(); }

 private:
  Status Compare(cluster::ControlPlane& global);
  StatusOr<bool> HasRun(cluster::ControlPlane& global) const;
  Status Connect(const ControlPlaneSource::Options& source_options);

  const ClusterNodeOptions& options_;
  std::map<std::string, std::string> regions_;
  std::unique_ptr<remoting::AsioIo> thread_;  // null unless the store is on NATS
  std::unique_ptr<ControlPlaneSource> source_;
  std::unique_ptr<cluster::ControlPlane> plane_;
  std::unique_ptr<StateCatalog> catalog_;
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_STATE_STORE_REGION_STORE_H_
