// The common parts of the sources whose control plane is a server: NATS and etcd. For a single
// thread.

#ifndef QUERN_NODE_SRC_CONTROL_PLANE_SERVER_SOURCE_H_
#define QUERN_NODE_SRC_CONTROL_PLANE_SERVER_SOURCE_H_

#include <memory>

#include "control_plane/control_plane_source.h"
#include "quern/remoting/asio_io.h"

namespace quern::internal {

// The store of grain state in a control plane, on a connection of its own.
class ServerStates {
 public:
  // Connects on the first call. Blocks the thread.
  StatusOr<StateStore*> Open(ControlPlaneSource& source,
                             const ControlPlaneSource::Options& options);

  cluster::ControlPlane* plane() const { return plane_.get(); }  // null before Open()

 private:
  std::unique_ptr<cluster::ControlPlane> plane_;
  std::unique_ptr<remoting::AsioIo> io_;  // for the pauses of the state store
  std::unique_ptr<StateStore> states_;
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_CONTROL_PLANE_SERVER_SOURCE_H_
