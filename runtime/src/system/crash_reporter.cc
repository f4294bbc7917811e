#include "quern/runtime/crash_reporter.h"

#include <signal.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <charconv>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <iterator>
#include <string_view>

#include <absl/base/const_init.h>
#include <absl/synchronization/mutex.h>

#include "actor/actor_cell.h"
#include "base/last_words.h"
#include "grain/activation.h"
#include "memory/fiber_stack.h"
#include "scheduler/scheduler.h"
#include "scheduler/worker.h"
#include "system/culprit.h"
#include "system/signals.h"
#include "threading/signal_stack.h"

namespace quern {
namespace {

using internal::Activation;
using internal::ActorCell;
using internal::Runner;
using internal::ScheduledTurn;
using internal::Worker;

struct Fatal {
  int number;
  std::string_view name;
};
constexpr Fatal kFatal[] = {
    {SIGSEGV, "SIGSEGV"}, {SIGBUS, "SIGBUS"},   {SIGILL, "SIGILL"},
    {SIGFPE, "SIGFPE"},   {SIGABRT, "SIGABRT"},
};

// The handlers that were installed before ours. Each entry is written before our handler is
// installed.
struct sigaction former[std::size(kFatal)];
std::atomic<bool> on_every_thread{false};  // InstallCrashReporter() has been called
constinit thread_local const ScheduledTurn* exiting_turn = nullptr;

// A text buffer for signal handlers. Async-signal-safe: it neither allocates nor locks.
class Text {
 public:
  Text& operator<<(std::string_view what) {
    const size_t room = sizeof(bytes_) - used_;
    const size_t taken = what.size() < room ? what.size() : room;
    std::memcpy(bytes_ + used_, what.data(), taken);
    used_ += taken;
    return *this;
  }
  Text& operator<<(uint64_t number) {
    char digits[20];
    return *this << std::string_view(digits, std::to_chars(digits, std::end(digits), number).ptr);
  }
  void Write() const { internal::WriteLastWords({bytes_, used_}); }

 private:
  char bytes_[1024];
  size_t used_ = 0;
};

// Returns true if `address` lies in the guard below the runner's stack, or close to it.
bool Overflowed(Worker& worker, const void* address) {
  const Runner* runner = worker.runners().running();
  if (runner == nullptr || address == nullptr) return false;
  constexpr uintptr_t kNear = 4 * 4096;
  const uintptr_t size = worker.scheduler().stack_bytes();
  const auto top = reinterpret_cast<uintptr_t>(runner->stack_top);
  const auto at = reinterpret_cast<uintptr_t>(address);
  return at < top && top - at + kNear > size &&
         top - at < size + internal::GuardBytes(size) + kNear;
}

void AppendTurn(Text& text, const ScheduledTurn& turn) {
  if (const auto* actor = dynamic_cast<const ActorCell*>(turn.runnable)) {
    text << " in actor \"" << actor->name().text() << "\" (" << actor->ClassName() << ")";
  } else if (const auto* grain = dynamic_cast<const Activation*>(turn.runnable)) {
    text << " in grain \"" << grain->grain_id().kind << "/" << grain->grain_id().key << "\"";
  }
  if (turn.envelope != nullptr && turn.envelope->signature != nullptr) {
    text << ", handling " << turn.envelope->signature->message_name;
  }
}

void AppendWorker(Text& text, Worker& worker, int number, const siginfo_t& info) {
  text << " on worker " << static_cast<uint64_t>(worker.index());
  const ScheduledTurn* turn = worker.turn();
  if (turn != nullptr && !turn->over) AppendTurn(text, *turn);
  if (number != SIGSEGV || !Overflowed(worker, info.si_addr)) return;
  text << "\nquern: stack overflow: the handler's stack has "
       << uint64_t{worker.scheduler().stack_bytes() / 1024}
       << " KiB; bound the recursion, put large objects on the heap, or set "
          "SystemOptions::handler_stack_bytes";
}

void Report(int number, std::string_view name, const siginfo_t& info) {
  Text text;
  text << "quern: " << name;
  if (Worker* worker = Worker::Current(); worker != nullptr) {
    AppendWorker(text, *worker, number, info);
  } else if (const ScheduledTurn* offloader = internal::OffloadPool::Offloader()) {
    text << " in Offload()";
    AppendTurn(text, *offloader);
  } else if (on_every_thread.load(std::memory_order_relaxed)) {
    text << " on a thread that is not a worker";
  } else {
    return;
  }
  text << "\n";
  text.Write();
}

// Lets the node store which grain is ending the process, if this thread runs one.
void NoteCrash(std::string_view cause) {
  Worker* const worker = Worker::Current();
  const ScheduledTurn* turn =
      worker != nullptr ? worker->turn() : internal::OffloadPool::Offloader();
  if (turn == nullptr) turn = exiting_turn;
  if (turn == nullptr || turn->over) return;
  const auto [id, services] = internal::CulpritOf(*turn);
  const internal::Quarantine* const quarantine = id == nullptr ? nullptr : services->quarantine();
  if (quarantine == nullptr) return;
  const internal::Envelope* const envelope = turn->handler->envelope;
  const bool has_name = envelope != nullptr && envelope->signature != nullptr;
  quarantine->keeper()->NoteCrash(*id, has_name ? envelope->signature->message_name : "", cause);
}

// Reports, then passes the signal on to the previous handler. An instruction that faults is
// executed again and faults again; a signal that was sent (si_code <= 0) is sent once more, with
// all its information.
void OnFatal(int number, siginfo_t* info, void*) {
  for (size_t i = 0; i < std::size(kFatal); ++i) {
    if (kFatal[i].number != number) continue;
    Report(number, kFatal[i].name, *info);
    // A signal from another process says nothing about the grain that happens to run.
    if (info->si_code > 0 || info->si_pid == getpid()) NoteCrash(kFatal[i].name);
    sigaction(number, &former[i], nullptr);
  }
  if (info->si_code <= 0) {
    syscall(SYS_rt_tgsigqueueinfo, getpid(), syscall(SYS_gettid), number, info);
  }
}

absl::Mutex install_mutex(absl::kConstInit);

// With `all`, also takes signals that have a handler already, which gets them afterwards.
void Install(bool all) {
  struct sigaction action{};
  action.sa_sigaction = &OnFatal;
  action.sa_flags = SA_SIGINFO | SA_ONSTACK;
  absl::MutexLock lock(&install_mutex);
  for (size_t i = 0; i < std::size(kFatal); ++i) {
    struct sigaction present{};
    sigaction(kFatal[i].number, nullptr, &present);
    const bool has_info = (present.sa_flags & SA_SIGINFO) != 0;
    if (has_info && present.sa_sigaction == &OnFatal) continue;
    if (!all && (has_info || present.sa_handler != SIG_DFL)) continue;
    former[i] = present;
    sigaction(kFatal[i].number, &action, nullptr);
  }
}

}  // namespace

namespace internal {

void ReportCrashesOfHandlers() { Install(/*all=*/false); }

void SetExitingTurn(const ScheduledTurn* turn) { exiting_turn = turn; }

// Only on_exit(3) of glibc passes the status.
void NoteExitsOfHandlers() {
#ifdef __GLIBC__
  const auto note = [](int status, void*) {
    if (status != 0) NoteCrash("exit()");
  };
  [[maybe_unused]] static const int registered = on_exit(note, nullptr);
#endif
}

}  // namespace internal

void InstallCrashReporter() {
  if (on_every_thread.exchange(true)) return;
  thread_local const internal::SignalStack signal_stack;
  Install(/*all=*/true);
}

}  // namespace quern
