#include "directory/worker_placer.h"

#include <chrono>

#include "directory/local_permit.h"

namespace quern::cluster::internal {
namespace {

// The time for all steps. A host answers within it, because it hands slow activations over.
constexpr Duration kStepsPatience = 3 * kLocalStartPatience;
// A caller with less time than this is left to the executor from the beginning.
constexpr Duration kLocalDeadlineMin = std::chrono::milliseconds(500);
// Hosts of a lower protocol level would refuse an ask that carries a step.
constexpr uint32_t kLevelOfCarriedSteps = 6;

}  // namespace

struct WorkerPlacer::Search {
  GrainId id;
  Plan plan;
  GrainDirectory::LocateDone done;
};

std::optional<WorkerPlacer::Plan> WorkerPlacer::PlanFor(const GrainId& id, Time deadline,
                                                        Time now) const {
  std::shared_ptr<const LocalPermit> permit = parts_.local->PermitFor(id);
  if (permit == nullptr || !parts_.is_settled(id)) return std::nullopt;
  const std::optional<LocalPermit::Plan> members = permit->PlanFor(id);
  if (!members.has_value() || deadline < TimeAfter(now, kLocalDeadlineMin)) return std::nullopt;
  const std::optional<uint64_t> term = parts_.term(id);
  if (!term.has_value()) return std::nullopt;
  const Epoch wanted = permit->EpochUnder(*term);
  return Plan{std::move(permit), members->owner, members->host, wanted, now + kStepsPatience};
}

bool WorkerPlacer::TryPlace(const GrainId& id, Time deadline, GrainDirectory::LocateDone done) {
  std::optional<Plan> plan = PlanFor(id, deadline, parts_.clock.Now());
  if (!plan.has_value()) return false;
  const auto search = std::make_shared<Search>(id, *std::move(plan), std::move(done));
  TakeStep(search, search->plan.owner, search->plan.wanted);
  return true;
}

std::optional<WorkerPlacer::Plan> WorkerPlacer::PlanForAsk(const GrainId& id, Time deadline) {
  const Time now = parts_.clock.Now();
  std::optional<Plan> plan = PlanFor(id, deadline, now);
  if (!plan.has_value() || plan->host->protocol_max < kLevelOfCarriedSteps) return std::nullopt;
  const Time answered = plan->permit->AnsweredAt(plan->host).load(std::memory_order_relaxed);
  if (now >= answered + kLocalStartPatience) return std::nullopt;
  return plan;
}

bool WorkerPlacer::OnStarted(const GrainId& id, const Plan& plan, const Epoch& epoch) {
  if (plan.host != plan.permit->self()) {
    const Time now = parts_.clock.Now();
    if (now >= plan.deadline) return false;
    plan.permit->AnsweredAt(plan.host).store(now, std::memory_order_relaxed);
    if (!knows_other_hosts()) knows_other_hosts_.store(true, std::memory_order_relaxed);
  }
  if (plan.host != plan.owner) Ask(id, plan, plan.owner, epoch, [](const StepResult&) {});
  return true;
}

void WorkerPlacer::TakeStep(const std::shared_ptr<Search>& search, const Member* at,
                            const Epoch& epoch) {
  auto next = [weak = weak_from_this(), search, at](const StepResult& result) {
    const auto self = weak.lock();
    if (self == nullptr) return;
    const Plan& plan = search->plan;
    if (result.epoch.counter == 0 || (at == plan.host && !result.is_active))
      return search->done(absl::CancelledError());
    if (!result.is_active) return self->TakeStep(search, plan.host, result.epoch);
    if (at == plan.host) self->OnStarted(search->id, plan, result.epoch);
    search->done(Location{.peer = plan.host->peer(),
                          .epoch = result.epoch,
                          .is_local = plan.host == plan.permit->self()});
  };
  Ask(search->id, search->plan, at, epoch, std::move(next));
}

void WorkerPlacer::Ask(const GrainId& id, const Plan& plan, const Member* at, const Epoch& epoch,
                       StepDone done) {
  const PlacementStep step{.host = plan.host->process_id, .epoch = epoch};
  if (at == plan.permit->self()) {
    // An activation here that its own node cannot find has probably ended, and its report is on the executor.
    const bool only_new = at == plan.host;
    return parts_.local->TakeStep(id, step, only_new, std::move(done));
  }
  const absl::ReaderMutexLock lock(&closing_);
  if (!is_closed_) parts_.ask(at->peer(), id, step, plan.deadline, std::move(done));
}

void WorkerPlacer::Close() {
  const absl::MutexLock lock(&closing_);
  is_closed_ = true;
}

void WorkerPlacer::OnStep(const GrainId& id, const PlacementStep& step, StepDone done) {
  if (!Admits(id, step.epoch)) return done({});
  parts_.local->TakeStep(id, step, /*only_new=*/false, std::move(done));
}

}  // namespace quern::cluster::internal
