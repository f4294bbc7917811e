// The part of a worker that waits for work: it spins for a short time, then steals from other
// workers, then sleeps. While some workers are busy, one of the sleeping ones monitors them
// (StalledWorkerMonitor).
//
// Spinning and sleeping rest on one rule. A thread that brings work first publishes it and then
// looks for a worker that spins or sleeps. A worker first announces that it no longer spins, or
// that it is about to sleep, and then looks for work a last time. All of these accesses are
// seq_cst, so at least one side sees the other (HandoffSlot, Parker).
//
// A spare worker is off duty while no handler blocks the others: it finishes what it has begun and
// takes nothing new.
//
// Owner only, except where stated.

#ifndef QUERN_RUNTIME_SRC_SCHEDULER_IDLE_LOOP_H_
#define QUERN_RUNTIME_SRC_SCHEDULER_IDLE_LOOP_H_

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <optional>
#include <utility>

#include "quern/runtime/clock.h"
#include "scheduler/spin_limit.h"

namespace quern::internal {

class Runnable;
class Worker;

// Exponential backoff for work stealing. A steal stops both the thief and the owner of the queue
// for some microseconds. If the stolen work does not last for kWorthIt, the next attempt is
// delayed: by kMin at first, then twice as long each time, up to kMax.
//
//   if (pause.MayStealAt(now) && Take()) pause.Began(now);
//   ...                                   // runs the stolen cells
//   pause.Ended(now);                     // has run out of work
//
// Owned by one worker.
class StealBackoff {
 public:
  // Stolen work that lasts this long justifies its cost.
  static constexpr Duration kWorthIt = std::chrono::microseconds(50);
  static constexpr Duration kMin = std::chrono::microseconds(50);
  static constexpr Duration kMax = std::chrono::milliseconds(1);

  bool MayStealAt(Time now) const { return now >= until_; }
  Time until() const { return until_; }

  void Began(Time now) { began_ = now; }
  // True while the worker runs stolen cells.
  bool began() const { return began_.has_value(); }
  // Notes how long the stolen work lasted. No effect if no steal is in progress.
  void Ended(Time now) {
    if (began_.has_value()) Note(now, now - *std::exchange(began_, std::nullopt));
  }
  // Notes an attempt that got nothing.
  void Failed(Time now) { Note(now, Duration::zero()); }

 private:
  void Note(Time now, Duration worked) {
    pause_ = worked >= kWorthIt ? Duration::zero() : std::clamp(pause_ * 2, kMin, kMax);
    until_ = TimeAfter(now, pause_);
  }

  std::optional<Time> began_;
  Duration pause_{0};
  Time until_{};
};

class IdleLoop {
 public:
  // After so many spins of fibers, Run() must come first. It fires timers and steals work.
  static constexpr int kFiberSpinsMax = 32;

  IdleLoop(Worker& worker, int spin_pauses_max) : worker_(worker), spin_limit_(spin_pauses_max) {}

  // Waits until there is something to run, or until `limit`, which the fiber library sets.
  void Run(const std::chrono::steady_clock::time_point& limit);
  // Spins for a cell on the calling runner. An answer from another worker often takes less than a
  // microsecond; a runner that spins for it saves a switch of fibers and a reading of the clock.
  // Returns null if none came.
  Runnable* SpinForCell();
  // Enclose the spin of a fiber that is about to wait (SpinningWaiter). The first returns how many pauses
  // it may last; after 0, the second is not called. The next spin of the idle loop is that much shorter.
  int BeginFiberSpin();
  void EndFiberSpin(int pauses, bool woken);

  // Returns true if a fiber can run now: a woken one, or an idle runner for a cell.
  bool HasReadyFiber() const;
  // Returns true if another thread has left something to do.
  bool HasOutsideWork() const;
  // Returns true if there is an idle runner for a cell taken from another worker.
  bool CanTake() const;
  // Moves cells of `victim` to this worker's queue: every cell, or a fair share. Returns false if
  // nothing was taken.
  bool StealFrom(Worker& victim, bool all);
  // Takes over all cells that wait behind the running handler of `victim`, including one that was
  // handed to it while it spun.
  void TakeOver(Worker& victim);

  // Thread-safe.
  bool on_duty() const { return on_duty_.load(std::memory_order_relaxed); }
  void SetOnDuty(bool on);
  // Returns true while the worker looks for work or sleeps. No handler runs then, even if the
  // thread waits for a core. The beat counter, which the watchdog reads, changes when that ends.
  bool idle() const { return idle_.load(std::memory_order_relaxed); }
  void SetIdle(bool idle) { idle_.store(idle, std::memory_order_relaxed); }
  // The number of cells stolen from other workers.
  uint64_t stolen() const { return stolen_.load(std::memory_order_relaxed); }

 private:
  void LookForWork(const std::chrono::steady_clock::time_point& limit);
  std::optional<Duration> TimeToSleep() const;
  bool FlushIo();
  void ReadIo();
  bool MaySpin() const;
  bool Spin();
  Worker* FindVictim() const;
  bool Steal();
  void Sleep(std::optional<Duration> timeout);
  void Park(std::optional<Duration> limit);

  Worker& worker_;
  std::atomic<bool> on_duty_{true};  // set by the watchdog
  std::atomic<bool> idle_{true};     // until its thread runs
  // The value of on_duty() that this worker has acted on. While the two differ, a wake-up that is
  // meant for a worker on duty may arrive here.
  bool serving_ = true;
  bool woken_ = false;         // by another thread; WorkerWaker::Awake() is still to be called
  bool spun_in_vain_ = false;  // the last spin found nothing
  bool on_sockets_ = false;    // the next sleep is a wait of the WorkerIo
  SpinLimit spin_limit_;
  std::optional<Time> spin_began_;  // start of the last spin, if it was long
  StealBackoff steal_backoff_;
  std::atomic<uint64_t> stolen_{0};
  int fiber_pauses_ = 0;  // that the last fiber has spun before it was suspended
  int fiber_spins_ = 0;   // that have begun since the idle loop last ran
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SCHEDULER_IDLE_LOOP_H_
