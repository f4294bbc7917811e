#include "asio/event_loop.h"

#include <pthread.h>
#include <sched.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>

#include <algorithm>

#include <absl/synchronization/notification.h>
#include <boost/asio/executor_work_guard.hpp>

namespace quern::remoting {
namespace {

using boost::system::error_code;

constexpr Duration kDelayMax = std::chrono::hours(24 * 365);
constexpr size_t kThreadNameBytes = 15;

// Asio's own timers stop while the machine is suspended. Leases must not, so CLOCK_BOOTTIME is
// used.
int NewTimer() { return ::timerfd_create(CLOCK_BOOTTIME, TFD_NONBLOCK | TFD_CLOEXEC); }

}  // namespace

EventLoop::EventLoop(const std::string& name, Duration spin)
    : spin_(spin),
      read_buffer_(limits::kTurnBytes),
      wake_up_(io_, ::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)),
      timer_(io_, NewTimer()),
      thread_([this] { Loop(); }) {
  ::pthread_setname_np(thread_.native_handle(), name.substr(0, kThreadNameBytes).c_str());
}

EventLoop::~EventLoop() {
  Stop();
  // A closure can run, and lead to this destructor, before the call that posted it has returned.
  while (wakers_.load() != 0) ::sched_yield();
}

void EventLoop::Stop() {
  {
    const ShortLock::Holder lock(lock_);
    stopped_.store(true);
  }
  io_.stop();
  if (thread_.joinable()) thread_.join();
  std::vector<Posted> posted;  // both are destroyed after the lock is released
  TimerQueue timers;
  const ShortLock::Holder lock(lock_);
  posted.swap(posted_);
  std::swap(timers, timers_);
}

void EventLoop::PostFor(std::shared_ptr<void> owner, Closure closure) {
  {
    const ShortLock::Holder lock(lock_);
    if (stopped_.load()) return;
    posted_.push_back({std::move(owner), std::move(closure)});
    has_posted_.store(true, std::memory_order_relaxed);
    if (!asleep_.load() || !asleep_.exchange(false) || OnIoThread()) return;
    wakers_.fetch_add(1);
  }
  // The woken thread often takes this core at once, and must not find the lock held. Asio's post()
  // wakes under its lock (scheduler::wake_one_thread_and_unlock, 1.81).
  ::eventfd_write(wake_up_.native_handle(), 1);
  wakers_.fetch_sub(1);
}

Executor::TimerId EventLoop::PostAfter(Duration delay, Closure closure) {
  const Time due = TimeAfter(SystemClock().Now(), std::clamp(delay, Duration::zero(), kDelayMax));
  const ShortLock::Holder lock(lock_);
  const TimerId id = ++last_timer_;
  if (stopped_.load()) return id;
  timers_.Add(id, due, std::move(closure));
  if (due < timer_set_for_) SetTimer(due);
  return id;
}

// Leaves the kernel's timer as it is, so timeouts that are cancelled in time cost no system call.
bool EventLoop::Cancel(TimerId id) {
  Closure closure;  // destroyed after the lock is released
  const ShortLock::Holder lock(lock_);
  closure = timers_.Take(id);
  return closure != nullptr;
}

bool EventLoop::Run(const std::function<void()>& closure) {
  if (OnIoThread()) {
    closure();
    return true;
  }
  absl::Notification done;
  bool ran = false;
  // Notifies this thread when the posted closure has run, or is destroyed without running.
  std::shared_ptr<void> at_end(nullptr, [&done](void*) { done.Notify(); });
  PostFor(std::move(at_end), [&closure, &ran] {
    closure();
    ran = true;
  });
  done.WaitForNotification();
  return ran;
}

void EventLoop::Loop() {
  thread_id_.store(std::this_thread::get_id());
  const auto work = boost::asio::make_work_guard(io_);
  AwaitWakeUp();
  AwaitTimer();
  while (!stopped_.load()) {
    ++turn_;
    RunPosted();
    if (has_posted_.load()) {
      io_.poll();
    } else {
      AwaitWork();
    }
  }
  thread_id_.store({});  // a later thread may get the same id
  ended_.store(true);
}

void EventLoop::RunPosted() {
  if (!has_posted_.load()) return;
  {
    const ShortLock::Holder lock(lock_);
    has_posted_.store(false, std::memory_order_relaxed);
    running_.swap(posted_);
  }
  for (Posted& next : running_) {
    const Posted posted = std::move(next);
    if (!stopped_.load()) posted.closure();
  }
  running_.clear();
}

void EventLoop::AwaitWork() {
  const Time begin = SystemClock().Now();
  const Duration limit = spin_.Next(begin);
  if (limit > Duration::zero() && io_.poll_one() > 0) return;  // it was no wait
  const auto has_work = [this] {
    return has_posted_.load() || io_.poll_one() > 0 || stopped_.load();
  };
  SpinPolicy::Wait wait = SpinUntil(has_work, begin, limit);
  if (wait.slept) Sleep();
  const Time end = wait.slept ? SystemClock().Now() : TimeAfter(begin, wait.spun);
  wait.total = end - begin;
  spin_.OnEnded(wait, end);
}

// Returns after one handler, at once if a descriptor is ready.
void EventLoop::Sleep() {
  {
    const ShortLock::Holder lock(lock_);
    if (!posted_.empty()) return;
    asleep_.store(true, std::memory_order_relaxed);
  }
  io_.run_one();
  NoteAwake();
}

void EventLoop::AwaitWakeUp() {
  eventfd_t count = 0;
  ::eventfd_read(wake_up_.native_handle(), &count);
  wake_up_.async_wait(Descriptor::wait_read, wake_up_memory_.Bind([this](const error_code& error) {
    if (!error) Post([this] { AwaitWakeUp(); });
  }));
}

void EventLoop::AwaitTimer() {
  timer_.async_wait(Descriptor::wait_read, timer_memory_.Bind([this](const error_code& error) {
    if (!error) Post([this] { RunTimers(); });
  }));
}

void EventLoop::RunTimers() {
  const Time now = SystemClock().Now();
  while (!stopped_.load()) {
    Closure closure;
    {
      const ShortLock::Holder lock(lock_);
      closure = timers_.TakeDue(now);
      if (closure == nullptr) SetTimer(timers_.first_due());
    }
    if (closure == nullptr) return AwaitTimer();
    closure();
  }
}

// Sets or disarms the kernel's timer. Both discard its past expirations (timerfd_create(2)).
void EventLoop::SetTimer(Time due) {
  timer_set_for_ = due;
  itimerspec setting{};
  if (due != Time::max()) {
    const auto whole = std::chrono::duration_cast<std::chrono::seconds>(due.time_since_epoch());
    setting.it_value.tv_sec = static_cast<time_t>(whole.count());
    setting.it_value.tv_nsec = static_cast<long>((due.time_since_epoch() - whole).count());
  }
  ::timerfd_settime(timer_.native_handle(), TFD_TIMER_ABSTIME, &setting, nullptr);
}

}  // namespace quern::remoting
