// The timing of a lease whose holder renews one record, as lock sessions and homes do. Each write that is
// applied makes the lease valid until `fence_at` after the write began. Another process waits for the
// longer `length` after it saw that write, and then needs a compare-and-set on the same record.
//
// Executor only, which must run no closure after this object has ended.

#ifndef QUERN_CLUSTER_INTERNAL_LEASE_RENEWAL_H_
#define QUERN_CLUSTER_INTERNAL_LEASE_RENEWAL_H_

#include <algorithm>
#include <utility>

#include "quern/cluster/lease_times.h"
#include "quern/runtime/check.h"
#include "quern/runtime/executor.h"

namespace quern::cluster::internal {

class LeaseRenewal {
 public:
  LeaseRenewal(Executor& executor, Clock& clock, const LeaseTimes& times, Executor::Closure renew)
      : executor_(executor), clock_(clock), times_(times), renew_(std::move(renew)) {}

  // Schedules `renew`, in place of a call that is scheduled already.
  void RenewAfter(Duration delay) {
    if (timer_ != 0) executor_.Cancel(timer_);
    timer_ = executor_.PostAfter(std::max(delay, Duration::zero()), renew_);
  }

  void BeginWrite() {
    QUERN_DCHECK(!writing_);
    writing_ = true;
    began_ = clock_.Now();
  }

  // Extends the lease if the write was `applied`, and schedules the next one, unless it is closed.
  void EndWrite(bool applied, bool again_at_once) {
    QUERN_DCHECK(writing_);
    writing_ = false;
    if (closed_) return;
    if (applied) valid_until_ = began_ + times_.fence_at;
    if (again_at_once) return RenewAfter(Duration::zero());
    RenewAfter(applied ? began_ + times_.renew_every - clock_.Now()
                       : times_.renew_every / kRetryPart);
  }

  // Both end the lease. After Close(), no write extends it again.
  void Expire() { valid_until_ = Time::min(); }
  void Close() {
    closed_ = true;
    Expire();
  }

  Time valid_until() const { return valid_until_; }
  bool runs_low() const { return valid_until_ < TimeAfter(clock_.Now(), times_.fence_at / 2); }
  bool writing() const { return writing_; }
  bool closed() const { return closed_; }

 private:
  // A renewal that has failed is repeated after this part of the usual interval.
  static constexpr int kRetryPart = 8;

  Executor& executor_;
  Clock& clock_;
  const LeaseTimes times_;
  const Executor::Closure renew_;
  Executor::TimerId timer_ = 0;
  Time began_{};
  Time valid_until_ = Time::min();
  bool writing_ = false;
  bool closed_ = false;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_INTERNAL_LEASE_RENEWAL_H_
