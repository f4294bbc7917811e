#include "member/cluster_report.h"

#include <algorithm>
#include <string>

#include "quern/cluster/internal/member_changed.h"
#include "quern/cluster/limits.h"
#include "quern/runtime/event_stream.h"
#include "quern/runtime/metrics.h"

namespace quern::cluster {

namespace {

using metric_names::kClusterChanges;

constexpr std::string_view kClaimsFrozen = "quern_cluster_claims_frozen";
constexpr std::string_view kFencedSeconds = "quern_cluster_fenced_seconds";
constexpr std::string_view kKindUnhosted = "quern_cluster_kind_unhosted";

std::string_view HelpOfCount(std::string_view metric) {
  if (metric == kClusterChanges) return "Changes of the cluster that this node has seen, by event.";
  if (metric == metric_names::kGrainsMoved) return "Grains that were moved, by cause.";
  return "Moves of grains that have failed, by cause.";
}

// `before` is null for the first view of the process `self`.
void PublishMemberChanges(System& system, const View* before, const View& view,
                          const remoting::ProcessId& self) {
  using enum internal::MemberChanged::Change;
  const auto publish = [&](internal::MemberChanged::Change change, const Member& member) {
    system.events().Publish(
        internal::MemberChanged{change, &member, &view, member.process_id == self});
  };
  if (before != nullptr) {
    for (const Member& member : before->members) {
      if (view.Find(member.process_id) == nullptr && member.state != MemberState::kJoining)
        publish(member.departs() ? kLeft : kEvicted, member);
    }
  }
  for (const Member& member : view.members) {
    const Member* const was = before == nullptr ? nullptr : before->Find(member.process_id);
    if (member.state == MemberState::kJoining ||
        (was != nullptr && was->state == member.state && was->drained == member.drained)) {
      continue;
    }
    publish(before == nullptr && member.process_id != self ? kFound
            : member.state == MemberState::kActive         ? kJoined
            : member.drained                               ? kDrained
                                                           : kDeparts,
            member);
  }
}

}  // namespace

std::string_view MoveCauseName(MoveCause cause) {
  static constexpr std::string_view kNames[] = {"join", "drain", "leave", "loss"};
  return kNames[static_cast<size_t>(cause)];
}

// Counters begin at zero, or else Prometheus would see no increase at the first event.
ClusterReport::ClusterReport(System& system) : system_(system) {
  for (const std::string_view event : {"joined", "drained", "left", "evicted", "coordinator"})
    counts_[{kClusterChanges, event}] = 0;
  for (const MoveCause cause :
       {MoveCause::kJoin, MoveCause::kDrain, MoveCause::kLeave, MoveCause::kLoss}) {
    counts_[{metric_names::kGrainsMoved, MoveCauseName(cause)}] = 0;
    counts_[{metric_names::kGrainMovesFailed, MoveCauseName(cause)}] = 0;
  }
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
  PublishMemberChanges(system_, before, view, self);
  const View none;
  if (before == nullptr) before = &none;
  {
    const absl::MutexLock lock(&mutex_);
    members_ = std::ranges::count(view.members, MemberState::kActive, &Member::state);
    level_ = view.Level();
    NoteKinds(view);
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

void ClusterReport::NoteKinds(const View& view) {
  for (auto& [kind, is_hosted] : hosted_) is_hosted = false;
  for (const Member& member : view.members) {
    if (member.state == MemberState::kJoining) continue;
    for (const std::string& kind : member.kinds) {
      if (hosted_.size() >= kKnownKindsMax && !hosted_.contains(kind)) continue;
      hosted_[kind] |= member.state == MemberState::kActive;
    }
  }
}

void ClusterReport::OnMove(const GrainId& id, MoveCause cause, const Status& result) {
  const std::string_view label = MoveCauseName(cause);
  result.ok() ? Publish(metric_names::kGrainsMoved, label, GrainMoved{id, cause})
              : Publish(metric_names::kGrainMovesFailed, label, GrainMoveFailed{id, cause, result});
}

void ClusterReport::OnServingUntil(Time until) {
  const Time now = system_.clock().Now();
  const absl::MutexLock lock(&mutex_);
  serving_until_ = until > now ? until : std::min(serving_until_, now);
}

void ClusterReport::OnPeerLease(Time latest_end) {
  const absl::MutexLock lock(&mutex_);
  if (peer_lease_end_ == Time::min() && latest_end != Time::min()) ++peer_leases_;
  peer_lease_end_ = latest_end;
}

void ClusterReport::SetHealth(const MembershipHealth& health) {
  const absl::MutexLock lock(&mutex_);
  health_ = health;
}

MembershipHealth ClusterReport::health() const {
  const absl::MutexLock lock(&mutex_);
  return health_;
}

void ClusterReport::Attach(const void* node, std::vector<const ControlPlane*> planes) {
  std::erase(planes, nullptr);
  const absl::MutexLock lock(&mutex_);
  node_ = node;
  planes_ = std::move(planes);
  health_ = {};
  frozen_ = false;
}

void ClusterReport::Detach(const void* node) {
  const absl::MutexLock lock(&mutex_);
  if (node_ != node) return;
  planes_.clear();
  health_ = {};
}

void ClusterReport::OnFrozen() {
  const absl::MutexLock lock(&mutex_);
  frozen_ = true;
}

void ClusterReport::AddMetrics(MetricsSnapshot& snapshot) const {
  const auto add = [&](std::string_view name, MetricKind kind, auto value, std::string_view help) {
    snapshot.metrics.push_back(
        {.name = name, .kind = kind, .value = static_cast<double>(value), .help = help});
  };
  const absl::MutexLock lock(&mutex_);
  add(metric_names::kClusterMembers, MetricKind::kGauge, members_,
      "Active nodes of the cluster, as this node sees it.");
  add(metric_names::kClusterLevel, MetricKind::kGauge, level_,
      "The protocol level that all nodes speak.");
  add(metric_names::kEvictionsWaiting, MetricKind::kGauge, health_.waiting_evictions.size(),
      "Silent nodes whose grains wait, because those nodes may serve on a peer lease.");
  add(metric_names::kMembersUnreachable, MetricKind::kGauge, health_.unreachable.size(),
      "Nodes of the cluster that this node has failed to dial for a fifth of a lease.");
  const Time now = system_.clock().Now();
  const std::chrono::duration<double> left = std::max(peer_lease_end_, now) - now;
  add(metric_names::kPeerLeaseSecondsLeft, MetricKind::kGauge, left.count(),
      "Time until the peer lease of this node ends at the latest; 0 while it needs none.");
  add(kFencedSeconds, MetricKind::kGauge,
      std::chrono::duration<double>(now - std::min(serving_until_, now)).count(),
      "For how long this node has had no lease; 0 while it has one.");
  add(metric_names::kPeerLeases, MetricKind::kCounter, peer_leases_,
      "How often this node has begun to serve on a peer lease.");
  const bool is_frozen = frozen_ || std::ranges::any_of(planes_, &ControlPlane::store_recreated);
  add(kClaimsFrozen, MetricKind::kGauge, is_frozen ? 1 : 0,
      "1 while this node claims nothing new, because its control plane has lost writes.");
  for (const auto& [kind, is_hosted] : hosted_) {
    if (is_hosted) continue;
    add(kKindUnhosted, MetricKind::kGauge, 1,
        "1 for each kind that a node has hosted, and that no active node hosts now.");
    snapshot.metrics.back().label = "kind";
    snapshot.metrics.back().label_value = kind;
  }
  for (const auto& [key, count] : counts_) {
    snapshot.metrics.push_back({.name = key.first,
                                .label = key.first == kClusterChanges ? "event" : "cause",
                                .label_value = std::string(key.second),
                                .value = static_cast<double>(count),
                                .help = HelpOfCount(key.first)});
  }
}

}  // namespace quern::cluster
