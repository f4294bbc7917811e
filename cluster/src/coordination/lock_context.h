// The objects and the state that all locks of one node share. The LockTable owns it. Executor only.

#ifndef QUERN_CLUSTER_SRC_COORDINATION_LOCK_CONTEXT_H_
#define QUERN_CLUSTER_SRC_COORDINATION_LOCK_CONTEXT_H_

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "coordination/call_window.h"
#include "coordination/lock_peers.h"
#include "coordination/lock_request.h"
#include "quern/cluster/control_plane.h"
#include "quern/cluster/keys.h"
#include "quern/cluster/lease_times.h"
#include "quern/cluster/store_incarnation.h"
#include "quern/cluster/v1/lock.pb.h"
#include "quern/cluster/view.h"
#include "quern/runtime/executor.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/random.h"

namespace quern::cluster {

// The parts of a node that its locks use. All references must outlive the LockTable.
struct LockNode {
  std::string cluster;
  std::string datacenter{};  // set only if `plane` is the global control plane
  std::string name;
  remoting::ProcessId process{};
  StoreIdentity store;
  LeaseTimes lease;
  ControlPlane& plane;  // it must stop calling back before the executor ends
  Executor& executor;
  remoting::Network& network;
  Clock& clock;
  Random& random;
  Logger& logger;
  std::function<void(Executor::Closure)> post;  // for any thread, also after the node has ended
};

// Returns the number after which those of claims and sessions begin. A restored global control plane may
// hold older claims of this process, which must not be taken for new ones.
inline uint64_t NumbersUsedBefore(const LockNode& node) {
  constexpr int kBitsPerIncarnation = 44;
  return node.datacenter.empty() ? 0 : (node.store.number - 1) << kBitsPerIncarnation;
}

struct LockContext {
  // Acts as LockPeers::IsGone(), also for the own claims.
  bool IsGone(const v1::LockClaim& claim) const {
    return claim.process_id() == process ? claim.incarnation() < incarnation : peers.IsGone(claim);
  }

  // Returns true if the records are in the global control plane.
  bool is_global() const { return !node.datacenter.empty(); }
  std::string plane_name() const {
    return is_global() ? "the global control plane" : "the control plane";
  }

  Duration turn() const { return std::min(node.lease.renew_every, kLockTurnMax); }

  const LockNode node;
  LockPeers& peers;
  const std::string process;  // as bytes
  const std::shared_ptr<LockCounts> counts;
  uint64_t incarnation = 0;        // of the own claims
  bool waits_for_session = false;  // calls are neither served nor refused yet
  // Why no lock may be taken now, or OK.
  std::function<Status()> impediment{};
  // Orders claims, readings and calls to the control plane within this process.
  uint64_t last_number = NumbersUsedBefore(node);
  int watches = 0;
  CallWindow window{};
  // Grows with the locks in use, so that their polls and retries together stay at a bounded rate.
  Duration spacing{};
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_COORDINATION_LOCK_CONTEXT_H_
