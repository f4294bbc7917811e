// A signal handler catches the signals. Blocking them and waiting for them would not work, because
// the kernel delivers a signal to any thread of the program that does not block it.

#include "system/signals.h"

#include <errno.h>
#include <signal.h>
#include <time.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <optional>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/internal/stop_signals.h"
#include "quern/runtime/system.h"
#include "quern/support/futex.h"
#include "system/graceful_stop.h"
#include "system/system_core.h"

namespace quern::internal {
namespace {

constexpr int kSignals[] = {SIGINT, SIGTERM};

// The word of the system that waits for signals, or null. Global, because signal handlers get no
// argument from us.
std::atomic<std::atomic<uint32_t>*> waiting_word{nullptr};
// Signal handlers that run now, on any thread.
//
// A handler counts itself before it loads waiting_word; RunUntilSignal() clears waiting_word before
// it loads the count. All four are seq_cst, so either the handler finds no system, or
// RunUntilSignal() waits until it has finished with the system's word.
std::atomic<uint32_t> handlers_running{0};
// A signal that arrived before a system waited for one, and whether a second one ends the process.
std::atomic<uint32_t> early_signal{0};
std::atomic<bool> early_ends{false};
constinit StopSignals stop_signals;

// Reads the kernel's clock directly, which is async-signal-safe (signal-safety(7)).
Time MonotonicNow() {
  timespec now{};
  clock_gettime(CLOCK_MONOTONIC, &now);
  return Time(std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec));
}

// Async-signal-safe. A second request ends the process, so that a stop that hangs can be
// interrupted.
void OnSignal(int number) {
  const int saved = errno;
  handlers_running.fetch_add(1, std::memory_order_seq_cst);
  std::atomic<uint32_t>* word = waiting_word.load(std::memory_order_seq_cst);
  const bool early = word == nullptr;
  if (early) word = &early_signal;
  const bool is_further = stop_signals.Record(MonotonicNow());
  const uint32_t old = word->fetch_or(static_cast<uint32_t>(number), std::memory_order_acq_rel);
  const bool second = is_further && (old & SystemCore::kSignalMask) != 0;
  if (second && (!early || early_ends.load(std::memory_order_relaxed))) _exit(128 + number);
  support::FutexWakeAll(word);
  handlers_running.fetch_sub(1, std::memory_order_seq_cst);
  errno = saved;
}

// Ends the use of a system's word by signal handlers. The caller may destroy the system afterwards.
void ForgetWord() {
  waiting_word.store(nullptr, std::memory_order_seq_cst);
  // A handler takes a moment, unless its thread has lost its core: then sleep and look again.
  while (const uint32_t running = handlers_running.load(std::memory_order_seq_cst)) {
    support::FutexWait(handlers_running, running, std::chrono::milliseconds(1));
  }
}

// The actions that our handler has last replaced, for the child of a fork.
struct sigaction programs_actions[std::size(kSignals)];

bool IsCaught(int number) {
  struct sigaction now{};
  sigaction(number, nullptr, &now);
  return now.sa_handler == &OnSignal;
}

// Installs our signal handlers during its lifetime. The destructor restores the former ones, except
// where the program has replaced ours.
class Handlers {
 public:
  Handlers() {
    struct sigaction action{};
    action.sa_handler = &OnSignal;
    action.sa_flags = SA_RESTART;
    for (size_t i = 0; i < std::size(kSignals); ++i) {
      sigaction(kSignals[i], &action, &former_[i]);
      if (former_[i].sa_handler != &OnSignal) programs_actions[i] = former_[i];
    }
  }
  ~Handlers() {
    for (size_t i = 0; i < std::size(kSignals); ++i) {
      if (IsCaught(kSignals[i])) sigaction(kSignals[i], &former_[i], nullptr);
    }
  }
  Handlers(const Handlers&) = delete;
  Handlers& operator=(const Handlers&) = delete;

 private:
  struct sigaction former_[std::size(kSignals)];
};
absl::Mutex early_mutex(absl::kConstInit);
Handlers* early_handlers ABSL_GUARDED_BY(early_mutex) = nullptr;

// Installs handlers that stay until the first RunUntilSignal() has returned. Under a lock, because
// of two threads that both install them, the second would remember our own handlers as the former
// ones, and the first could restore the default actions: a signal would then end the process.
void CatchEarly() {
  absl::MutexLock lock(&early_mutex);
  if (early_handlers == nullptr) early_handlers = new Handlers;
}

void EndCatchingEarly() {
  absl::MutexLock lock(&early_mutex);
  delete early_handlers;
  early_handlers = nullptr;
}

// Unblocks the signals in the calling thread during its lifetime.
class Unblocked {
 public:
  Unblocked() {
    sigset_t wanted;
    sigemptyset(&wanted);
    for (const int number : kSignals) sigaddset(&wanted, number);
    pthread_sigmask(SIG_UNBLOCK, &wanted, &former_);
  }
  ~Unblocked() { pthread_sigmask(SIG_SETMASK, &former_, nullptr); }
  Unblocked(const Unblocked&) = delete;
  Unblocked& operator=(const Unblocked&) = delete;

 private:
  sigset_t former_;
};

bool HasDefaultActions() {
  for (const int number : kSignals) {
    struct sigaction now{};
    if (sigaction(number, nullptr, &now) != 0 || now.sa_handler != SIG_DFL) return false;
  }
  return true;
}

}  // namespace

// The kernel discards signals for which process 1 of a namespace has no handler
// (pid_namespaces(7)). Without this, a SIGTERM that arrives while the program is starting would be
// lost.
void CatchSignalsOfInit() {
  constexpr pid_t kInit = 1;
  if (getpid() == kInit && HasDefaultActions()) CatchEarly();
}

void CatchSignals() {
  early_ends.store(true, std::memory_order_relaxed);
  CatchEarly();
}

// A child inherits the handlers (signal(7)), but not the thread that waits for them.
void ForgetSignalsOfParent() ABSL_NO_THREAD_SAFETY_ANALYSIS {
  for (size_t i = 0; i < std::size(kSignals); ++i) {
    if (IsCaught(kSignals[i])) sigaction(kSignals[i], &programs_actions[i], nullptr);
  }
  waiting_word = nullptr;
  handlers_running = 0;
  early_signal = 0;
  delete std::exchange(early_handlers, nullptr);
  stop_signals.Reset();
}

Status RunUntilSignal(System& system) {
  SystemCore& core = *system.core();
  if (core.CallerOfStop() != SystemCore::StopCaller::kOutside) {
    return core.CannotWait("RunUntilSignal()");
  }
  std::atomic<uint32_t>& word = core.signal_word();
  std::atomic<uint32_t>* none = nullptr;
  if (!waiting_word.compare_exchange_strong(none, &word, std::memory_order_acq_rel)) {
    return absl::FailedPreconditionError(
        "RunUntilSignal(): another system of this process waits for signals already");
  }
  Status status;
  {
    const Handlers handlers;
    const Unblocked unblocked;
    word.fetch_or(early_signal.exchange(0, std::memory_order_acq_rel), std::memory_order_acq_rel);
    while (word.load(std::memory_order_acquire) == 0) {
      // The kernel restarts a wait without a timeout after a signal. ThreadSanitizer, which runs
      // the handler only after the wait, would then never run it.
      support::FutexWait(word, 0, support::kSleepMax);
    }
    status = StopGracefully(system);
  }
  ForgetWord();
  EndCatchingEarly();
  stop_signals.Reset();
  return status;
}

}  // namespace quern::internal
