#include "node/relocator.h"

#include <algorithm>
#include <string>
#include <utility>

#include "quern/runtime/activation_outcome.h"
#include "quern/runtime/internal/system_access.h"

namespace quern::cluster {
namespace {

constexpr Duration kActivateTimeout = std::chrono::seconds(10);
constexpr Duration kDrainCheckEvery = std::chrono::milliseconds(50);
constexpr Duration kWarnEvery = std::chrono::seconds(10);

}  // namespace

Relocator::Relocator(NodeContext& context, System& system, GrainDirectory& directory,
                     ControlPlane& records, const KeySpace& keys)
    : context_(context),
      system_(system),
      directory_(directory),
      report_(system.Service<ClusterReport>()),
      records_(records, keys, *context.io),
      restorer_(
          records_, context.process_id,
          {.activate = [this](const GrainId& id, auto done) { Activate(id, std::move(done)); },
           .report = [this](const GrainId& id,
                            const Status& result) { Report(id, MoveCause::kLoss, result); }}) {}

void Relocator::OnView(const View* before) {
  report_.OnView(before, *context_.view, context_.process_id);
  if (!context_.options.disable_relocation) restorer_.OnView(context_.view);
}

void Relocator::OnHosted(const GrainId& id) {
  const GrainPlacement* const placement = quern::internal::PlacementOf(system_, id.kind);
  if (placement == nullptr || placement->relocation != Relocation::kEager || self() == nullptr ||
      context_.options.disable_relocation || RelocationIsDisabled(*placement, id)) {
    return;
  }
  if (!list_) {
    list_.emplace(records_, context_.process_id, self()->incarnation,
                  [this] { return !context_.fence.IsUp(); });
  }
  list_->Add(id);
}

void Relocator::OnMoving(const GrainId& id) {
  moving_[id] = self()->drained ? MoveCause::kDrain : MoveCause::kJoin;
}

void Relocator::OnDeactivated(const GrainId& id, const Epoch& epoch) {
  const auto moved = moving_.extract(id);
  if (context_.view == nullptr || self() == nullptr || context_.fence.evicted()) return;
  const bool is_eager = list_ && list_->Contains(id);
  if (moved.empty() && !self()->departs()) {
    if (is_eager) list_->Remove(id);
    return;
  }
  // An eager grain without another host stays in the list, until a later coordinator finds one.
  if (context_.options.disable_relocation || !directory_.CanMove(id)) return;
  const MoveCause cause = moved.empty() ? MoveCause::kLeave : moved.mapped();
  is_eager ? HandOver(id, epoch, cause) : Report(id, cause, absl::OkStatus());
}

void Relocator::HandOver(const GrainId& id, const Epoch& epoch, MoveCause cause) {
  ++handing_over_[id.kind];
  directory_.Locate(id, epoch, TimeAfter(context_.options.clock->Now(), kActivateTimeout),
                    [this, id, cause](const StatusOr<Location>& location) {
                      --handing_over_[id.kind];
                      Report(id, cause, location.status());
                      const bool stays = location.ok() ? location->is_local
                                                       : EagerRestorer::MayPass(location.status());
                      if (!stays) list_->Remove(id);
                    });
}

void Relocator::Activate(const GrainId& id, std::function<void(const Status&)> done) {
  directory_.Locate(
      id, Epoch(), TimeAfter(context_.options.clock->Now(), kActivateTimeout),
      [done = std::move(done)](const StatusOr<Location>& location) { done(location.status()); });
}

void Relocator::Report(const GrainId& id, MoveCause cause, const Status& result) {
  report_.OnMove(id, cause, WithoutOutcomeMark(result));
  const Time now = context_.options.clock->Now();
  if (result.ok() || now - kWarnEvery < warned_at_) return;
  warned_at_ = now;
  context_.options.logger->Log(LogLevel::kWarn, "an eager grain could not be activated elsewhere",
                               {{"grain", id.ToString()}, {"why", WithoutOutcomeMark(result)}});
}

// When all nodes leave at once, a grain may lose its last host on the way. It is still in the list.
size_t Relocator::HandOversWithAHost() const {
  size_t count = 0;
  for (const auto& [kind, grains] : handing_over_) {
    const auto can_host = [&kind](const Member& member) {
      return member.state == MemberState::kActive && member.Hosts(kind);
    };
    if (std::ranges::any_of(context_.view->members, can_host)) count += grains;
  }
  return count;
}

bool Relocator::Settle() { return HandOversWithAHost() == 0 && (!list_ || list_->Flush()); }

void Relocator::AwaitDrained(Time deadline, std::function<void(Status)> done) {
  const std::string what = "drain " + context_.options.node_id + ": ";
  if (self() == nullptr || !self()->drained) {
    return done(absl::FailedPreconditionError(what + "it has left, or serves again"));
  }
  const auto can_move = [this](const ActivationInfo& grain) {
    return directory_.CanMove(grain.id);
  };
  const size_t left =
      HandOversWithAHost() + (context_.options.disable_relocation
                                  ? 0
                                  : std::ranges::count_if(directory_.hosted(), can_move));
  if (left == 0) return done(absl::OkStatus());
  if (context_.options.clock->Now() >= deadline) {
    return done(absl::DeadlineExceededError(what + std::to_string(left) +
                                            " grains are still here; the drain continues"));
  }
  // Counting takes time, so it is rare while there are many.
  const size_t per_check = std::max(context_.options.moves_per_second / 4, 1);
  records_.After(left > per_check ? 5 * kDrainCheckEvery : kDrainCheckEvery,
                 [this, deadline, done = std::move(done)] { AwaitDrained(deadline, done); });
}

}  // namespace quern::cluster
