// ParallelSteps runs the due steps of one All(), on as many fibers as it can get places for. It widens whenever a
// step ends and at intervals, and gives a place back when other workflows wait for one. Owner only.

#ifndef QUERN_DURABLE_SRC_WORKFLOW_PARALLEL_STEPS_H_
#define QUERN_DURABLE_SRC_WORKFLOW_PARALLEL_STEPS_H_

#include <cstdint>
#include <functional>
#include <utility>

#include "workflow/replay.h"
#include "workflow/step_places.h"

namespace quern::workflow {

class ParallelSteps {
 public:
  ParallelSteps(Replay& replay, const Replay::Parallel& all, std::function<void(uint32_t)> attempt)
      : replay_(replay), all_(all), attempt_(std::move(attempt)), next_(all.first) {}

  // Ends the run of the workflow if it gets no place at all. Suspends.
  void Run();

 private:
  // Returns false if no further step is due.
  bool FindNext();
  // Runs steps on one place, and releases that.
  void RunSteps();
  void Wake();

  Replay& replay_;
  const Replay::Parallel& all_;
  const std::function<void(uint32_t)> attempt_;
  StepPlaces& places_ = replay_.system().Service<StepPlaces>();
  uint32_t next_;
  size_t width_ = 0;            // the places that it holds
  size_t starting_ = 0;         // those of fibers that have not begun
  std::function<void()> wake_;  // set while Run() waits
};

}  // namespace quern::workflow

#endif  // QUERN_DURABLE_SRC_WORKFLOW_PARALLEL_STEPS_H_
