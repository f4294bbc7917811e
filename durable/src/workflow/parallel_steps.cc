#include "workflow/parallel_steps.h"

#include <chrono>

#include "quern/runtime/fiber_group.h"
#include "quern/runtime/internal/await_call.h"

namespace quern::workflow {
namespace {

constexpr Duration kWidenEvery = std::chrono::seconds(1);

}  // namespace

bool ParallelSteps::FindNext() {
  const uint32_t end = all_.first + all_.count;
  while (next_ < end && replay_.runs_steps() && !replay_.IsDue(next_, &all_)) ++next_;
  return next_ < end && replay_.runs_steps();
}

void ParallelSteps::Run() {
  FiberGroup group;
  while (FindNext()) {
    const size_t left = all_.first + all_.count - next_;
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
  }
  group.Wait().IgnoreError();
}

void ParallelSteps::RunSteps() {
  while (FindNext()) {
    attempt_(next_++);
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
