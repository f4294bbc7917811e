// The rules by which one process changes the two records of a lock (docs/internals/cluster.md). A process
// adds and removes only its own entries, and removes those of processes that have left the view.
//
// A write with an unknown outcome needs no nonce: no other process adds its grants, so any later
// state of the record shows what became of the write.
//
// The first waiter writes its own grant and marks its ticket as served in the lock's record, so a
// handover needs no write to the queue. A record per waiter, as in ZooKeeper, would need a listing
// per change, which JetStream answers from all subjects of a bucket.
//
// Pure functions.

#ifndef QUERN_CLUSTER_SRC_COORDINATION_LOCK_RULES_H_
#define QUERN_CLUSTER_SRC_COORDINATION_LOCK_RULES_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "quern/cluster/v1/lock.pb.h"
#include "quern/fence_gate.h"

namespace quern::cluster {

// `quern repair` replaces a damaged lock record by one with a grant of this number for each process, because
// any of them may hold the lock. No call has the number, so a process of any version removes its own.
inline constexpr uint64_t kPresumedGrant = 0;

inline bool IsPresumed(const v1::LockGrant& grant) {
  return grant.claim().number() == kPresumedGrant;
}

// A grant that a caller in this process waits for.
struct LockWish {
  v1::LockGrant grant;
  bool queues = true;  // false for TryAcquire()
};

// The records and wishes of this process. Numbers are those of its claims, and rise with their arrival.
struct LockSituation {
  const v1::LockRecord& lock;
  uint64_t revision = 0;  // of `lock`
  const v1::LockQueue& queue;
  const std::string& process;
  const std::map<uint64_t, LockWish>& wishes;
  std::function<bool(uint64_t number)> is_in_use;  // a guard or a wish has this number
  std::function<bool(const v1::LockClaim&)> is_gone;
  const v1::LockQueue& lobby = v1::LockQueue::default_instance();  // only a global lock has one
  // An exclusive claim that is never granted. It keeps the record of the lock quiet for a release.
  std::optional<v1::LockClaim> barrier{};
};

struct GrantLimits {
  bool may_grant = true;
  // Wishes up to this number may be granted without a place in the queue, because that was read for them.
  uint64_t queue_known_through = 0;
  size_t overtakes = 0;  // so many processes that do not take their turn are passed
};

struct LockPlan {
  v1::LockRecord lock;
  bool needs_write = false;
  std::set<uint64_t> granted;
  // The first waiter, if it belongs to another process and could take the lock.
  std::optional<v1::LockQueue::Waiter> due;
};

// Returns the next lock record: without the grants that have ended, and with the wishes that are next.
LockPlan PlanLock(const LockSituation& situation, const GrantLimits& limits);

// Returns the fencing token of a grant in the lock record of `revision`: the number of the store, and
// the revision that first had the grant. The next writer of the record stamps that into the grant.
FencingToken TokenOf(const v1::LockGrant& grant, uint64_t store_number, uint64_t revision);

// Returns true if `waiter` has neither had its turn nor belongs to a process that is gone.
bool StillWaits(const LockSituation& situation, const v1::LockQueue::Waiter& waiter);

// Returns true if the records have no holder and no waiter.
bool IsFree(const v1::LockRecord& lock, const v1::LockQueue& queue, const v1::LockQueue& lobby,
            const std::function<bool(const v1::LockClaim&)>& is_gone);

struct QueuePlan {
  v1::LockQueue queue;
  bool needs_write = false;
  std::vector<v1::LockClaim> entering{};  // the own claims that it adds
};

// Returns the next queue: without the wishes that were given up, and with those up to the number
// `blocked_through` that are not among `granted`. The waiters in the lobby come before these.
QueuePlan PlanQueue(const LockSituation& situation, const std::set<uint64_t>& granted,
                    uint64_t blocked_through);

// Returns the next lobby: without the waiters that have left it, and with the own claims in `entering`.
QueuePlan PlanLobby(const LockSituation& situation, const std::vector<v1::LockClaim>& entering);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_COORDINATION_LOCK_RULES_H_
