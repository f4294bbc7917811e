// The Bridge joins the threads of a program to the executor of a Gossip: callers post work through
// it and wait for results, and the executor passes it the handlers to run.
//
// Thread-safe. It is shared with the handles that may outlive the Gossip; after Close() it uses
// neither the executor nor the logger.

#ifndef QUERN_GOSSIP_SRC_MESSAGING_BRIDGE_H_
#define QUERN_GOSSIP_SRC_MESSAGING_BRIDGE_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/functional/function_ref.h>
#include <absl/synchronization/mutex.h>

#include "messaging/handler_queue.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/executor.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/status.h"
#include "quern/support/scoped_executor.h"

namespace quern::gossip {

// The same as remoting::Streams::Wait.
using ArmWake = std::function<void(std::function<void()> wake)>;
using WaitFunction = std::function<bool(Duration timeout, const ArmWake& arm)>;

// An event count: a condition variable that works with any WaitFunction.
class Wakeups {
 public:
  void NotifyAll();

 private:
  friend class Bridge;

  absl::Mutex mutex_;
  uint64_t epoch_ ABSL_GUARDED_BY(mutex_) = 0;
  std::map<const void*, std::function<void()>> waiters_ ABSL_GUARDED_BY(mutex_);
};

class Bridge {
 public:
  enum class WaitKind : uint8_t {
    kLong,   // for peers or the program: a handler gives up its turn
    kBrief,  // for the executor: a handler keeps its turn
    kFinal,  // for a shutdown: the same, and the stop of an actor does not cancel it
  };

  // `simulated_wait` replaces all waits, and makes handlers run on the executor. It may be null.
  Bridge(Executor& executor, const Clock& clock, Logger& logger, WaitFunction simulated_wait);

  const Clock& clock() const { return clock_; }
  HandlerQueue& handlers() { return handlers_; }

  // After Close(), these destroy the closure without running it.
  void Post(Executor::Closure closure) { executor_.PostUnguarded(std::move(closure)); }
  void PostAfter(Duration delay, Executor::Closure closure) {
    executor_.PostAfter(delay, std::move(closure));
  }

  // Waits until `ready()`, which is tried at once and after each notification.
  //   DEADLINE_EXCEEDED  The deadline has passed. The message is `what` and " in time".
  //   CANCELLED          The calling actor was asked to stop.
  Status Await(Wakeups& wakeups, Time deadline, absl::FunctionRef<bool()> ready,
               std::string_view what = {}, WaitKind kind = WaitKind::kLong);

  // Runs `start` on the executor, and waits for the result that it passes to its argument. If that is
  // destroyed without a call, the result is stopped().
  template <typename Result>
  Result Call(WaitKind kind, std::function<void(std::function<void(Result)>)> start);

  Time DeadlineAfter(Duration timeout) const { return TimeAfter(clock_.Now(), timeout); }

  // Counts a problem, and logs the first of its kind. `kind` is a literal.
  void Report(std::string_view kind, std::string_view advice, std::string_view detail = {});
  std::map<std::string, uint64_t> problems() const;

  // Calls a function of the program. An exception is reported, and returned as UNKNOWN.
  Status Guard(absl::FunctionRef<void()> function);

  // Keeps `why` as the result of stopped(), unless there is one already.
  void SetStopped(const Status& why);
  // Returns OK while the member runs, and then UNAVAILABLE with the reason.
  Status stopped() const;

  // Drops the handlers that have not begun, and waits for the others, unless the caller is one.
  void FinishHandlers();
  void Close();

 private:
  bool WaitOnce(Duration timeout, const ArmWake& arm, WaitKind kind);

  const Clock& clock_;
  const WaitFunction simulated_wait_;
  support::ScopedExecutor executor_;
  mutable absl::Mutex mutex_;
  Logger* logger_ ABSL_GUARDED_BY(mutex_);
  Status stopped_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, uint64_t> problems_ ABSL_GUARDED_BY(mutex_);
  Wakeups handlers_finished_;
  HandlerQueue handlers_;
};

template <typename Result>
Result Bridge::Call(WaitKind kind, std::function<void(std::function<void(Result)>)> start) {
  struct Slot {
    void Fill(std::optional<Result> value) {
      {
        const absl::MutexLock lock(&mutex);
        if (std::exchange(filled, true)) return;
        result = std::move(value);
      }
      wakeups.NotifyAll();
    }
    absl::Mutex mutex;
    bool filled = false;
    std::optional<Result> result;
    Wakeups wakeups;
  };
  const auto slot = std::make_shared<Slot>();
  {
    // The deleter runs when the executor's side has dropped its last copy.
    const std::shared_ptr<Slot> filler(slot.get(), [slot](Slot*) { slot->Fill(std::nullopt); });
    Post([filler, start = std::move(start)] {
      start([filler](Result result) { filler->Fill(std::move(result)); });
    });
  }
  const auto filled = [&] {
    const absl::MutexLock lock(&slot->mutex);
    return slot->filled;
  };
  if (Status waited = Await(slot->wakeups, kNever, filled, {}, kind); !waited.ok()) return waited;
  if (slot->result.has_value()) return *std::move(slot->result);
  const Status why = stopped();
  return why.ok() ? absl::UnavailableError("the I/O thread has stopped") : why;
}

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_MESSAGING_BRIDGE_H_
