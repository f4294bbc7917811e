#include "coordination/lock_service.h"

#include <utility>

#include <absl/strings/str_cat.h>

#include "coordination/system_end.h"
#include "quern/quorum.h"
#include "quern/runtime/metrics.h"
#include "quern/runtime/system.h"

namespace quern {

int QuorumSize(System& system) { return system.Service<cluster::LockService>().quorum_size(); }

bool HasQuorum(System& system) { return system.Service<cluster::LockService>().HasQuorum(); }

Status WaitForQuorum(System& system, Duration timeout) {
  const cluster::Patience patience{system, TimeAfter(system.clock().Now(), timeout)};
  return system.Service<cluster::LockService>().AwaitPort(patience, /*needs_quorum=*/true).status();
}

namespace cluster {

void LockService::Expect(int expected_members, bool in_datacenter) {
  monitor_.Update([&] {
    expected_members_ = expected_members;
    in_datacenter_ = in_datacenter;
    absence_ = {absl::UnavailableError("this node has not joined its cluster yet"), true};
  });
}

void LockService::Attach(std::shared_ptr<LockPort> port, int members) {
  monitor_.Update([&] {
    port_ = std::move(port);
    members_ = members;
  });
}

void LockService::AttachGlobal(std::shared_ptr<LockPort> port) {
  monitor_.Update([&] { global_port_ = std::move(port); });
}

void LockService::Detach(const LockPort* port, const Dismissal& dismissal) {
  monitor_.Update([&] {
    if (global_port_.get() == port) global_port_.reset();
    if (port_.get() != port) return;
    port_.reset();
    absence_ = dismissal;
  });
}

void LockService::Stop() {
  monitor_.Update([&] { stopped_ = true; });
}

Status LockService::WhatIsMissing(bool needs_quorum) const {
  if (stopped_) return SystemEnd::Why();
  if (port_ == nullptr) return absence_.why;
  if (!needs_quorum) return absl::OkStatus();
  if (port_->lease().HasPassed()) {
    return absl::UnavailableError("there is no quorum: this node cannot renew its lease");
  }
  if (members_ >= QuorumOf(expected_members_)) return absl::OkStatus();
  return absl::UnavailableError(absl::StrCat("there is no quorum: the cluster has ", members_,
                                             " of ", expected_members_, " members, and needs ",
                                             QuorumOf(expected_members_)));
}

StatusOr<std::shared_ptr<LockPort>> LockService::AwaitPort(const Patience& patience,
                                                           bool needs_quorum, LockScope scope) {
  StatusOr<std::shared_ptr<LockPort>> result;
  const Awaited end = monitor_.Await(patience, [&] {
    if (in_datacenter_ && scope == LockScope::kUnspecified) {
      result = absl::FailedPreconditionError(
          "this node belongs to a datacenter, so name the scope: LockScope::kGlobal for one holder "
          "in all datacenters, or LockScope::kDatacenter for one in each");
      return true;
    }
    if (Status missing = WhatIsMissing(needs_quorum); !missing.ok()) {
      result = std::move(missing);
      return stopped_ || (port_ == nullptr && !absence_.may_rejoin);
    }
    const auto& port = scope == LockScope::kGlobal && in_datacenter_ ? global_port_ : port_;
    if (port == nullptr) {
      result = absl::UnavailableError(
          "this node is joining or leaving its cluster, or waits for the global control plane");
      return false;
    }
    result = port;
    return true;
  });
  if (end == Awaited::kCancelled) return CancelledWait();
  return result;
}

int LockService::quorum_size() const {
  return monitor_.Read([this] { return QuorumOf(expected_members_); });
}

bool LockService::HasQuorum() const {
  return monitor_.Read([this] { return WhatIsMissing(/*needs_quorum=*/true).ok(); });
}

void LockService::AddMetrics(MetricsSnapshot& snapshot) const {
  const auto add = [&](std::string_view name, MetricKind kind, int64_t value,
                       std::string_view help) {
    snapshot.metrics.push_back(
        {.name = name, .kind = kind, .value = static_cast<double>(value), .help = help});
  };
  add(metric_names::kLocksHeld, MetricKind::kGauge, counts_->held,
      "Locks, permits and leaderships that this node holds.");
  add(metric_names::kLockWaiters, MetricKind::kGauge, counts_->waiting,
      "Calls of this node that wait for a lock, a permit or a leadership.");
  add(metric_names::kLockGrants, MetricKind::kCounter, counts_->granted,
      "Locks, permits and leaderships that this node was granted.");
  add(metric_names::kLocksLost, MetricKind::kCounter, counts_->lost,
      "Locks, permits and leaderships that this node has lost without releasing them.");
}

}  // namespace cluster
}  // namespace quern
