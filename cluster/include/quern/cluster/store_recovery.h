// Gives a control plane that has lost acknowledged writes a new incarnation, so that its cluster
// continues without a restart (docs/internals/cluster.md). A process runs it before it joins
// again:
//
//   StoreRecovery recovery(plane, executor, {.cluster = "shop", .former = former_store});
//   recovery.Start([&](StoreIdentity) { joins = true; });  // at once if nothing was lost
//
// It closes the record of the store's identity, seals the old view and ends all old leases. When no
// lease has moved for a full lease length, it opens the store under a new id and a higher number. So
// all old members have stopped serving before a new view exists, and all new epochs are above the old
// ones. Each step is a compare-and-set, and any number of processes may run it at the same time.
// Members that are cut off from the store may serve on a peer lease. So the wait lasts for their
// LeaseTimes::outage_max, unless half of the old members take part in the recovery.
//
// It retries until it is destroyed. Every method and callback runs on the executor.

#ifndef QUERN_CLUSTER_STORE_RECOVERY_H_
#define QUERN_CLUSTER_STORE_RECOVERY_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "quern/cluster/control_plane.h"
#include "quern/cluster/former_store.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/executor.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/random.h"

namespace quern::cluster {

struct StoreRecoveryOptions {
  std::string cluster;
  FormerStore former = {};  // empty: the process only helps with a recovery that has begun
  // Called once the store itself says that it is being recovered. From then on, other processes can
  // finish the recovery.
  std::function<void()> on_closed = nullptr;
  Clock* clock = &SystemClock();
  Random* random = &SystemRandom();
  Logger* logger = &NullLogger();
  bool silent_members_are_gone = false;  // as in MembershipOptions: peer leases are not waited for
  std::vector<std::string> gone_members = {};  // the same, if it has the id that this recovery logs
};

class StoreRecovery {
 public:
  // `plane` and `executor` must outlive the object.
  StoreRecovery(ControlPlane& plane, Executor& executor, StoreRecoveryOptions options);
  ~StoreRecovery();
  StoreRecovery(const StoreRecovery&) = delete;
  StoreRecovery& operator=(const StoreRecovery&) = delete;

  // Calls `done` when nodes may join, with the store to join (NodeOptions::store); its id is 0 if there
  // is none yet. No callback may destroy this object.
  void Start(std::function<void(StoreIdentity)> done);

 private:
  class Impl;

  const std::unique_ptr<Impl> impl_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_STORE_RECOVERY_H_
