// The time until which this node may run grains. After that, another node may activate them, so no
// handler may start here. Thread-safe.
//
//   lease.SetValidUntil(now + 15s);                      // each time the cluster renews it
//   if (!lease.valid()) return NodeLease::ExpiredError("activate cart/42");

#ifndef QUERN_RUNTIME_SRC_NETWORK_NODE_LEASE_H_
#define QUERN_RUNTIME_SRC_NETWORK_NODE_LEASE_H_

#include <atomic>
#include <string>

#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern::internal {

class NodeLease {
 public:
  explicit NodeLease(const Clock& clock) : clock_(clock) {}

  // Applies to every later check. kNever, the initial value: it does not expire.
  void SetValidUntil(Time until) {
    until_.store(until.time_since_epoch().count(), std::memory_order_release);
  }

  // Reads the clock only if the lease can expire.
  [[gnu::always_inline]] bool valid() const {
    const Time valid_until = until();
    return valid_until == kNever || clock_.Now() < valid_until;
  }
  // `now` may be slightly out of date if valid() is called later.
  bool ValidAt(Time now) const { return now < until(); }

  // Returns UNAVAILABLE: `operation` is guaranteed not to have run.
  static Status ExpiredError(const std::string& operation) {
    return absl::UnavailableError(operation + ": this node has no valid lease");
  }

 private:
  Time until() const { return Time(Duration(until_.load(std::memory_order_acquire))); }

  const Clock& clock_;
  std::atomic<Time::rep> until_{kNever.time_since_epoch().count()};
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_NETWORK_NODE_LEASE_H_
