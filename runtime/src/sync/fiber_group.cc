#include "quern/runtime/fiber_group.h"

#include <chrono>
#include <list>
#include <utility>

#include "base/describe_exception.h"
#include "cell/mailbox_cell.h"
#include "cell/turn.h"
#include "messaging/call_chain.h"
#include "quern/runtime/check.h"
#include "quern/runtime/context.h"
#include "scheduler/waiter.h"
#include "scheduler/worker.h"

namespace quern {
namespace {

constexpr Duration kStopCheckEvery = std::chrono::milliseconds(10);

}  // namespace

// The state shared by the group and its fibers. It needs no lock: the fibers and their owner run on
// one worker, one at a time. On the heap, so that its address never changes.
struct FiberGroup::Shared {
  internal::Turn* owner = nullptr;
  std::list<internal::Turn> turns;  // one per fiber, until the fiber has returned
  internal::Waiter* waiting = nullptr;
  Status failure;
  bool is_abandoned = false;  // fibers that have not begun skip their function

  void Run(std::list<internal::Turn>::iterator turn, const std::function<void()>& fn) {
    turn->cell->AwaitOtherHandlers(*turn);
    const Status thrown =
        is_abandoned ? Status() : internal::DescribeException(internal::Caught(fn), "a fiber");
    failure.Update(thrown);
    turn->NoteFailure(thrown);
    turn->handler_local = nullptr;
    if (turn->effects.met_unavailable()) owner->effects.NoteUnavailable();
    if (turn->inner_chain != nullptr) internal::CallChain::Release(turn->inner_chain);
    turn->worker->tells().End();
    turn->worker->SetTurn(nullptr);
    turns.erase(turn);
    if (turns.empty() && waiting != nullptr) std::exchange(waiting, nullptr)->Wake();
  }

  // Returns false if the actor was asked to stop before the last fiber has returned.
  bool WaitUnlessStopping(internal::Waiter& waiter) const {
    using Outcome = internal::Waiter::Outcome;
    while (waiter.Wait(kNever, /*cancellable=*/true) != Outcome::kWoken) {
      if (owner->cancelled || (owner->cancellable && owner->cell->StopRequested())) return false;
      // The worker has no fiber left, so it refuses a cancellable wait. But a group must wait for
      // its fibers: wait without cancellation, and look for a stop now and then.
      const Time next_look = TimeAfter(owner->worker->ReadClock(), kStopCheckEvery);
      if (waiter.Wait(next_look) == Outcome::kWoken) break;
    }
    return true;
  }

  // Cancels what the fibers wait for, and waits until they have returned.
  void CancelAndWait(internal::Waiter& waiter) {
    for (internal::Turn& turn : turns) internal::Waiter::CancelTurn(turn);
    waiter.Wait();
  }
};

FiberGroup::FiberGroup() : shared_(std::make_unique<Shared>()) {
  shared_->owner = internal::CurrentTurn();
  QUERN_CHECK(shared_->owner != nullptr);
}

// This may suspend during unwinding, as an exception to rule 1 of FIBERS.md: the fibers use the
// stack of the handler, and nothing here throws.
FiberGroup::~FiberGroup() {
  if (shared_->turns.empty()) return;
  QUERN_CHECK(internal::CurrentTurn() == shared_->owner);
  shared_->is_abandoned = true;
  internal::Waiter waiter;
  shared_->waiting = &waiter;
  shared_->CancelAndWait(waiter);
}

void FiberGroup::Go(std::function<void()> fn) {
  internal::Turn& owner = *shared_->owner;
  const auto turn = shared_->turns.emplace(shared_->turns.end(), *owner.cell, *owner.worker);
  turn->envelope = owner.envelope;
  turn->deadline = owner.deadline;
  turn->cancelled = owner.cancelled;
  turn->in_group = owner.has_group = true;
  turn->handler = owner.handler;
  turn->piped = owner.piped;
  turn->headers = owner.headers;
  turn->output = owner.output;
  turn->keys = owner.keys;
  // No fiber knows what the others have done.
  turn->effects.NoteAction();
  owner.effects.NoteAction();
  const bool started = owner.worker->runners().StartSideFiber(
      &*turn, [shared = shared_.get(), turn, fn = std::move(fn)] { shared->Run(turn, fn); });
  if (started) return;
  shared_->turns.erase(turn);
  if (shared_->failure.ok()) {
    shared_->failure = absl::ResourceExhaustedError(
        "FiberGroup: there is no stack for another fiber, because too many fibers wait or memory "
        "is short; at least one of the functions has not run");
  }
}

Status FiberGroup::Wait() {
  QUERN_CHECK(internal::CurrentTurn() == shared_->owner);
  if (!shared_->turns.empty()) {
    internal::Waiter waiter;
    shared_->waiting = &waiter;
    if (!shared_->WaitUnlessStopping(waiter)) shared_->CancelAndWait(waiter);
  }
  return std::exchange(shared_->failure, absl::OkStatus());
}

size_t FiberGroup::running() const { return shared_->turns.size(); }

Status SleepFor(AnyDuration duration) {
  internal::Turn* turn = internal::CurrentTurn();
  if (turn == nullptr)
    return absl::FailedPreconditionError("SleepFor() can be called only in a handler");
  return Context(turn).Sleep(duration);
}

}  // namespace quern
