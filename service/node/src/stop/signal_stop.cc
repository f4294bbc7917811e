#include "stop/signal_stop.h"

#include <pthread.h>
#include <signal.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <optional>
#include <ranges>
#include <utility>
#include <vector>

#include <absl/synchronization/mutex.h>

#include "quern/runtime/internal/stop_signals.h"
#include "quern/support/futex.h"
#include "stop/stop_limits.h"

namespace quern::internal {
namespace {

// The state of one process. It is never freed, because a signal handler may use it at any time.
class SignalWatch {
 public:
  using Stop = std::function<SignalStop::Outcome()>;

  // The child of a fork has neither the thread nor the nodes of its parent, so it gets a new one.
  static SignalWatch& OfProcess() {
    SignalWatch* watch = current_;
    if (watch != nullptr && watch->process_ == getpid()) return *watch;
    auto* const made = new SignalWatch;
    if (!current_.compare_exchange_strong(watch, made)) delete made;
    return *current_;
  }

  void Add(const Stop& stop) {
    const absl::MutexLock life(&life_mutex_);
    const absl::MutexLock lock(&mutex_);
    stops_.push_back(&stop);
    for (const int number : {SIGINT, SIGTERM}) {
      if ((Has(number, SIG_DFL) || Has(number, &OnSignal)) && StartThread())
        signal(number, &OnSignal);
    }
  }

  void Remove(const Stop& stop) {
    const absl::MutexLock life(&life_mutex_);
    {
      const absl::MutexLock lock(&mutex_);
      Serve();
      std::erase(stops_, &stop);
      if (!stops_.empty() || !thread_) return;
    }
    for (const int number : {SIGINT, SIGTERM}) {
      if (Has(number, &OnSignal)) signal(number, SIG_DFL);
    }
    if (const uint32_t late = word_.exchange(kUnwatched); late != 0) EndBy(static_cast<int>(late));
    support::FutexWakeAll(&word_);
    pthread_join(*std::exchange(thread_, std::nullopt), nullptr);
  }

 private:
  static constexpr uint32_t kUnwatched = UINT32_MAX;
  static constexpr Duration kHandlerLookEvery = std::chrono::milliseconds(10);

  static bool Has(int number, void (*handler)(int)) {
    struct sigaction now{};
    return sigaction(number, nullptr, &now) == 0 && now.sa_handler == handler;
  }

  // Async-signal-safe. Process 1 of a container survives the signal.
  [[noreturn]] static void EndBy(int number) {
    signal(number, SIG_DFL);
    sigset_t only;
    sigemptyset(&only);
    sigaddset(&only, number);
    pthread_sigmask(SIG_UNBLOCK, &only, nullptr);
    raise(number);
    _exit(128 + number);
  }

  // Async-signal-safe. A later handler may call its predecessor, which then must not end the process, nor
  // pass the signal on a second time.
  static void OnSignal(int number) {
    const int saved = errno;
    SignalWatch& watch = *current_;
    const bool is_installed = Has(number, &OnSignal) || Has(number, SIG_DFL);
    if (is_installed || !watch.has_passed_on_) {
      timespec now{};
      clock_gettime(CLOCK_MONOTONIC, &now);
      const bool is_further = watch.signals_.Record(
          Time(std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec)));
      uint32_t before = 0;
      watch.word_.compare_exchange_strong(before, static_cast<uint32_t>(number));
      const bool is_unwatched = before == kUnwatched || watch.process_ != getpid();
      if (is_installed && (is_further || is_unwatched)) EndBy(number);
      support::FutexWakeAll(&watch.word_);
    }
    errno = saved;
  }

  // Without a thread, the signals keep their default action.
  bool StartThread() ABSL_EXCLUSIVE_LOCKS_REQUIRED(life_mutex_) {
    if (thread_) return true;
    word_ = 0;
    pthread_t thread{};
    if (pthread_create(&thread, nullptr, &Run, this) != 0) {
      word_ = kUnwatched;
      return false;
    }
    pthread_setname_np(thread, "quern-signals");
    thread_ = thread;
    return true;
  }

  static void* Run(void* self) {
    auto& watch = *static_cast<SignalWatch*>(self);
    while (watch.word_ != kUnwatched) {
      support::FutexWait(watch.word_, 0, support::kSleepMax);
      const absl::MutexLock lock(&watch.mutex_);
      watch.Serve();
    }
    return nullptr;
  }

  // Acts on the signal that has arrived, if any.
  void Serve() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    uint32_t word = word_;
    if (word == 0 || word == kUnwatched) return;
    const auto number = static_cast<int>(word);
    const Time until = SystemClock().Now() + kSignalGrace;
    while (Has(number, &OnSignal) && SystemClock().Now() < until) {
      support::FutexWait(word_, word, kHandlerLookEvery);
    }
    const bool is_taken_over = !Has(number, &OnSignal);
    if (!is_taken_over) StopNodes(number);
    signals_.Reset();
    word_.compare_exchange_strong(word, 0);
    has_passed_on_ = is_taken_over;
    if (is_taken_over) kill(process_, number);
  }

  // Returns only if the program ends by itself.
  void StopNodes(int number) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    bool has_failed = false;
    for (const Stop* stop : std::views::reverse(stops_)) {
      const SignalStop::Outcome outcome = (*stop)();
      if (outcome.is_awaited) return;
      has_failed = has_failed || !outcome.stopped.ok();
    }
    std::fflush(stdout);
    if (has_failed) _exit(EXIT_FAILURE);
    EndBy(number);
  }

  static inline std::atomic<SignalWatch*> current_{nullptr};

  const pid_t process_ = getpid();
  std::atomic<uint32_t> word_{kUnwatched};  // with a thread: 0, or the signal that has arrived
  std::atomic<bool> has_passed_on_{false};
  StopSignals signals_;
  absl::Mutex life_mutex_;  // the thread never locks it
  std::optional<pthread_t> thread_ ABSL_GUARDED_BY(life_mutex_);
  absl::Mutex mutex_;
  std::vector<const Stop*> stops_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace

SignalStop::SignalStop(std::function<Outcome()> stop) : stop_(std::move(stop)) {
  SignalWatch::OfProcess().Add(stop_);
}

SignalStop::~SignalStop() { SignalWatch::OfProcess().Remove(stop_); }

}  // namespace quern::internal
