// The objects that a caller and the node's executor share: a LockRequest for each call of Acquire() and
// the guard that it returns, and a LockReading for each query and observer.
//
// Thread-safe.

#ifndef QUERN_CLUSTER_SRC_COORDINATION_LOCK_REQUEST_H_
#define QUERN_CLUSTER_SRC_COORDINATION_LOCK_REQUEST_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>

#include "coordination/monitor.h"
#include "quern/locks.h"
#include "quern/remoting/network.h"

namespace quern::cluster {

struct LockName {
  // Returns `lock "name"`, `global election "name"` and so on, with unprintable bytes escaped.
  std::string ToString() const;
  // Returns the type in the key of the lock's record.
  std::string type() const {
    return std::string(scope == LockScope::kGlobal ? "global_" : "") +
           (is_election ? "election" : "lock");
  }

  bool is_election = false;
  std::string text;
  LockScope scope = LockScope::kDatacenter;
};

// The metrics of a System. They guard no other data.
struct LockCounts {
  std::atomic<int64_t> held{0};
  std::atomic<int64_t> waiting{0};
  std::atomic<int64_t> granted{0};
  std::atomic<int64_t> lost{0};
};

// The end of a node's lease, for guards to read on any thread.
class LeaseEnd {
 public:
  explicit LeaseEnd(Clock& clock) : clock_(clock) {}
  void Set(Time until) { until_ = until; }
  bool HasPassed() const { return clock_.Now() >= until_.load(); }

 private:
  Clock& clock_;
  std::atomic<Time> until_{Time::min()};
};

// Says why the calls for one lock are not answered yet. A call that times out reports it.
class Obstacle {
 public:
  void Set(Status why) {
    monitor_.Update([&] { why_ = std::move(why); });
  }
  Status Get() const {
    return monitor_.Read([this] { return why_; });
  }

 private:
  Monitor monitor_;
  Status why_ = absl::UnavailableError(
      "no answer within the timeout: the control plane is away or slow, or this node has very many "
      "calls for locks under way");
};

// Why a node does not serve a call any more.
struct Dismissal {
  Status why;
  bool may_rejoin = false;  // the next node of the System may serve it
};

class LockRequest : public std::enable_shared_from_this<LockRequest> {
 public:
  struct Terms {
    LockName name;
    uint32_t permits = 0;  // as in v1::LockClaim
    uint32_t capacity = 0;
    bool queues = true;
    std::string value{};
    std::function<bool()> eligible{};
    Time deadline = kNever;
  };

  // `withdraw` tells the executor that the caller has given up the request or the grant. When `system`
  // stops, the request is refused or the grant is lost.
  LockRequest(System& system, Terms terms, std::shared_ptr<const LeaseEnd> lease,
              std::function<void(const LockRequest&)> withdraw);

  const Terms& terms() const { return terms_; }

  // ---- For the caller

  // Waits for the grant. After an error the request has been withdrawn.
  Dismissal AwaitGrant(const Patience& patience);

  // Makes a request of `stop` count as a loss. Called once, after the grant.
  void LoseOn(const std::stop_token& stop);

  // As those of LockGuard.
  FencingToken token() const;
  Status status() const;
  std::stop_token lost() const { return lost_.get_token(); }
  Status HoldFor(Duration duration);
  void Withdraw();
  Status AwaitRemoval(Duration timeout);

  // ---- For the executor

  void Accept(std::shared_ptr<const Obstacle> obstacle);

  // Returns false if the caller has given up.
  bool Grant(const FencingToken& token);

  // Tells the holder to stop. The grant stays in the record until it is withdrawn. Returns false if it had
  // ended before.
  bool Lose(const Status& why);

  // Ends the request: it is refused or lost, and the node keeps nothing of it.
  void Dismiss(const Dismissal& dismissal);

  // Returns Terms::eligible(). That is never called after Withdraw() has returned.
  bool IsEligible() const;

 private:
  void OnSystemEnd();

  System& system_;
  const Terms terms_;
  const std::shared_ptr<const LeaseEnd> lease_;
  const std::function<void(const LockRequest&)> withdraw_;
  std::stop_source lost_;

  Monitor monitor_;  // guards these:
  std::optional<FencingToken> token_;
  Dismissal end_;
  bool withdrawn_ = false;
  bool dismissed_ = false;
  bool system_ended_ = false;
  std::shared_ptr<const Obstacle> obstacle_;

  // Last, because their callbacks use the other members.
  std::optional<std::stop_callback<std::function<void()>>> on_stop_;
  std::stop_callback<std::function<void()>> on_system_end_;
};

// The state of a lock, with what only Quern needs.
struct LockState {
  LockInfo info;
  FencingToken newest;  // no grant has a higher token
  // These describe the first holder.
  bool is_own = false;
  std::string process;
  uint64_t number = 0;
};

class LockReading {
 public:
  // A reading that `follows` the lock is updated until it is destroyed.
  // With `needs_record`, a missing record is created, so that LockState::newest is above all past tokens.
  LockReading(LockName name, bool follows, bool needs_record)
      : name_(std::move(name)), follows_(follows), needs_record_(needs_record) {}

  const LockName& name() const { return name_; }
  bool follows() const { return follows_; }
  bool needs_record() const { return needs_record_; }

  // For the caller. Waits for a state for which `wanted` is true, and stores it in `out`.
  // DEADLINE_EXCEEDED if there were only other states.
  Dismissal Await(const Patience& patience, absl::FunctionRef<bool(const LockState&)> wanted,
                  LockState* out);

  // For the executor.
  void Accept(std::shared_ptr<const Obstacle> obstacle);
  void Publish(LockState state);
  void Dismiss(const Dismissal& dismissal);

 private:
  const LockName name_;
  const bool follows_;
  const bool needs_record_;

  Monitor monitor_;  // guards these:
  std::optional<LockState> state_;
  Dismissal end_;
  std::shared_ptr<const Obstacle> obstacle_;
};

Status CancelledWait();

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_COORDINATION_LOCK_REQUEST_H_
