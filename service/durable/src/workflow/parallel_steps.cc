#include "workflow/parallel_steps.h"

#include <chrono>

#include "quern/runtime/fiber_group.h"
#include "quern/runtime/internal/await_call.h"

namespace quern::workflow {
namespace {

constexpr Duration kWidenEvery = std::chrono::seconds(1);

}  // namespace

bool ParallelSteps::FindNext() {
  if (IsCancelled()) again_.clear();
  if (IsCancelled() && all_.count > kWorkflowStepsAtOnceMax) return false;
  return FindUntried() || (!again_.empty() && replay_.runs_steps());
}

void ParallelSteps::LookForRetries() {
  const Time now = replay_.system().clock().Now();
  if (now - looked_ < kWidenEvery) return;
  looked_ = now;
  for (const uint32_t position : replay_.DueAgain(all_)) {
    if (position < next_ && !running_.contains(position)) again_.insert(position);
  }
}

bool ParallelSteps::FindUntried() {
  const uint32_t end = all_.first + all_.count;
  while (next_ < end && replay_.runs_steps() && !replay_.IsDue(next_, &all_)) ++next_;
  return next_ < end && replay_.runs_steps();
}

void ParallelSteps::Run() {
  FiberGroup group;
  while (FindNext() || (width_ != 0 && replay_.runs_steps())) {
    const size_t left = FindNext() ? all_.first + all_.count - next_ + again_.size() : 0;
    while (width_ < kWorkflowStepsAtOnceMax && starting_ < left &&
           places_.Take(replay_.id(), all_.name)) {
      ++width_;
      const size_t before = group.running();
      group.Go([this] {
        --starting_;
        RunSteps();
      });
      if (group.running() != before) {
        ++starting_;
      } else if (width_ == 1) {
        RunSteps();  // there is no stack for a fiber, so this one does the work
      } else {
        --width_;
        places_.Release(replay_.id(), all_.name);
        break;
      }
    }
    if (width_ == 0) {
      if (FindNext()) replay_.EndWith(End::kQueues, Value{all_.name});
      break;
    }
    const Time until = replay_.system().clock().Now() + kWidenEvery;
    const auto keep = [this](const std::function<void()>& wake) { wake_ = wake; };
    if (!internal::AwaitCallIn(replay_.system(), until, keep)) replay_.Interrupt();
    wake_ = nullptr;
    if (width_ != 0) LookForRetries();
  }
  group.Wait().IgnoreError();
  // The cancellation needs an open step to end.
  if (IsCancelled() && FindUntried()) replay_.Announce(next_, all_, policy_);
}

void ParallelSteps::RunSteps() {
  while (FindNext()) {
    const uint32_t position = again_.empty() ? next_++ : again_.extract(again_.begin()).value();
    running_.insert(position);
    attempt_(position);
    running_.erase(position);
    if (width_ < kWorkflowStepsAtOnceMax) Wake();
    if (width_ > 1 && places_.IsWanted(replay_.id(), all_.name)) break;
  }
  --width_;
  places_.Release(replay_.id(), all_.name);
  Wake();
}

void ParallelSteps::Wake() {
  if (wake_ != nullptr) std::exchange(wake_, nullptr)();
}

}  // namespace quern::workflow
