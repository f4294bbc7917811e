#include "node/cluster_report.h"

#include <algorithm>
#include <string>

#include "quern/runtime/event_stream.h"
#include "quern/runtime/metrics.h"

namespace quern::cluster {

using metric_names::kClusterChanges;

std::string_view MoveCauseName(MoveCause cause) {
  static constexpr std::string_view kNames[] = {"join", "drain", "leave", "loss"};
  return kNames[static_cast<size_t>(cause)];
}

template <typename Event>
void ClusterReport::Publish(std::string_view metric, std::string_view label, const Event& event) {
  {
    const absl::MutexLock lock(&mutex_);
    ++counts_[{metric, label}];
  }
  system_.events().Publish(event);
}

void ClusterReport::OnView(const View* before, const View& view, const remoting::ProcessId& self) {
  const View none;
  if (before == nullptr) before = &none;
  {
    const absl::MutexLock lock(&mutex_);
    members_ = std::ranges::count(view.members, MemberState::kActive, &Member::state);
    level_ = view.Level();
  }
  for (const Member& member : before->members) {
    if (view.Find(member.process_id) != nullptr || member.state == MemberState::kJoining) continue;
    member.departs() ? Publish(kClusterChanges, "left", MemberLeft{member.node_id})
                     : Publish(kClusterChanges, "evicted", MemberEvicted{member.node_id});
  }
  for (const Member& member : view.members) {
    const Member* const was = before->Find(member.process_id);
    if (member.state == MemberState::kActive && (was == nullptr || was->state != member.state)) {
      Publish(kClusterChanges, "joined", MemberJoined{member.node_id});
    } else if (member.drained && (was == nullptr || !was->drained)) {
      Publish(kClusterChanges, "drained", MemberDrained{member.node_id});
    }
  }
  const Member* const coordinator = view.Coordinator();
  const Member* const former = before->Coordinator();
  if (coordinator == nullptr ||
      (former != nullptr && former->process_id == coordinator->process_id)) {
    return;
  }
  Publish(kClusterChanges, "coordinator",
          CoordinatorChanged{coordinator->node_id, coordinator->process_id == self});
}

void ClusterReport::OnMove(const GrainId& id, MoveCause cause, const Status& result) {
  const std::string_view label = MoveCauseName(cause);
  result.ok() ? Publish(metric_names::kGrainsMoved, label, GrainMoved{id, cause})
              : Publish(metric_names::kGrainMovesFailed, label, GrainMoveFailed{id, cause, result});
}

void ClusterReport::OnPeerLease(Time latest_end) {
  const absl::MutexLock lock(&mutex_);
  if (peer_lease_end_ == Time::min() && latest_end != Time::min()) ++peer_leases_;
  peer_lease_end_ = latest_end;
}

void ClusterReport::AddMetrics(MetricsSnapshot& snapshot) const {
  const absl::MutexLock lock(&mutex_);
  for (const auto& [name, value] : {std::pair(metric_names::kClusterMembers, members_),
                                    {metric_names::kClusterLevel, level_}}) {
    snapshot.metrics.push_back(
        {.name = name, .kind = MetricKind::kGauge, .value = static_cast<double>(value)});
  }
  const Time now = system_.clock().Now();
  const std::chrono::duration<double> left = std::max(peer_lease_end_, now) - now;
  snapshot.metrics.push_back({.name = metric_names::kPeerLeaseSecondsLeft,
                              .kind = MetricKind::kGauge,
                              .value = left.count()});
  snapshot.metrics.push_back(
      {.name = metric_names::kPeerLeases, .value = static_cast<double>(peer_leases_)});
  for (const auto& [key, count] : counts_) {
    snapshot.metrics.push_back({.name = key.first,
                                .label = key.first == kClusterChanges ? "event" : "cause",
                                .label_value = std::string(key.second),
                                .value = static_cast<double>(count)});
  }
}

}  // namespace quern::cluster
