#include "scheduler/thread_stack.h"

#include <errno.h>
#include <execinfo.h>
#include <linux/futex.h>
#include <signal.h>
#include <sys/syscall.h>
#include <time.h>
#include <ucontext.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <thread>

#include <absl/base/const_init.h>
#include <absl/debugging/symbolize.h>
#include <absl/strings/str_cat.h>
#include <absl/synchronization/mutex.h>

#include "quern/support/futex.h"
#include "scheduler/runnable.h"
#include "scheduler/scheduler.h"
#include "scheduler/worker.h"

namespace quern::internal {
namespace {

constexpr int kSignal = SIGURG;
constexpr int kFramesMax = 48;
constexpr int kOwnFrames = 2;  // the handler and the kernel's trampoline
constexpr auto kPatience = std::chrono::milliseconds(200);
// Code without unwind tables, such as a stub of the linker, gives one frame. The thread soon leaves it.
constexpr int kSamplesMax = 8;

// The request under way; one at a time, under request_mutex. A global, because the signal handler
// must reach it at any time. The release store to `worker` publishes the request to the signal
// handler, the one to `answered` publishes the answer.
struct Request {
  std::atomic<Worker*> worker{nullptr};  // set to null by the signal handler that answers
  std::atomic<uint32_t> answered{0};
  const void* lock = nullptr;  // null: asks for the stack; else for the holder of this lock
  // The answer.
  Cell* cell = nullptr;
  std::string_view message;
  void* frames[kFramesMax];
  int depth = 0;
  const void* sleeps_on = nullptr;
};
Request request;
absl::Mutex request_mutex(absl::kConstInit);

void AnswerTurn(const ScheduledTurn* turn) {
  request.cell = turn == nullptr || turn->over ? nullptr : turn->runnable;
  if (request.cell != nullptr) request.cell->AddRef();
  const bool handles = turn != nullptr && turn->envelope != nullptr;
  request.message = handles ? turn->envelope->signature->message_name : std::string_view();
}

// Returns the futex word that the interrupted thread waits for, or null. The kernel prepares an
// interrupted system call to be restarted, so its number and arguments are in the registers again
// (arch/x86/kernel/signal.c, handle_signal).
const void* FutexOf(const ucontext_t& context) {
#if defined(__x86_64__)
  const auto& registers = context.uc_mcontext.gregs;
  const bool waits =
      registers[REG_RAX] == SYS_futex && (registers[REG_RSI] & FUTEX_CMD_MASK) == FUTEX_WAIT;
  return waits ? reinterpret_cast<const void*>(registers[REG_RDI]) : nullptr;
#else
  (void)context;
  return nullptr;
#endif
}

// Returns whether the frames of a suspended handler contain `word`. Searches from where its
// registers were saved, a little below its Waiter, up to its first frame.
__attribute__((noinline, no_sanitize("address", "thread"))) bool FramesHold(const Runner& runner,
                                                                            size_t stack_bytes,
                                                                            const void* word) {
  constexpr uintptr_t kBelowWaiter = 1024;
  const auto top = reinterpret_cast<uintptr_t>(runner.stack_top);
  const auto waiter = reinterpret_cast<uintptr_t>(runner.waiter);
  if (waiter >= top || top - waiter + kBelowWaiter > stack_bytes / 2) return false;
  const auto* at = reinterpret_cast<const void* const*>((waiter - kBelowWaiter) & ~uintptr_t{7});
  const auto* const end = static_cast<const void* const*>(runner.stack_top);
  while (at < end && *at != word) ++at;
  return at < end;
}

// Answers with the suspended handler that holds the lock, if there is exactly one candidate.
void AnswerHolder(Worker& worker) {
  const ScheduledTurn* found = nullptr;
  request.cell = nullptr;
  // Outside of a turn the list may be changing.
  if (worker.turn() == nullptr && !worker.idle_loop().idle()) return;
  const RunnerPool& runners = worker.runners();
  for (const Runner* runner = runners.first(); runner != nullptr; runner = runner->next) {
    const bool runs = runner == runners.running();
    if (runner->waiter == nullptr || runner->turn == nullptr || runs) continue;
    if (!FramesHold(*runner, worker.scheduler().stack_bytes(), request.lock)) continue;
    if (found != nullptr) return;
    found = runner->turn;
  }
  AnswerTurn(found);
}

// The signal handler; runs on the thread in question. Async-signal-safe, because backtrace() has
// been called before.
void OnSignal(int, siginfo_t*, void* context) {
  const int saved = errno;
  Worker* worker = Worker::Current();
  Worker* expected = worker;
  if (worker != nullptr &&
      request.worker.compare_exchange_strong(expected, nullptr, std::memory_order_acq_rel)) {
    if (request.lock != nullptr) {
      AnswerHolder(*worker);
    } else {
      AnswerTurn(worker->turn());
      request.sleeps_on = FutexOf(*static_cast<const ucontext_t*>(context));
      request.depth = backtrace(request.frames, kFramesMax);
    }
    request.answered.store(1, std::memory_order_release);
    support::FutexWake(&request.answered);
  }
  errno = saved;
}

std::string Symbolized(void* const* frames, int depth) {
  std::string text;
  for (int i = kOwnFrames; i < depth; ++i) {
    char name[512];
    // A return address points behind the call.
    const char* pc = static_cast<const char*>(frames[i]) - 1;
    absl::StrAppend(&text, i == kOwnFrames ? "" : "\n", absl::Hex(frames[i]), " ",
                    absl::Symbolize(pc, name, sizeof(name)) ? name : "?");
  }
  return text;
}

bool InstallHandler() {
  struct sigaction former{};
  sigaction(kSignal, nullptr, &former);
  if ((former.sa_flags & SA_SIGINFO) != 0) return former.sa_sigaction == &OnSignal;
  if (former.sa_handler != SIG_DFL && former.sa_handler != SIG_IGN) return false;
  void* warm_up[1];
  backtrace(warm_up, 1);  // the first call loads a library, which a signal handler must not do
  struct sigaction action{};
  action.sa_sigaction = &OnSignal;
  action.sa_flags = SA_RESTART | SA_SIGINFO;
  return sigaction(kSignal, &action, nullptr) == 0;
}

// Sends the request. Returns false if the thread did not answer. Call it under request_mutex.
bool Send(Worker& worker, pthread_t thread, const void* lock) {
  if (!InstallHandler()) return false;
  request.lock = lock;
  request.answered.store(0, std::memory_order_relaxed);
  request.worker.store(&worker, std::memory_order_release);
  pthread_kill(thread, kSignal);
  for (int i = 0; i < 4 && request.answered.load(std::memory_order_acquire) == 0; ++i) {
    support::FutexWait(request.answered, 0, kPatience / 4);
  }
  Worker* expected = &worker;
  if (request.worker.compare_exchange_strong(expected, nullptr)) return false;
  // The signal handler has taken the request, so it will answer.
  while (request.answered.load(std::memory_order_acquire) == 0) {
    support::FutexWait(request.answered, 0, kPatience);
  }
  return true;
}

// Returns the kernel's id of a thread, which is part of the id of its CPU clock
// (include/linux/posix-timers.h, CPUCLOCK_PID).
int IdOf(pthread_t thread) {
  clockid_t clock = 0;
  return pthread_getcpuclockid(thread, &clock) == 0 ? ~(clock >> 3) : 0;
}

}  // namespace

bool ThreadStack::WaitsForLock() const {
  constexpr std::array<std::string_view, 4> kLocks = {"pthread_mutex_", "pthread_rwlock_",
                                                      "lll_lock_wait", "Mutex::Lock"};
  return std::ranges::any_of(
      kLocks, [this](std::string_view name) { return text.find(name) != std::string::npos; });
}

bool ThreadStack::WaitsForFuture() const {
  // libstdc++, then libc++.
  return text.find("__atomic_futex_unsigned") != std::string::npos ||
         text.find("__assoc_sub_state") != std::string::npos;
}

ThreadStack CaptureStack(Worker& worker, pthread_t thread) {
  ThreadStack stack;
  absl::MutexLock lock(&request_mutex);
  for (int sample = 0; sample < kSamplesMax && Send(worker, thread, nullptr); ++sample) {
    stack.cell = CellPtr<Cell>::Adopt(request.cell);
    stack.message = request.message;
    stack.text = Symbolized(request.frames, request.depth);
    stack.sleeps_on = request.sleeps_on;
    if (request.depth > kOwnFrames + 1) break;
    std::this_thread::yield();
  }
  return stack;
}

LockHolder FindLockHolder(const ThreadStack& blocked, const std::vector<Worker*>& workers,
                          std::vector<std::thread>& threads) {
  LockHolder holder;
#if defined(__GLIBC__)
  if (blocked.sleeps_on == nullptr || blocked.text.find("pthread_mutex_") == std::string::npos) {
    return holder;
  }
  // The mutex is alive as long as the blocked thread waits for it.
  const int owner = static_cast<const pthread_mutex_t*>(blocked.sleeps_on)->__data.__owner;
  absl::MutexLock lock(&request_mutex);
  for (size_t i = 0; i < workers.size(); ++i) {
    if (IdOf(threads[i].native_handle()) != owner) continue;
    if (!Send(*workers[i], threads[i].native_handle(), blocked.sleeps_on)) break;
    holder.cell = CellPtr<Cell>::Adopt(request.cell);
    holder.message = request.message;
  }
#endif
  return holder;
}

}  // namespace quern::internal
