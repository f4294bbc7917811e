#include "quern/runtime/offload.h"

#include "base/describe_exception.h"
#include "cell/turn.h"
#include "scheduler/environment.h"
#include "scheduler/offload_pool.h"
#include "scheduler/scheduler.h"
#include "scheduler/worker.h"

namespace quern::internal {

// A function is dropped if the handler's deadline passes while it waits for a thread. Otherwise an
// overloaded pool would work only for askers that have given up. A function that is offloaded after
// the deadline does run: it may undo what the handler has begun.
Status RunOffloaded(const std::function<void()>& body) {
  Worker* worker = Worker::Current();
  if (worker == nullptr) return DescribeException(Caught(body), "an offloaded function");
  Environment& environment = worker->scheduler().environment();
  OffloadPool& pool = environment.schedulers().offload_pool();
  const Clock& clock = environment.clock();
  const Turn* turn = CurrentTurn();
  const Time deadline = turn == nullptr ? kNever : turn->deadline;
  if (deadline == kNever || deadline <= clock.Now()) return pool.Run(body);

  bool expired = false;
  Status ran = pool.Run([&] {
    expired = deadline <= clock.Now();
    if (!expired) body();
  });
  if (!expired) return ran;
  return absl::DeadlineExceededError(
      "offload: the deadline passed before a thread was free; the function has not run; see "
      "SystemOptions::offload_threads");
}

}  // namespace quern::internal
