// The time until which this process may serve, by its lease in the control plane or by its peer lease. It
// notifies the observer, and logs when the process is fenced or depends on its peers.

#ifndef QUERN_CLUSTER_SRC_MEMBERSHIP_SERVING_TIME_H_
#define QUERN_CLUSTER_SRC_MEMBERSHIP_SERVING_TIME_H_

#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "membership/context.h"

namespace quern::cluster::internal {

class ServingTime {
 public:
  // `trouble` returns why the last renewal failed.
  ServingTime(MembershipContext& context, MembershipObserver& observer,
              std::function<std::string()> trouble)
      : context_(context), observer_(observer), trouble_(std::move(trouble)) {}

  // Extend the time. A peer lease lasts until `latest_end` at most.
  void OnRenewed(Time until);
  void OnAcknowledged(Time until, Time latest_end);

  // Fences the process at once.
  void Stop();

  // Returns how long other members must still wait after Stop(), before they may take over.
  Duration MarginLeft() const;

  Time until() const { return until_; }

 private:
  void Extend(Time until);
  void EndPeerLease(std::string_view why);
  void OnRunOut();
  std::string Why() const;

  MembershipContext& context_;
  MembershipObserver& observer_;
  const std::function<std::string()> trouble_;
  Time until_ = Time::min();
  Time peers_until_ = Time::min();  // the end of the last peer lease
  Time latest_end_ = Time::min();   // of the present one; Time::min(): there is none
  Executor::TimerId timer_ = 0;
  bool told_fenced_ = false;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_MEMBERSHIP_SERVING_TIME_H_
