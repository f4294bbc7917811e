// A process as a member of the cluster "faults": its connections to the broker, its System and its
// Node, made in the right order.

#ifndef QUERN_TESTS_INTEGRATION_MEMBER_H_
#define QUERN_TESTS_INTEGRATION_MEMBER_H_

#include <functional>
#include <memory>
#include <string>

#include "counter.h"
#include "options.h"
#include "quern/cluster/control_plane_state_store.h"
#include "quern/cluster/node.h"
#include "quern/remoting/asio_io.h"
#include "quern/runtime/memory_state_store.h"

namespace quern::faults {

class Member {
 public:
  // url=.. id=.. [divide=N: the lease times, divided] [roles=TEXT] [store=memory: the System's
  // default, or own: one that is given to it] [listen=HOST:PORT, in a network namespace]
  // [cluster=NAME] [bucket=NAME] [exit_locks=FOLDER]
  static StatusOr<std::unique_ptr<Member>> Connect(const Options& options);

  Member(const Member&) = delete;
  Member& operator=(const Member&) = delete;

  // Joins, or joins again after an eviction. Blocks the thread.
  Status Join(std::function<void(const Status& why)> on_evicted);
  Status Leave() { return node_ ? node_->Leave() : absl::OkStatus(); }

  System& system() { return *system_; }
  const std::string& id() const { return id_; }

 private:
  Member() = default;

  std::string cluster_;
  std::string id_;
  std::string role_;
  std::string listen_;
  std::string exit_locks_;
  cluster::LeaseTimes lease_;
  std::unique_ptr<Logger> logger_;
  std::unique_ptr<cluster::ControlPlane> records_;
  std::unique_ptr<cluster::ControlPlane> leases_;
  std::unique_ptr<cluster::ControlPlane> states_;
  std::unique_ptr<remoting::AsioIo> io_;
  std::unique_ptr<cluster::ControlPlaneStateStore> store_;
  MemoryStateStore own_store_;
  std::unique_ptr<System> system_;
  std::unique_ptr<cluster::Node> node_;
};

}  // namespace quern::faults

#endif  // QUERN_TESTS_INTEGRATION_MEMBER_H_
