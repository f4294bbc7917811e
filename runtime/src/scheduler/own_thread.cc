#include "scheduler/own_thread.h"

#include <unistd.h>

#include <boost/fiber/algo/algorithm.hpp>
#include <boost/fiber/context.hpp>
#include <boost/fiber/operations.hpp>

#include <atomic>
#include <chrono>
#include <csetjmp>
#include <cstdint>
#include <cstdlib>
#include <thread>

#include "quern/runtime/check.h"
#include "quern/support/futex.h"
#include "scheduler/environment.h"
#include "scheduler/scheduler.h"
#include "scheduler/worker.h"

namespace quern::internal {
namespace {

// How long exit() lets other handlers return: kHoldLooksMax times kHoldEvery.
constexpr Duration kHoldEvery = std::chrono::milliseconds(5);
constexpr int kHoldLooksMax = 20;

// The thread of the process that called exit() first.
std::atomic<std::thread::id> ending_thread{};
std::atomic<uint32_t> held_workers{0};

// Jumps out of Boost.Fiber's ~scheduler(). That suspends the fiber that runs it, and so asks this
// algorithm for the next one.
class LeavesDestructor final : public boost::fibers::algo::algorithm {
 public:
  explicit LeavesDestructor(std::jmp_buf* out) : out_(out) {}

  void awakened(boost::fibers::context*) noexcept override {}
  boost::fibers::context* pick_next() noexcept override { std::longjmp(*out_, 1); }
  bool has_ready_fibers() const noexcept override { return false; }
  void suspend_until(const std::chrono::steady_clock::time_point&) noexcept override {}
  void notify() noexcept override {}

 private:
  std::jmp_buf* const out_;
};

}  // namespace

constinit thread_local OwnThread::Mark OwnThread::mark_ = {};

struct OwnThread::AtEnd {
  // If the thread is still marked, the code has not returned: this is exit().
  ~AtEnd() {
    if (mark_.environment != nullptr) OnExit(*mark_.environment, mark_.worker);
  }
};

OwnThread::OwnThread(Environment& environment, Worker* worker) : former_(mark_) {
  // Destroyed before Boost's, which was created first.
  [[maybe_unused]] static thread_local AtEnd at_end;
  mark_ = {&environment, worker};
}

OwnThread::~OwnThread() { mark_ = former_; }

bool OwnThread::Is(const Environment& environment) { return mark_.environment == &environment; }

bool OwnThread::EndsProcess() {
  return ending_thread.load(std::memory_order_acquire) == std::this_thread::get_id();
}

void OwnThread::WaitForTheEnd() {
  for (;;) pause();
}

void OwnThread::OnExit(Environment& environment, Worker* worker) {
  if (!environment.forked()) {
    environment.hooks().OnExit(worker == nullptr ? nullptr : worker->turn());
    std::thread::id none{};
    const bool first = ending_thread.compare_exchange_strong(none, std::this_thread::get_id());
    if (!first) WaitForTheEnd();  // the first exit status counts
    HoldWorkers(environment, worker);
  }
  if (worker != nullptr) SkipFiberDestructor(*worker);
}

// Stops the other workers between two turns, because static destructors destroy what handlers use.
// Handlers that run now have a moment to return.
void OwnThread::HoldWorkers(Environment& environment, const Worker* but) {
  uint32_t wanted = 0;
  for (Worker* worker : environment.schedulers().AllWorkers()) {
    if (worker == but) continue;
    ++wanted;
    worker->Post(NewInboxCall(&OwnThread::Hold));
  }
  for (int looks = 0; looks < kHoldLooksMax; ++looks) {
    const uint32_t held = held_workers.load(std::memory_order_acquire);
    if (held >= wanted) return;
    support::FutexWait(held_workers, held, kHoldEvery);
  }
}

void OwnThread::Hold(Worker& worker) {
  // Marked as idle, so that the watchdog does not report it.
  worker.idle_loop().SetIdle(true);
  held_workers.fetch_add(1, std::memory_order_release);
  support::FutexWake(&held_workers);
  WaitForTheEnd();
}

// The next thread-local to be destroyed is Boost.Fiber's (libs/fiber/src/context.cpp:
// ~context_initializer). It waits until every fiber has ended, also the one that called exit().
// The C library takes each destructor off its list before it calls it, and exit() alone goes
// through that list: so a nested exit() begins that destructor, and we leave it by a jump.
void OwnThread::SkipFiberDestructor(Worker& worker) {
  worker.idle_loop().SetIdle(true);
  Worker::SetCurrent(nullptr);
  // The library moves ready fibers from one algorithm to the next: there are none any more.
  while (worker.runners().TakeIdle(nullptr) != nullptr) {
  }
  while (worker.fibers().Take(nullptr) != nullptr) {
  }
  std::jmp_buf out;
  boost::fibers::use_scheduling_algorithm<LeavesDestructor>(&out);
  if (setjmp(out) == 0) std::exit(EXIT_FAILURE);
}

void OwnThread::OnForked() {
  if (mark_.worker == nullptr) return;
  Worker::SetCurrent(nullptr);
  // This item runs only if the handler returns.
  mark_.worker->Post(NewInboxCall([](Worker&) {
    CheckFailed(__FILE__, __LINE__,
                "a process that was forked in a handler has returned from that handler; end it "
                "there, with exec or _exit");
  }));
}

}  // namespace quern::internal
