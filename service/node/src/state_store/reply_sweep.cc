#include "state_store/reply_sweep.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "quern/cluster/internal/stored_grains.h"
#include "quern/runtime/grain.h"
#include "quern/runtime/internal/encoded_target.h"
#include "quern/runtime/internal/handler_access.h"
#include "quern/runtime/internal/release_check.h"
#include "quern/runtime/internal/reply_expiry.h"

namespace quern::internal {
namespace {

using cluster::internal::StoredGrains;

constexpr Duration kReplyHostsLookEvery = std::chrono::seconds(5);
constexpr Duration kReplySweepTimeout = std::chrono::seconds(5);
constexpr Duration kReplySweepRetry = std::chrono::minutes(1);
// More workflows may end than their nodes can remember.
constexpr Duration kWorkflowSweepEvery = std::chrono::hours(1);

bool HasWakeUps(StateCatalog* catalog) {
  return catalog != nullptr && catalog->store().row_store() != nullptr;
}

}  // namespace

ReplySweep::ReplySweep(System& system, const MembershipKeeper& membership, std::string node)
    : system_(system), membership_(membership), node_(std::move(node)) {
  const StoredGrains& stored = system.Service<StoredGrains>();
  for (std::string& name : ReleaseCheck::KindsOf(system)) {
    const GrainOptions& options = *EncodedTarget::OptionsOfKind(system, name);
    if (options.keep_replies == Duration::zero()) continue;
    NoteReplyExpiry(system, {name, ""}, std::nullopt);  // takes over the wake-ups, if there are any
    if (options.state_store != nullptr) continue;
    const bool is_mirrored =
        stored.has_global() && options.placement.home_state == HomeState::kMirrored;
    Kind kind{std::move(name),
              stored.has_own() && (is_mirrored || !HasWakeUps(stored.stores().catalog)),
              stored.has_global() && (is_mirrored || !HasWakeUps(stored.stores().global_catalog))};
    if (kind.in_own || kind.in_global) kinds_.push_back(std::move(kind));
  }
  if (!kinds_.empty()) LookAfter(Duration::zero());
}

void ReplySweep::LookAfter(Duration delay) {
  const Status set = alarm_.Set(delay, [this] {
    for (Kind& kind : kinds_) Look(kind);
    LookAfter(kReplyHostsLookEvery);
  });
  if (set.ok()) return;
  system_.logger().Log(LogLevel::kWarn, "replies of earlier processes stay until their grains run",
                       {{"why", set}});
}

void ReplySweep::Look(Kind& kind) {
  const std::vector<cluster::MemberInfo> members = membership_.ActiveMembers();
  const auto oldest = std::ranges::find_if(members, [&](const cluster::MemberInfo& member) {
    return std::ranges::count(member.kinds, kind.name) != 0;
  });
  if (oldest == members.end() || oldest->node_id != node_) return kind.departures.reset();
  const uint64_t departures = membership_.departures();
  const bool has_changed = std::exchange(kind.departures, departures) != departures;
  if (is_stopping_ || (!has_changed && SystemClock().Now() < kind.sweep_at)) return;
  Duration pause = IsWorkflowKind(system_, kind.name) ? kWorkflowSweepEvery : Duration::max();
  if (!Sweep(kind).ok()) pause = kReplySweepRetry;
  kind.sweep_at = TimeAfter(SystemClock().Now(), pause);
}

Status ReplySweep::Sweep(const Kind& kind) {
  const auto take_over = [this](const StoredState& state) {
    if (!is_stopping_ && TakeOverReplyExpiry(system_, state)) return absl::OkStatus();
    return absl::ResourceExhaustedError("the node remembers no further grain");
  };
  const StoredGrains& stored = system_.Service<StoredGrains>();
  Status swept;
  if (kind.in_own) swept = stored.ForEachOwn(kind.name, kReplySweepTimeout, take_over);
  if (kind.in_global && swept.ok())
    swept = stored.ForEachGlobal(kind.name, kReplySweepTimeout, take_over);
  return swept;
}

}  // namespace quern::internal
