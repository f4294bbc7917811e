// ParallelSteps runs the due steps of one All(), on as many fibers as it can get places for. It widens whenever a
// step ends and at intervals, and gives a place back when other workflows wait for one. While steps
// run, it also repeats those that have failed. A cancellation keeps it from beginning more. Owner only.

#ifndef QUERN_DURABLE_SRC_WORKFLOW_PARALLEL_STEPS_H_
#define QUERN_DURABLE_SRC_WORKFLOW_PARALLEL_STEPS_H_

#include <cstdint>
#include <functional>
#include <set>
#include <utility>

#include "workflow/replay.h"
#include "workflow/step_places.h"

namespace quern::workflow {

class ParallelSteps {
 public:
  ParallelSteps(Replay& replay, const Replay::Parallel& all, const StepPolicy& policy,
                std::function<void(uint32_t)> attempt)
      : replay_(replay),
        all_(all),
        policy_(policy),
        attempt_(std::move(attempt)),
        next_(all.first) {}

  // Ends the run of the workflow if it gets no place at all. Suspends.
  void Run();

 private:
  // Returns false if no further step is due.
  bool FindNext();
  bool FindUntried();
  bool IsCancelled() const { return policy_.cancellable && replay_.is_cancelled(); }
  void LookForRetries();
  // Runs steps on one place, and releases that.
  void RunSteps();
  void Wake();

  Replay& replay_;
  const Replay::Parallel& all_;
  const StepPolicy& policy_;
  const std::function<void(uint32_t)> attempt_;
  StepPlaces& places_ = replay_.system().Service<StepPlaces>();
  uint32_t next_;
  std::set<uint32_t> again_;  // before next_, and due
  std::set<uint32_t> running_;
  Time looked_ = replay_.system().clock().Now();
  size_t width_ = 0;            // the places that it holds
  size_t starting_ = 0;         // those of fibers that have not begun
  std::function<void()> wake_;  // set while Run() waits
};

}  // namespace quern::workflow

#endif  // QUERN_DURABLE_SRC_WORKFLOW_PARALLEL_STEPS_H_
