// Locks, read-write locks and semaphores for all nodes of a cluster (docs/use/locks.md). Callers get them in
// the order of their arrival. A grant lasts as long as the lease of its node, so it needs no renewal,
// and it ends when that node is evicted or leaves.
//
//   quern::ClusterLock lock(system, "billing");
//   quern::StatusOr<quern::LockGuard> guard = lock.Acquire({.timeout = 30s});
//   if (!guard.ok()) return guard.status();
//   for (const Invoice& invoice : invoices) {
//     if (!guard->held()) return guard->status();
//     Store(invoice, guard->token());  // the store checks the token: fence_gate.h
//   }
//   return guard->Release();
//
// With datacenters, a lock must name its LockScope.
//
// The owner of a grant is its guard, not the node or the actor. So a second Acquire() waits for the
// first guard, wherever it is called.
//
// Thread-safe. A call that waits suspends a handler, and blocks a plain thread. The System must be that
// of a node of a cluster, and must outlive the locks; guards may outlive it.

#ifndef QUERN_LOCKS_H_
#define QUERN_LOCKS_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "quern/fence_gate.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern {

class System;

namespace cluster {
class LockRequest;
}

inline constexpr Duration kLockTimeoutDefault = std::chrono::seconds(10);

// Says which nodes compete for a lock or in an election. The two scopes have separate names and separate
// tokens. Without datacenters, both reach all nodes of the cluster.
enum class LockScope : uint8_t {
  kDatacenter,  // each datacenter has its own lock of this name
  kGlobal,      // there is one for all datacenters; each step is a call to the global control plane
  // The default. Without datacenters it means kDatacenter. With them each call fails, because a lock that was
  // meant for the whole system would have one holder per datacenter.
  kUnspecified,
};

struct LockOptions {
  // The limit of the whole call; Duration::max() for none. With zero or less, Acquire() acts as
  // TryAcquire(), and the control plane gets the default time to answer.
  Duration timeout = kLockTimeoutDefault;
  std::string value = {};       // shown by Query(): an address, or the reason for the lock
  bool require_quorum = false;  // the call first waits for HasQuorum() (quorum.h)
  // Ends the wait, and later counts as a loss of the grant.
  std::stop_token stop = {};
};

struct LockHolder {
  std::string node{};
  FencingToken token{};  // shared grants may have equal tokens
  uint32_t permits = 0;  // 0: it holds the lock exclusively
  std::string value{};
  std::string datacenter{};  // of the node; set only for a global lock among datacenters

  bool operator==(const LockHolder&) const = default;
};

struct LockInfo {
  std::vector<LockHolder> holders{};  // empty: the lock is free
  size_t waiters = 0;
};

// One grant of a lock. It can be moved to another actor or thread.
class [[nodiscard]] LockGuard {
 public:
  LockGuard() = default;  // holds nothing
  explicit LockGuard(std::shared_ptr<cluster::LockRequest> request);
  LockGuard(LockGuard&& other) noexcept = default;
  LockGuard& operator=(LockGuard&& other) noexcept;

  // Releases the lock in the background. Never waits.
  ~LockGuard();

  // Returns the token of this grant, also after its end.
  FencingToken token() const;

  // Returns OK while the holder may work. An error is final. It comes at least a tenth of the node's lease
  // before the lock can have another holder, unless the process is paused for that long. Never waits.
  //   ABORTED              The node's lease has ended, or the node leaves its cluster. For a global
  //                        lock also: the node has not reached the global control plane for as long.
  //   CANCELLED            LockOptions::stop was requested, or a leader is no longer eligible.
  //   FAILED_PRECONDITION  The guard was released, or holds nothing.
  Status status() const;
  bool held() const { return status().ok(); }

  // Returns a token whose stop is requested when status() becomes an error. Its callbacks may run on
  // the node's I/O thread, so they must not wait.
  std::stop_token lost() const;

  // Waits for `duration`, and returns OK if the lock is still held then. Otherwise it returns status()
  // as soon as that is an error, or CANCELLED if the calling actor is asked to stop.
  Status HoldFor(Duration duration) const;

  // Releases the lock, and waits until others can have it. It never affects another grant. OK also if
  // the guard was released before, or the lock was lost.
  //   UNAVAILABLE  The control plane has not confirmed it in time; the node keeps trying.
  //   CANCELLED    The calling actor was asked to stop; the node keeps trying.
  Status Release(Duration timeout = kLockTimeoutDefault);

 private:
  std::shared_ptr<cluster::LockRequest> request_;  // shared with the node
};

// The name of a lock. Objects with the same name and scope are the same lock, on any node.
class ClusterLock {
 public:
  // `name` has 1 to 400 bytes of any kind.
  ClusterLock(System& system, std::string_view name, LockScope scope = LockScope::kUnspecified)
      : system_(&system), name_(name), scope_(scope) {}

  // Waits for the lock. After an error the caller does not hold it.
  //   DEADLINE_EXCEEDED    The lock was taken for the whole time; the message names the holder.
  //   UNAVAILABLE          The control plane does not answer, there is no quorum, or the node has left.
  //   CANCELLED            The calling actor was asked to stop, or LockOptions::stop was requested.
  //   INVALID_ARGUMENT     The name or the value is too long, or the name is empty.
  //   FAILED_PRECONDITION  The System belongs to no cluster, or to a datacenter and the lock names no scope.
  //   DATA_LOSS            The record of the lock is corrupt.
  StatusOr<LockGuard> Acquire(const LockOptions& options = {}) const;

  // Takes the lock only if that needs no wait for other callers. Fails as Acquire(), and with:
  //   ABORTED  The lock is taken, or others are waiting for it.
  StatusOr<LockGuard> TryAcquire(const LockOptions& options = {}) const;

  // As the two above, for readers: any number of them hold the lock together. A writer that waits keeps
  // later readers out.
  StatusOr<LockGuard> AcquireShared(const LockOptions& options = {}) const;
  StatusOr<LockGuard> TryAcquireShared(const LockOptions& options = {}) const;

  // Reads the state of the lock, which may have changed when the call returns. Fails as Acquire().
  StatusOr<LockInfo> Query(Duration timeout = kLockTimeoutDefault) const;

  // As FenceGate::Admit(), but a token that is new to the gate must belong to a present holder of this
  // lock. That costs one Query() per grant. Fails as these two, and with:
  //   FAILED_PRECONDITION  No grant has had this token.
  Status Admit(FenceGate& gate, const FencingToken& token,
               Duration timeout = kLockTimeoutDefault) const;

  const std::string& name() const { return name_; }
  LockScope scope() const { return scope_ == LockScope::kGlobal ? scope_ : LockScope::kDatacenter; }

 private:
  System* system_;
  std::string name_;
  LockScope scope_;
};

// A lock that has several permits. Semaphores and locks share their names: ClusterLock::Acquire() takes
// all permits. If holders name different capacities, the lowest one counts.
class ClusterSemaphore {
 public:
  ClusterSemaphore(System& system, std::string_view name, int capacity,
                   LockScope scope = LockScope::kUnspecified)
      : system_(&system), name_(name), capacity_(capacity), scope_(scope) {}

  // As those of ClusterLock. INVALID_ARGUMENT also unless `permits` is between 1 and the capacity.
  StatusOr<LockGuard> Acquire(int permits = 1, const LockOptions& options = {}) const;
  StatusOr<LockGuard> TryAcquire(int permits = 1, const LockOptions& options = {}) const;
  StatusOr<LockInfo> Query(Duration timeout = kLockTimeoutDefault) const;

 private:
  System* system_;
  std::string name_;
  int capacity_;
  LockScope scope_;
};

}  // namespace quern

namespace quern::metric_names {

// Two gauges and two counters for the calls of this node, elections included.
inline constexpr std::string_view kLocksHeld = "quern_locks_held";
inline constexpr std::string_view kLockWaiters = "quern_lock_waiters";
inline constexpr std::string_view kLockGrants = "quern_lock_grants_total";
inline constexpr std::string_view kLocksLost = "quern_locks_lost_total";

}  // namespace quern::metric_names

#endif  // QUERN_LOCKS_H_
