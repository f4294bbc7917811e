#include "inspection/handler_stacks.h"

#include <cxxabi.h>
#include <execinfo.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include <absl/debugging/symbolize.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>
#include <absl/synchronization/mutex.h>

#include "cell/turn.h"
#include "scheduler/scheduler.h"
#include "scheduler/thread_stack.h"
#include "scheduler/waiter.h"
#include "scheduler/worker.h"
#include "system/system_core.h"
#include "threading/count_down.h"

namespace quern::internal {
namespace {

constexpr int kFramesMax = 48;
constexpr int kOwnFrames = 2;  // Visit() and its caller

struct RawStack {
  WaitingHandler handler;
  std::array<void*, kFramesMax> frames{};
  int depth = 0;
};

// Shared with the workers, which may answer after CollectStacks() has returned.
struct CollectedStacks {
  explicit CollectedStacks(size_t workers) : answered(workers), missing(workers) {}

  absl::Mutex mutex;
  std::vector<RawStack> stacks ABSL_GUARDED_BY(mutex);
  std::vector<bool> answered ABSL_GUARDED_BY(mutex);
  CountDown missing;
};

// Unwinds one stack, and deletes itself. `into` is shared by the unwinders of one worker, and reports
// that worker as done when the last one has ended.
class Unwinder final : public Waiter::Visitor {
 public:
  Unwinder(WaitingHandler handler, std::shared_ptr<CollectedStacks> into)
      : stack_{.handler = std::move(handler)}, into_(std::move(into)) {}

  void Visit() override {
    const std::unique_ptr<Unwinder> self(this);
    stack_.depth = backtrace(stack_.frames.data(), kFramesMax);
    const absl::MutexLock lock(&into_->mutex);
    into_->stacks.push_back(std::move(stack_));
  }

 private:
  RawStack stack_;
  const std::shared_ptr<CollectedStacks> into_;
};

const Turn& TurnOf(const Runner* runner) { return *static_cast<const Turn*>(runner->turn); }

Time WaitsSince(const Runner* runner) {
  const AnswerWait* const wait = TurnOf(runner).wait;
  return wait != nullptr ? wait->since : runner->waiter->since();
}

WaitingHandler Describe(const Runner* runner, Time now) {
  const Turn& turn = TurnOf(runner);
  WaitingHandler handler{.target = turn.cell->Path(),
                         .waited = std::max(now - WaitsSince(runner), Duration::zero())};
  if (turn.envelope != nullptr && turn.envelope->signature != nullptr) {
    handler.message = turn.envelope->signature->message_name;
  }
  if (turn.wait != nullptr) {
    handler.waits_for = turn.wait->target->Path();
    handler.asked = turn.wait->signature->message_name;
  }
  return handler;
}

void UnwindHere(Worker& worker, const std::string& target, size_t limit,
                const std::shared_ptr<CollectedStacks>& into) {
  std::vector<Runner*> chosen;
  for (Runner* runner = worker.runners().first(); runner != nullptr; runner = runner->next) {
    if (runner->turn == nullptr || runner->waiter == nullptr) continue;
    if (target.empty() || TurnOf(runner).cell->Path() == target) chosen.push_back(runner);
  }
  std::ranges::sort(chosen, {}, WaitsSince);
  chosen.resize(std::min(chosen.size(), limit));
  const std::shared_ptr<CollectedStacks> of_worker(into.get(),
                                                   [into](auto*) { into->missing.Done(); });
  const Time now = worker.scheduler().clock().Now();
  for (Runner* runner : chosen) {
    auto* const unwinder = new Unwinder(Describe(runner, now), of_worker);
    if (!runner->waiter->Visit(*unwinder)) delete unwinder;
  }
}

// Abseil leaves a name mangled if it has an ABI tag, as functions that return a std::string do.
std::string Demangled(const char* name) {
  const std::unique_ptr<char, decltype(&std::free)> plain(
      abi::__cxa_demangle(name, nullptr, nullptr, nullptr), &std::free);
  return std::string_view(name).starts_with("_Z") && plain != nullptr ? plain.get() : name;
}

HandlerStack Symbolize(RawStack raw) {
  HandlerStack stack{.handler = std::move(raw.handler)};
  // The last frame is the entry of the fiber, for which abseil may write a warning to standard error.
  for (int i = kOwnFrames; i < raw.depth - 1; ++i) {
    std::array<char, 512> name{};
    const char* const call =
        static_cast<const char*>(raw.frames[i]) - 1;  // before the return address
    const bool known = absl::Symbolize(call, name.data(), name.size());
    stack.frames.push_back(
        absl::StrCat(absl::Hex(raw.frames[i]), " ", known ? Demangled(name.data()) : "?"));
  }
  return stack;
}

std::optional<HandlerStack> RunningStack(Worker& worker, std::string_view target) {
  const auto index = static_cast<size_t>(worker.index());
  if (index >= worker.scheduler().worker_count()) return std::nullopt;
  const ThreadStack stack = CaptureStack(worker, worker.scheduler().ThreadOf(index));
  if (!stack.cell || (!target.empty() && stack.cell->Path() != target)) return std::nullopt;
  return HandlerStack{
      .handler = {.target = stack.cell->Path(), .message = std::string(stack.message)},
      .running = true,
      .frames = absl::StrSplit(stack.text, '\n')};
}

}  // namespace

std::vector<HandlerStack> CollectStacks(const SystemCore& core, std::string_view target,
                                        size_t limit, Duration patience) {
  std::array<void*, 1> warm_up{};
  backtrace(warm_up.data(), 1);  // the first call loads a library, which should not delay a worker
  const std::vector<Worker*> workers = core.schedulers().AllWorkers();
  const auto collected = std::make_shared<CollectedStacks>(workers.size());
  for (size_t i = 0; i < workers.size(); ++i) {
    workers[i]->Post(NewInboxCall([=, target = std::string(target)](Worker& here) {
      UnwindHere(here, target, limit, collected);
      const absl::MutexLock lock(&collected->mutex);
      collected->answered[i] = true;
    }));
  }
  const bool complete = collected->missing.Await(patience);
  absl::ReleasableMutexLock lock(&collected->mutex);
  std::vector<RawStack> suspended = std::exchange(collected->stacks, {});
  const std::vector<bool> answered = collected->answered;
  lock.Release();

  std::vector<HandlerStack> stacks;
  for (size_t i = 0; i < workers.size() && stacks.size() < limit; ++i) {
    if (complete || answered[i]) continue;
    if (auto running = RunningStack(*workers[i], target)) stacks.push_back(*std::move(running));
  }
  std::ranges::sort(suspended, std::greater(),
                    [](const RawStack& raw) { return raw.handler.waited; });
  for (RawStack& raw : suspended) {
    if (stacks.size() < limit) stacks.push_back(Symbolize(std::move(raw)));
  }
  return stacks;
}

}  // namespace quern::internal
