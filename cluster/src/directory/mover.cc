#include "directory/mover.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "quern/cluster/internal/placement_traits.h"
#include "quern/cluster/limits.h"
#include "quern/cluster/process_id.h"
#include "quern/cluster/wire_convert.h"

namespace quern::cluster {
namespace internal {
namespace {

constexpr int kStepsPerSecond = 20;
constexpr Duration kStep = std::chrono::milliseconds(1000 / kStepsPerSecond);
constexpr int kConsideredPerStepMax =
    2'000;  // so that a step does not delay the renewal of a lease
// A drained member looks again this often, for grains that were still activating or had no other host.
constexpr Duration kPassEvery = std::chrono::milliseconds(500);

bool IsActive(const Member* member) {
  return member != nullptr && member->state == MemberState::kActive;
}

}  // namespace

void Mover::OnView(const View* before) {
  if (core_.options.moves_per_second <= 0) return;
  if (IsDrained()) return StartAfter(Duration::zero());
  if (before == nullptr || !IsActive(before->Find(core_.self))) return;
  bool joined = false;
  for (const Member& member : core_.view->members) {
    if (!IsActive(&member) || IsActive(before->Find(member.process_id))) continue;
    joiners_.insert(member.process_id);
    joined = true;
  }
  if (joined) StartAfter(kMoveDelay);
}

void Mover::StartAfter(Duration delay) {
  if (timer_ != 0) core_.executor.Cancel(timer_);
  timer_ = core_.After(delay, [this] {
    timer_ = 0;
    left_ = host_.hosted();
    Step();
  });
}

void Mover::Step() {
  if (core_.outage) {
    timer_ = core_.After(kPassEvery, [this] { Step(); });
    return;
  }
  const double per_step = static_cast<double>(core_.options.moves_per_second) / kStepsPerSecond;
  allowance_ = std::min(allowance_ + per_step, std::max(per_step, 1.0));
  for (int i = 0; i < kConsideredPerStepMax && allowance_ >= 1 && !left_.empty(); ++i) {
    if (left_.back().state == ActivationState::kActive && Consider(left_.back().id)) --allowance_;
    left_.pop_back();
  }
  if (!left_.empty()) {
    timer_ = core_.After(kStep, [this] { Step(); });
    return;
  }
  timer_ = 0;
  left_.shrink_to_fit();
  joiners_.clear();
  if (IsDrained()) StartAfter(kPassEvery);
}

bool Mover::IsDrained() const {
  const Member* const self = core_.self_member();
  return self != nullptr && self->drained;
}

bool Mover::CanMove(const GrainId& id) const {
  const GrainPlacement* const placement = core_.port->PlacementOf(id.kind);
  if (placement != nullptr && RelocationIsDisabled(*placement, id)) return false;
  return std::ranges::any_of(core_.view->members, [&](const Member& member) {
    return IsActive(&member) && member.process_id != core_.self && member.Hosts(id.kind);
  });
}

// The hash gives each joiner its fair share of the grains, also of kinds with another strategy.
const Member* Mover::JoinerFor(const GrainId& id) const {
  const PlacementRule rule(core_, id.kind);
  const bool stays = rule.chooser != nullptr || TraitsOf(rule.strategy).stays_on_join;
  if (stays || rule.candidates.empty()) return nullptr;
  const Member* const host = HostByHash(id, *core_.view, rule.candidates);
  return joiners_.contains(host->process_id) && host->process_id != core_.self ? host : nullptr;
}

void Mover::Announce(const GrainId& id, const remoting::ProcessId& host) {
  v1::MoveAnnounced move;
  move.set_view_version(core_.version());
  ToProto(id, move.mutable_grain());
  move.set_process_id(ToBytes(host));
  core_.Send(core_.map.Owner(PartitionOf(id, *core_.view))->peer(), std::move(move));
}

// The report of the end may take another connection. The answer to a later request shows that the announcement is there.
void Mover::Keep(const GrainId& id, std::function<void()> done) {
  const Member* const self = core_.self_member();
  if (!IsActive(self) || core_.fenced() || !host_.Hosts(id)) return;
  const PlacementRule rule(core_, id.kind);
  if (rule.chooser != nullptr || !std::ranges::contains(rule.candidates, self)) return;
  Announce(id, core_.self);
  v1::InspectRequest request;
  request.set_view_version(core_.version());
  ToProto(id, request.mutable_grain());
  core_.Call<v1::LocateReply>(
      core_.map.Owner(PartitionOf(id, *core_.view))->peer(), std::move(request),
      [=, this](const StatusOr<v1::LocateReply>& reply) {
        reply.ok() ? done() : (void)core_.After(kPassEvery, [=, this] { Keep(id, done); });
      });
}

bool Mover::Consider(const GrainId& id) {
  if (!host_.Hosts(id) || core_.fenced() || core_.frozen || !CanMove(id)) return false;
  if (!IsDrained()) {
    const Member* const joiner = IsActive(core_.self_member()) ? JoinerFor(id) : nullptr;
    if (joiner == nullptr) return false;
    Announce(id, joiner->process_id);
  }
  core_.port->OnMoving(id);
  const Status why = absl::UnavailableError(id.ToString() + " moves to another node");
  IsDrained() ? core_.port->Deactivate(id, why) : core_.port->Rebalance(id, why);
  return true;
}

}  // namespace internal

// An exception of the program's function leaves the grain where it is.
bool RelocationIsDisabled(const GrainPlacement& placement, const GrainId& id) {
  try {
    return placement.disable_relocation ||
           (placement.disable_relocation_of && placement.disable_relocation_of(id.key));
  } catch (...) {
    return true;
  }
}

}  // namespace quern::cluster
