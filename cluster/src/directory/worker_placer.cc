#include "directory/worker_placer.h"

#include <chrono>

#include "directory/local_permit.h"

namespace quern::cluster::internal {
namespace {

// The time for all steps. A host answers within it, because it hands slow activations over.
constexpr Duration kStepsPatience = 3 * kLocalStartPatience;
// A caller with less time than this is left to the executor from the beginning.
constexpr Duration kLocalDeadlineMin = std::chrono::milliseconds(500);

}  // namespace

struct WorkerPlacer::Search {
  GrainId id;
  std::shared_ptr<const LocalPermit> permit;  // owns the members of the plan
  LocalPermit::Plan plan;
  Time deadline;
  GrainDirectory::LocateDone done;
};

bool WorkerPlacer::TryPlace(const GrainId& id, Time deadline, GrainDirectory::LocateDone done) {
  std::shared_ptr<const LocalPermit> permit = parts_.local->PermitFor(id);
  if (permit == nullptr) return false;
  const Time now = parts_.clock.Now();
  const std::optional<LocalPermit::Plan> plan = permit->PlanFor(id);
  if (!plan.has_value() || deadline < TimeAfter(now, kLocalDeadlineMin)) return false;
  const std::optional<uint64_t> term = parts_.term(id);
  if (!term.has_value()) return false;
  const Epoch wanted = permit->EpochUnder(*term);
  TakeStep(std::make_shared<Search>(
               Search{id, std::move(permit), *plan, now + kStepsPatience, std::move(done)}),
           plan->owner, wanted);
  return true;
}

void WorkerPlacer::TakeStep(const std::shared_ptr<Search>& search, const Member* at,
                            const Epoch& epoch) {
  Ask(*search, at, epoch, [weak = weak_from_this(), search, at](const StepResult& result) {
    const auto self = weak.lock();
    if (self == nullptr) return;
    const auto [owner, host] = search->plan;
    if (result.epoch.counter == 0 || (at == host && !result.is_active))
      return search->done(absl::CancelledError());
    if (!result.is_active) return self->TakeStep(search, host, result.epoch);
    if (at != owner) self->Ask(*search, owner, result.epoch, [](const StepResult&) {});
    search->done(Location{
        .peer = host->peer(), .epoch = result.epoch, .is_local = host == search->permit->self()});
  });
}

void WorkerPlacer::Ask(const Search& search, const Member* at, const Epoch& epoch, StepDone done) {
  const PlacementStep step{.host = search.plan.host->process_id, .epoch = epoch};
  if (at == search.permit->self()) {
    // An activation here that its own node cannot find has probably ended, and its report is on the executor.
    const bool only_new = at == search.plan.host;
    return parts_.local->TakeStep(search.id, step, only_new, std::move(done));
  }
  const absl::ReaderMutexLock lock(&closing_);
  if (!is_closed_) parts_.ask(at->peer(), search.id, step, search.deadline, std::move(done));
}

void WorkerPlacer::Close() {
  const absl::MutexLock lock(&closing_);
  is_closed_ = true;
}

void WorkerPlacer::OnStep(const GrainId& id, const PlacementStep& step, StepDone done) {
  if (!is_open_ || parts_.term(id) != step.epoch.home_term) return done({});
  parts_.local->TakeStep(id, step, /*only_new=*/false, std::move(done));
}

}  // namespace quern::cluster::internal
