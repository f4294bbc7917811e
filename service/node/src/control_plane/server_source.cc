#include "control_plane/server_source.h"

#include <string_view>
#include <utility>

#include "control_plane/node_guards.h"
#include "quern/cluster/control_plane_state_store.h"

namespace quern::internal {

StatusOr<StateStore*> ServerStates::Open(ControlPlaneSource& source,
                                         const ControlPlaneSource::Options& options) {
  if (states_ != nullptr) return states_.get();
  auto plane = source.Connect();
  if (!plane.ok()) return plane.status();
  auto io = remoting::AsioIo::Start({.name = "quern-state"});
  if (!io.ok()) return io.status();
  plane_ = *std::move(plane);
  io_ = *std::move(io);
  auto guard = options.guards->GuardOwn(*plane_, *io_);
  if (!guard.ok()) return guard.status();
  states_ = std::make_unique<cluster::ControlPlaneStateStore>(
      *plane_, *io_,
      cluster::ControlPlaneStateStoreOptions{
          .cluster = options.cluster,
          .writer = options.node,
          .claims_max = SIZE_MAX,  // the System paces all calls of its grains
          .guard = *std::move(guard)});
  return states_.get();
}

}  // namespace quern::internal
