#include "coordination/lock_rules.h"

#include <algorithm>
#include <string_view>

#include "quern/cluster/lock_limits.h"

namespace quern::cluster {
namespace {

// The sum of the claims that hold a lock.
class Occupancy {
 public:
  bool Fits(const v1::LockClaim& claim) const {
    if (claim.permits() == 0) return holders_ == 0;
    return !exclusive_ && holders_ < kLockHoldersMax &&
           permits_ + claim.permits() <= std::min(capacity_, CapacityOf(claim));
  }

  void Add(const v1::LockClaim& claim) {
    ++holders_;
    exclusive_ |= claim.permits() == 0;
    permits_ += claim.permits();
    capacity_ = std::min(capacity_, CapacityOf(claim));
  }

 private:
  static uint64_t CapacityOf(const v1::LockClaim& claim) {
    return claim.capacity() == 0 ? UINT64_MAX : claim.capacity();
  }

  int holders_ = 0;
  bool exclusive_ = false;
  uint64_t permits_ = 0;
  uint64_t capacity_ = UINT64_MAX;
};

class LockPlanner {
 public:
  LockPlanner(const LockSituation& situation, const GrantLimits& limits)
      : situation_(situation), limits_(limits) {}

  LockPlan Plan() && {
    KeepLiveGrants();
    if (ServeQueue()) ServeNewcomers();
    // Places that were given up keep the next waiter from the lock. A write to the lock ends them sooner
    // than one to the queue, for which all arrivals compete.
    if (plan_.due && abandoned_ > plan_.lock.served()) {
      plan_.lock.set_served(abandoned_);
      plan_.needs_write = true;
    }
    return std::move(plan_);
  }

 private:
  // The grants of processes that are gone are dropped only by a write that is needed anyway.
  void KeepLiveGrants() {
    plan_.lock = situation_.lock;
    plan_.lock.clear_grants();
    for (const v1::LockGrant& grant : situation_.lock.grants()) {
      const bool is_own = grant.claim().process_id() == situation_.process;
      if (is_own && !situation_.is_in_use(grant.claim().number())) {
        plan_.needs_write = true;
      } else if (is_own || !situation_.is_gone(grant.claim())) {
        v1::LockGrant& kept = *plan_.lock.add_grants() = grant;
        if (kept.revision() == 0) kept.set_revision(situation_.revision);
        occupancy_.Add(grant.claim());
      }
    }
  }

  // Returns true if no waiter is left.
  bool ServeQueue() {
    std::set<std::string_view> passed;
    for (const v1::LockQueue::Waiter& waiter : situation_.queue.waiters()) {
      const bool is_own = waiter.claim().process_id() == situation_.process;
      if (!StillWaits(situation_, waiter)) {
        if (is_own && !plan_.due) abandoned_ = waiter.ticket();
        continue;
      }
      if (!occupancy_.Fits(waiter.claim())) return false;
      if (is_own) {
        if (!Grant(waiter.claim().number())) return false;
        plan_.lock.set_served(waiter.ticket());
        continue;
      }
      if (!plan_.due) plan_.due = waiter;
      passed.insert(waiter.claim().process_id());
      if (passed.size() > limits_.overtakes) return false;
    }
    return true;
  }

  void ServeNewcomers() {
    for (const auto& [number, wish] : situation_.wishes) {
      if (plan_.granted.contains(number)) continue;
      if (number > limits_.queue_known_through || !Grant(number)) return;
    }
  }

  bool Grant(uint64_t number) {
    const v1::LockGrant& grant = situation_.wishes.at(number).grant;
    if (!limits_.may_grant || !occupancy_.Fits(grant.claim())) return false;
    if (!plan_.granted.insert(number).second) return true;  // a damaged queue names it twice
    *plan_.lock.add_grants() = grant;
    occupancy_.Add(grant.claim());
    plan_.needs_write = true;
    return true;
  }

  const LockSituation& situation_;
  const GrantLimits& limits_;
  LockPlan plan_;
  Occupancy occupancy_;
  uint64_t abandoned_ = 0;  // the last own ticket before the first waiter of another process
};

bool HasPlace(const v1::LockQueue& queue, const v1::LockClaim& claim) {
  return std::ranges::any_of(queue.waiters(), [&](const v1::LockQueue::Waiter& waiter) {
    return waiter.claim().number() == claim.number() &&
           waiter.claim().process_id() == claim.process_id();
  });
}

bool IsBarrier(const LockSituation& situation, const v1::LockClaim& claim) {
  return situation.barrier && claim.process_id() == situation.process &&
         claim.number() == situation.barrier->number();
}

// Gives the claim the next ticket, which is also above `floor`.
void Append(const v1::LockClaim& claim, uint64_t floor, v1::LockQueue* queue) {
  queue->set_last_ticket(std::max(queue->last_ticket(), floor) + 1);
  v1::LockQueue::Waiter& waiter = *queue->add_waiters();
  *waiter.mutable_claim() = claim;
  waiter.set_ticket(queue->last_ticket());
}

// Moves the waiters of other processes from the lobby to the queue. The own ones get their places as
// wishes, in the same write.
void Admit(const LockSituation& situation, v1::LockQueue* queue) {
  for (const v1::LockQueue::Waiter& waiter : situation.lobby.waiters()) {
    if (waiter.ticket() <= queue->admitted()) continue;
    if (queue->waiters_size() >= kLockQueueMax) return;
    queue->set_admitted(waiter.ticket());
    const v1::LockClaim& claim = waiter.claim();
    if (claim.process_id() != situation.process && !HasPlace(*queue, claim) &&
        !situation.is_gone(claim)) {
      Append(claim, situation.lock.served(), queue);
    }
  }
}

}  // namespace

LockPlan PlanLock(const LockSituation& situation, const GrantLimits& limits) {
  return LockPlanner(situation, limits).Plan();
}

FencingToken TokenOf(const v1::LockGrant& grant, uint64_t store_number, uint64_t revision) {
  return {store_number, grant.revision() != 0 ? grant.revision() : revision};
}

bool StillWaits(const LockSituation& situation, const v1::LockQueue::Waiter& waiter) {
  if (waiter.ticket() <= situation.lock.served()) return false;
  return waiter.claim().process_id() == situation.process
             ? situation.wishes.contains(waiter.claim().number())
             : !situation.is_gone(waiter.claim());
}

bool IsFree(const v1::LockRecord& lock, const v1::LockQueue& queue, const v1::LockQueue& lobby,
            const std::function<bool(const v1::LockClaim&)>& is_gone) {
  const auto is_empty = [&](const v1::LockQueue& line, uint64_t passed) {
    return std::ranges::all_of(line.waiters(), [&](const v1::LockQueue::Waiter& waiter) {
      return waiter.ticket() <= passed || is_gone(waiter.claim());
    });
  };
  return std::ranges::all_of(lock.grants(), is_gone, &v1::LockGrant::claim) &&
         is_empty(queue, lock.served()) && is_empty(lobby, queue.admitted());
}

QueuePlan PlanQueue(const LockSituation& situation, const std::set<uint64_t>& granted,
                    uint64_t blocked_through) {
  QueuePlan plan{.queue = situation.queue};
  std::set<uint64_t> queued;
  auto& waiters = *plan.queue.mutable_waiters();
  const auto has_ended = [&](const v1::LockQueue::Waiter& waiter) {
    const bool is_own = waiter.claim().process_id() == situation.process;
    if (IsBarrier(situation, waiter.claim())) return waiter.ticket() <= situation.lock.served();
    if (StillWaits(situation, waiter)) {
      if (is_own) queued.insert(waiter.claim().number());
      return false;
    }
    plan.needs_write |= is_own && waiter.ticket() > situation.lock.served();
    return true;
  };
  waiters.erase(std::remove_if(waiters.begin(), waiters.end(), has_ended), waiters.end());
  Admit(situation, &plan.queue);
  const auto enter = [&](const v1::LockClaim& claim) {
    Append(claim, situation.lock.served(), &plan.queue);
    plan.entering.push_back(claim);
    plan.needs_write = true;
  };
  if (situation.barrier && !HasPlace(plan.queue, *situation.barrier)) enter(*situation.barrier);

  // A node with more callers than places refills them by halves, which saves a write per grant.
  const bool overflows = situation.wishes.size() > kLockQueuePerNodeMax;
  if (overflows && queued.size() > kLockQueuePerNodeMax / 2) return plan;
  for (const auto& [number, wish] : situation.wishes) {
    const bool full = queued.size() >= kLockQueuePerNodeMax || waiters.size() >= kLockQueueMax;
    if (full || number > blocked_through) break;
    if (!wish.queues || granted.contains(number) || !queued.insert(number).second) continue;
    enter(wish.grant.claim());
  }
  return plan;
}

QueuePlan PlanLobby(const LockSituation& situation, const std::vector<v1::LockClaim>& entering) {
  QueuePlan plan{.queue = situation.lobby};
  auto& waiters = *plan.queue.mutable_waiters();
  const auto has_left = [&](const v1::LockQueue::Waiter& waiter) {
    if (waiter.ticket() <= situation.queue.admitted()) return true;
    const bool has_ended = waiter.claim().process_id() == situation.process &&
                           !situation.wishes.contains(waiter.claim().number()) &&
                           !IsBarrier(situation, waiter.claim());
    plan.needs_write |= has_ended;
    return has_ended;
  };
  waiters.erase(std::remove_if(waiters.begin(), waiters.end(), has_left), waiters.end());
  for (const v1::LockClaim& claim : entering) {
    if (waiters.size() >= kLockQueueMax || HasPlace(plan.queue, claim)) continue;
    Append(claim, situation.queue.admitted(), &plan.queue);
    plan.needs_write = true;
  }
  return plan;
}

}  // namespace quern::cluster
