// The state store of a node in a datacenter, with the connection and the threads that it needs.
//
// For a single thread. It must outlive the System, and the sources must outlive it.

#ifndef QUERN_NODE_SRC_CONTROL_PLANE_HOME_STATES_H_
#define QUERN_NODE_SRC_CONTROL_PLANE_HOME_STATES_H_

#include <memory>

#include "control_plane/control_plane_source.h"
#include "quern/datacenter/home_state_store.h"
#include "quern/remoting/asio_io.h"

namespace quern::internal {

class HomeStates {
 public:
  HomeStates() = default;
  ~HomeStates();
  HomeStates(const HomeStates&) = delete;
  HomeStates& operator=(const HomeStates&) = delete;

  // Creates the store from the two sources and the rest of `options`. `database`, and the option
  // `global_store`, replace the store of a source unless they are null. So does the option `global`, which
  // must be a connection of that source. Blocks the thread.
  StatusOr<StateStore*> Open(ControlPlaneSource& own, StateCatalog* database,
                             ControlPlaneSource& global, NodeGuards& guards,
                             datacenter::HomeStateStoreOptions options);

  // Attaches the store, and makes the stop of `system` wait for the pending copies, for at most
  // `patience`. Does nothing before Open().
  Status Attach(System& system, Duration patience);

  datacenter::HomeMirror* mirror() const { return store_.get(); }  // null before Open()
  cluster::ControlPlane* plane() const {
    return plane_;
  }  // the global one or the region's, or null

 private:
  Status Flush(Duration timeout);

  std::unique_ptr<cluster::ControlPlane> connection_;
  cluster::ControlPlane* plane_ = nullptr;
  std::unique_ptr<remoting::AsioIo> io_;
  std::unique_ptr<remoting::AsioIo> lister_;  // for a catalog, whose listing blocks
  std::unique_ptr<datacenter::HomeStateStore> store_;
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_CONTROL_PLANE_HOME_STATES_H_
