#include "scheduler/idle_loop.h"

#include <algorithm>
#include <utility>

#include "quern/runtime/internal/wake_batch.h"
#include "quern/runtime/limits.h"
#include "quern/support/futex.h"
#include "scheduler/admission.h"
#include "scheduler/scheduler.h"
#include "scheduler/worker.h"

namespace quern::internal {

void IdleLoop::SetOnDuty(bool on) {
  on_duty_.store(on, std::memory_order_seq_cst);
  worker_.Notify();
}

bool IdleLoop::HasReadyFiber() const {
  return !worker_.fibers().empty() || (worker_.runners().has_idle() && !worker_.queue().empty());
}

bool IdleLoop::HasOutsideWork() const {
  // A worker that has cells, but no runner left to run them, has no use for more.
  return worker_.HasMail() || on_duty_.load(std::memory_order_seq_cst) != serving_ ||
         (worker_.queue().empty() && !worker_.scheduler().injected().empty() && serving_) ||
         worker_.fibers().dispatch_due();
}

void IdleLoop::Run(const std::chrono::steady_clock::time_point& limit) {
  WakeBatch::FlushThread();
  SetIdle(true);
  LookForWork(limit);
  fiber_pauses_ = 0;
  fiber_spins_ = 0;
  worker_.scheduler().monitor().ForwardRequest();
  SetIdle(false);
}

void IdleLoop::LookForWork(const std::chrono::steady_clock::time_point& limit) {
  constexpr Duration kShortSleep = std::chrono::microseconds(50);  // a spin would have been better
  Scheduler& scheduler = worker_.scheduler();
  // A long spin that found nothing counts as time without work.
  const bool has_spun = std::exchange(spun_in_vain_, false);
  const Time now = worker_.ReadClock();
  const Time began = has_spun ? spin_began_.value_or(now) : now;
  steal_backoff_.Ended(now);
  bool slept = false;
  // Spin only once: after a wake-up that brought no work, it would only use up a core.
  for (bool may_spin = !has_spun;; may_spin = false) {
    worker_.turn_loop().Poll();
    if (std::exchange(woken_, false)) scheduler.waker().Awake();
    if (HasReadyFiber() || worker_.fibers().dispatch_due()) {
      if (slept && worker_.now() - began < kShortSleep) spin_limit_.Restore();
      return;
    }
    if (worker_.runners().TrimStacks(worker_.counts().turns(), worker_.now())) return;
    std::optional<Duration> timeout = TimeToSleep();
    // Only users' own Boost.Fiber primitives set a limit: the runtime sleeps on its timer wheel.
    if (limit != std::chrono::steady_clock::time_point::max()) {
      const Duration left = limit - std::chrono::steady_clock::now();
      if (left <= Duration::zero()) return;
      timeout = std::min(timeout.value_or(left), left);
    }
    worker_.PublishCounts();
    if (const bool on = on_duty(); on != serving_) {
      serving_ = on;
      scheduler.idle_workers().SetServing(on);
    }
    if (serving_) {
      on_sockets_ = FlushIo();
      scheduler.idle_workers().Enter();
      const bool found = may_spin && !on_sockets_ && MaySpin() && Spin();
      const bool stolen = !found && Steal();
      if (!found && !stolen) {
        Sleep(timeout);
        slept = true;
      }
      scheduler.idle_workers().Leave();
      if (std::exchange(on_sockets_, false)) ReadIo();
      if (stolen) return;
    } else {
      // The wake-up may have been meant for a worker on duty: pass it on.
      scheduler.waker().WakeOne();
      Park(timeout);
    }
    worker_.ReadClock();
  }
}

// Returns true if the worker expects bytes from other nodes.
bool IdleLoop::FlushIo() {
  WorkerIo* const io = worker_.io();
  return io != nullptr && io->Flush(worker_.scheduler().idle_workers().any());
}

// The watchdog treats a slow codec like a slow handler.
void IdleLoop::ReadIo() {
  worker_.counts().Beat();
  SetIdle(false);
  worker_.io()->Read();
  SetIdle(true);
  worker_.AfterRead();
}

// Returns how long the worker may sleep before it has something to do by itself.
std::optional<Duration> IdleLoop::TimeToSleep() const {
  std::optional<Duration> timeout;
  const Time now = worker_.now();
  if (!worker_.scheduler().manual_clock()) {
    Time due = std::min(worker_.timers().NextDue(), worker_.runners().trim_due());
    const bool may_steal_later = !steal_backoff_.MayStealAt(now) && FindVictim() != nullptr;
    if (may_steal_later) due = std::min(due, steal_backoff_.until());
    if (due != kNever) timeout = std::min(support::kSleepMax, due - now);
  }
  const Admission& admission = worker_.admission();
  if (worker_.runners().crowded() && admission.holds()) {
    timeout = std::min(timeout.value_or(support::kSleepMax), admission.look_again_after());
  }
  return timeout;
}

Runnable* IdleLoop::SpinForCell() {
  WakeBatch::FlushThread();
  if (FlushIo()) return nullptr;
  // After stolen work the idle loop must run: it notes how long that work lasted.
  if (!MaySpin() || !serving_ || !on_duty() || steal_backoff_.began()) return nullptr;
  SetIdle(true);
  worker_.scheduler().idle_workers().Enter();
  const bool found = Spin();
  worker_.scheduler().idle_workers().Leave();
  SetIdle(false);
  worker_.counts().Beat();
  spun_in_vain_ = !found;
  if (!found) return nullptr;
  Runnable* cell = worker_.queue().Pop();
  return cell != nullptr || !worker_.turn_loop().Poll() ? cell : worker_.queue().Pop();
}

int IdleLoop::BeginFiberSpin() {
  constexpr int kPausesMax = 128;  // meanwhile, other threads take this worker for a busy one
  if (spin_limit_.pauses() == 0 || fiber_spins_ >= kFiberSpinsMax || !serving_) return 0;
  if (worker_.scheduler().step_driver() != nullptr || worker_.runners().crowded()) return 0;
  worker_.tells().End();  // the fiber may wait for the answer to one of them
  if (!worker_.queue().empty() || !worker_.fibers().empty() || HasOutsideWork()) return 0;
  WakeBatch::FlushThread();
  if (FlushIo() || !MaySpin()) return 0;
  ++fiber_spins_;
  return std::min(kPausesMax, spin_limit_.pauses());
}

void IdleLoop::EndFiberSpin(int pauses, bool woken) {
  fiber_pauses_ = woken ? 0 : pauses;
  if (!woken) return;
  spin_limit_.Found(spin_limit_.pauses());
  worker_.counts().Beat();  // for the watchdog, this was a wait
}

// One spinning worker is enough for all. After a message to another node, a short spin would end
// before the answer, and only keep the core from the I/O thread that has to send it.
bool IdleLoop::MaySpin() const {
  constexpr int kShortSpin = 256;  // pauses, about 10 us
  const WakeBatch* const batch = WakeBatch::OfThread(WakeBatch::Lasts::kUntilIdle);
  const int useless = batch != nullptr && batch->has_sent() ? kShortSpin : 0;
  return spin_limit_.pauses() > useless && worker_.scheduler().waker().Spinner() == nullptr;
}

bool IdleLoop::Spin() {
  constexpr int kLong = 64;  // a few microseconds: now() is old, and the dispatcher is due
  WorkerWaker& waker = worker_.scheduler().waker();
  const bool in_runner = worker_.runners().running() != nullptr;  // else: in the dispatcher
  const bool has_runner = in_runner || worker_.runners().has_idle();
  if (has_runner) {
    // In this order: a thread that finds the slot open leaves its work to this worker.
    waker.SetSpinner(&worker_);
    worker_.handoff().Open();
  }
  spin_began_.reset();
  const int pauses = spin_limit_.pauses();
  const int left = pauses - std::exchange(fiber_pauses_, 0);
  int spins = 0;
  bool found = false;
  for (; spins < left && !found; ++spins) {
    if (spins == kLong) spin_began_ = worker_.ReadClock();
    support::CpuPause();
    found = HasOutsideWork();
  }
  Runnable* handed = has_runner ? worker_.handoff().Close() : nullptr;
  if (handed != nullptr) {
    handed->PrefetchTurn();
    worker_.queue().PushBack(handed);
  }
  found |= handed != nullptr;
  if (found && spins > kLong) {
    worker_.ReadClock();
    if (in_runner) worker_.fibers().RequestDispatch();
  }
  if (handed != nullptr) {
    waker.WakeForWaiting();
  } else if (found) {
    worker_.scheduler().monitor().ForwardRequest();
  }
  found ? spin_limit_.Found(pauses) : spin_limit_.Missed(pauses);
  // Now closed, look once more: a thread that saw this worker open has woken no other one.
  return found || HasOutsideWork();
}

bool IdleLoop::CanTake() const { return worker_.runners().has_idle() && on_duty(); }

// Returns a worker that has more cells than it runs now, or null.
Worker* IdleLoop::FindVictim() const {
  constexpr size_t kStealMin = 2;  // cells; with fewer, the owner gets to them first
  if (!CanTake() || worker_.runners().crowded()) return nullptr;
  const auto& workers = worker_.scheduler().workers();
  const size_t count = workers.size();
  for (size_t i = 1; i < count; ++i) {
    Worker& victim = *workers[(static_cast<size_t>(worker_.index()) + i) % count];
    if (victim.queue().size() >= kStealMin) return &victim;
  }
  return nullptr;
}

bool IdleLoop::Steal() {
  const Time now = worker_.now();
  Worker* victim = steal_backoff_.MayStealAt(now) ? FindVictim() : nullptr;
  if (victim == nullptr) return false;
  const bool stolen = StealFrom(*victim, /*all=*/false);
  stolen ? steal_backoff_.Began(now) : steal_backoff_.Failed(now);
  return stolen;
}

bool IdleLoop::StealFrom(Worker& victim, bool all) {
  RunQueue::Stolen stolen;
  stolen.unstarted.Prepare();
  if (!victim.queue().Steal(&stolen, all, kStealCellsMax)) return false;
  const size_t count = stolen.size();
  worker_.queue().Add(&stolen);
  stolen_.fetch_add(count, std::memory_order_relaxed);
  if (count > 1) worker_.scheduler().monitor().RequestIfIdle();
  return true;
}

void IdleLoop::TakeOver(Worker& victim) {
  if (!CanTake()) return;
  if (Runnable* cell = victim.handoff().TakeBack(); cell != nullptr) {
    worker_.queue().PushBack(cell);
  }
  if (victim.queue().size() != 0) StealFrom(victim, /*all=*/true);
}

// While others are busy, the first worker to get here monitors them.
void IdleLoop::Sleep(std::optional<Duration> timeout) {
  constexpr Duration kMonitorEvery = StalledWorkerMonitor::kEvery;
  constexpr Duration kMonitorGapMax = std::chrono::milliseconds(100);
  if (WakeBatch* batch = WakeBatch::OfThread(WakeBatch::Lasts::kUntilIdle))
    batch->set_has_sent(false);
  StalledWorkerMonitor& monitor = worker_.scheduler().monitor();
  if (monitor.BeginSleep()) {
    Park(std::min(timeout.value_or(kMonitorEvery), kMonitorEvery));
    monitor.EndSleep(worker_);
    return;
  }
  // The monitoring worker may find work and stop monitoring: wake up now and then to replace it.
  const bool all_idle = worker_.scheduler().idle_workers().all();
  Park(all_idle ? timeout : std::min(timeout.value_or(kMonitorGapMax), kMonitorGapMax));
}

void IdleLoop::Park(std::optional<Duration> limit) {
  Scheduler& scheduler = worker_.scheduler();
  Parker& parker = worker_.parker();
  scheduler.quiet().NoteParking();
  parker.Announce(on_sockets_ ? worker_.io() : nullptr);
  const bool to_monitor = serving_ && scheduler.monitor().requested();
  if (!HasOutsideWork() && !to_monitor) {
    scheduler.quiet().NoteParked();
    parker.Sleep(limit);
  }
  woken_ = parker.Withdraw();
}

}  // namespace quern::internal
