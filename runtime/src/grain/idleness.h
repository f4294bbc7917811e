// The time since an activation last handled a message or had open work (OpenWork), and the timer
// that reports when this time exceeds GrainOptions::idle_timeout.
//
// Noting a message costs one store, because no timer moves. When the timer fires, it compares the
// time of the last activity with the timeout, and either rearms itself or signals the activation.
// The activation's turn then asks IsIdle(), since a message may have run meanwhile.
//
//   idleness.Watch(worker, activation, kIdleSignal);    // it begins, or its timeout has changed
//   idleness.NoteMessage(worker.now());
//   if (idleness.IsIdle(worker.now())) ...              // after kIdleSignal
//   idleness.StopWatching();                            // it ends
//
// The accessors and AskToEnd() are thread-safe. Everything else may be called only on the
// activation's turns, which may run on any worker.

#ifndef QUERN_RUNTIME_SRC_GRAIN_IDLENESS_H_
#define QUERN_RUNTIME_SRC_GRAIN_IDLENESS_H_

#include <atomic>
#include <cstdint>

#include "cell/open_work.h"
#include "quern/runtime/clock.h"

namespace quern::internal {

class IdleTimer;
class Runnable;
class Worker;

class Idleness {
 public:
  // kNeverIdle: the activation is never idle.
  explicit Idleness(Duration timeout) : timeout_(timeout) {}

  // Applies from the next call of Watch().
  void SetTimeout(Duration timeout) { timeout_.store(timeout, std::memory_order_relaxed); }
  Duration timeout() const { return timeout_.load(std::memory_order_relaxed); }

  // Counts the time from now on. Sends `signal` to `cell` each time it seems to be idle. Replaces
  // the previous watch.
  void Watch(Worker& worker, Runnable& cell, uint32_t signal);
  void StopWatching();

  void NoteMessage(Time now) {
    ran_message_ = true;
    SetLastActive(now);
  }
  // Returns true if a message has run since the last EndTurn(), which must then follow with a fresh
  // reading of the clock. That one reading per turn accounts for long handlers, since NoteMessage()
  // gets the worker's cached time.
  bool ran_message() const { return ran_message_; }
  void EndTurn(Time now) {
    ran_message_ = false;
    has_had_message_ = true;
    SetLastActive(now);
    open_work_.NoteActivity();
  }

  // Returns true if there was no activity during the timeout. Before the first message, that is at least `first_wait`.
  bool IsIdle(Time now, Duration first_wait = Duration::zero());

  // Returns the time at which the last handler ended.
  Time last_active() const { return Time(Duration(last_active_.load(std::memory_order_relaxed))); }
  // Notes that a Shedder wants the activation to end, unless it has been active after `last_active`.
  void AskToEnd(Time last_active) { asked_at_.store(last_active, std::memory_order_relaxed); }
  bool is_asked_to_end() const {
    return asked_at_.load(std::memory_order_relaxed) == last_active();
  }
  OpenWork& open_work() { return open_work_; }

 private:
  void SetLastActive(Time now) {
    last_active_.store(now.time_since_epoch().count(), std::memory_order_relaxed);
  }

  std::atomic<int64_t> last_active_{0};
  std::atomic<Time> asked_at_{kNever};
  std::atomic<Duration> timeout_;
  IdleTimer* timer_ = nullptr;
  OpenWork open_work_;
  bool ran_message_ = false;  // true if a handler ran in this turn
  bool has_had_message_ = false;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_IDLENESS_H_
