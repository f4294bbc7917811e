// The times until which this node may run the grains of each home (docs/internals/datacenters.md). A home is
// known here only by its term, which is the first field of its grains' epochs.
//
//   homes.Require();
//   homes.Of(term)->SetValidUntil(now + 15s);   // each time the datacenter renews it
//
// A lease is never removed, because activations point to it. There is one per term, and a new term
// begins only when a home moves. Thread-safe.

#ifndef QUERN_RUNTIME_SRC_NETWORK_HOME_LEASES_H_
#define QUERN_RUNTIME_SRC_NETWORK_HOME_LEASES_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <string>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "network/node_lease.h"

namespace quern::internal {

class HomeLeases {
 public:
  explicit HomeLeases(const Clock& clock) : clock_(clock) {}

  // Makes terms need a lease. Other network layers may use Epoch::home_term without one.
  void Require() { required_ = true; }

  // Returns null if the term needs no lease. A new lease is not valid.
  NodeLease* Of(uint64_t term) {
    if (term == 0 || !required_) return nullptr;
    absl::MutexLock lock(&mutex_);
    const auto [found, is_new] = leases_.try_emplace(term, clock_);
    if (is_new) found->second.SetValidUntil(Time::min());
    return &found->second;
  }

  // Returns UNAVAILABLE: `operation` is guaranteed not to have run.
  static Status ExpiredError(const std::string& operation) {
    return WithReason(
        absl::UnavailableError(operation + ": this datacenter has no lease for its home; check the "
                                           "global control plane"),
        Reason::kDcStale);
  }

 private:
  const Clock& clock_;
  std::atomic<bool> required_{false};
  absl::Mutex mutex_;
  std::map<uint64_t, NodeLease> leases_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_NETWORK_HOME_LEASES_H_
