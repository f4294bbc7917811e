// The pipes of one actor: functions that run on fibers of their own and whose results become
// messages. A fiber stays on the worker that started it, while the actor may run on any. So the
// table has a lock, and the actor cancels a pipe through an item in the inbox of its worker. The
// worker waits for the fibers before it ends.

#ifndef QUERN_RUNTIME_SRC_ACTOR_PIPES_H_
#define QUERN_RUNTIME_SRC_ACTOR_PIPES_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <unordered_map>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "cell/mailbox_cell.h"
#include "cell/turn.h"
#include "quern/runtime/pipe.h"
#include "scheduler/timer_wheel.h"

namespace quern::internal {

class Pipe;

class Pipes {
 public:
  // Adds a pipe. Returns false if there are kPipesPerActorMax. Thread-safe.
  bool Add(std::shared_ptr<Pipe> pipe);
  void Remove(const std::shared_ptr<Pipe>& pipe);

  // Cancels the waits of all pipes. Their results are dropped. Thread-safe; never suspends.
  void CancelAll();

 private:
  absl::Mutex mutex_;
  // Each has its number, because a simulation repeats only if they are cancelled in a fixed order.
  std::unordered_map<std::shared_ptr<Pipe>, uint64_t> pipes_ ABSL_GUARDED_BY(mutex_);
  uint64_t added_ ABSL_GUARDED_BY(mutex_) = 0;
};

// One pipe. Everything but Cancel() belongs to the worker that created it.
class Pipe : public std::enable_shared_from_this<Pipe>, private TimerNode {
 public:
  Pipe(std::shared_ptr<Pipes> owner, const Turn& starter, CellPtr<Cell> to,
       std::unique_ptr<PipeWork> work, Time deadline, std::shared_ptr<CircuitBreaker> breaker);

  // Starts the fiber. Returns false if there is no memory for its stack.
  bool Start();
  // Thread-safe.
  void Cancel();

 private:
  void Run();
  Status RunWork();
  Status AskBreakerAndRun();
  void Deliver(const Status& status);
  // Reports that the result will never reach `target`.
  void NoteLost(DeadLetterReason reason, const Cell& target, std::string_view why);
  void DeliverPastBound(Envelope* envelope);
  static void OnTimer(TimerNode* node);

  const std::shared_ptr<Pipes> owner_;
  const CellPtr<MailboxCell> cell_;
  const CellPtr<Cell> to_;
  const std::shared_ptr<CircuitBreaker> breaker_;  // may be null
  std::unique_ptr<PipeWork> work_;
  Turn turn_;
  bool done_ = false;
  bool timed_out_ = false;
  std::atomic<bool> cancelled_{false};
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_ACTOR_PIPES_H_
