#include "quern/runtime/internal/runtime_waits.h"

#include <memory>
#include <new>
#include <utility>

#include "cell/mailbox_cell.h"
#include "cell/turn.h"
#include "grain/keyed_call.h"
#include "scheduler/call_keys.h"
#include "scheduler/environment.h"
#include "scheduler/output_gate.h"
#include "scheduler/scheduler.h"
#include "scheduler/spinning_waiter.h"
#include "scheduler/step_driver.h"
#include "scheduler/waiter.h"
#include "scheduler/worker.h"

namespace quern::internal {
namespace {

using End = RuntimeWaits::End;

static_assert(sizeof(SpinningWaiter) <= sizeof(WaiterMemory) &&
              alignof(SpinningWaiter) <= alignof(WaiterMemory));
static_assert(static_cast<End>(Waiter::Outcome::kWoken) == End::kWoken &&
              static_cast<End>(Waiter::Outcome::kTimedOut) == End::kTimedOut &&
              static_cast<End>(Waiter::Outcome::kCancelled) == End::kCancelled);

SpinningWaiter& WaiterIn(WaiterMemory& memory) {
  return *std::launder(reinterpret_cast<SpinningWaiter*>(memory.bytes));
}

Scheduler& SchedulerOfCaller() {
  const Worker* const worker = Worker::Current();
  return worker != nullptr ? worker->scheduler() : StepDriver::OfThread()->scheduler();
}

void RunAfterSaves(std::function<void()> effect) {
  OutputGate* const gate = ClosedGateOf(CurrentScheduledTurn());
  if (gate == nullptr) return effect();
  gate->Pass([effect = std::move(effect)](const Status& saved) {
    if (saved.ok()) effect();
  });
}

std::unique_ptr<HandlerLocal>* LocalOfHandler() {
  Turn* const turn = CurrentTurn();
  if (turn == nullptr) return nullptr;
  if (turn->inner_chain == nullptr) {
    turn->inner_chain = CallChain::Local(turn->cell, AskersOf(*turn), /*open=*/false);
  }
  return &turn->handler_local;
}

constexpr RuntimeWaits Table(bool on_fiber) {
  return {.on_fiber = on_fiber,
          // Worker::ReadClock() would be a preemption point, and the caller may hold a lock.
          .now = [] { return SchedulerOfCaller().clock().Now(); },
          .construct =
              [](WaiterMemory& memory) {
                new (memory.bytes) SpinningWaiter(&SchedulerOfCaller().environment());
              },
          .wait =
              [](WaiterMemory& memory, Time deadline, bool cancellable, size_t slack) {
                return static_cast<End>(WaiterIn(memory).Wait(deadline, cancellable, slack));
              },
          .wake = [](WaiterMemory& memory) { WaiterIn(memory).Wake(); },
          .destroy = [](WaiterMemory& memory) { std::destroy_at(&WaiterIn(memory)); },
          .begin_effect =
              [] {
                const ScheduledTurn* const turn = CurrentScheduledTurn();
                if (turn != nullptr) turn->effects.NoteAction();
                return AwaitOtherWork();
              },
          .await_saves = &AwaitOutputGate,
          .awaits_reply = &KeyedCall::HasHeldSave,
          .after_saves = &RunAfterSaves,
          .handler_local = &LocalOfHandler};
}

constexpr RuntimeWaits kOnFiber = Table(/*on_fiber=*/true);
constexpr RuntimeWaits kOnSteppingThread = Table(/*on_fiber=*/false);

}  // namespace

void NoteEffectIfOk(const Status& result) {
  HandlerEffects* const effects = EffectsOfCaller();
  if (effects != nullptr && (result.ok() || absl::IsUnavailable(result)))
    effects->NoteResult(result);
}

const RuntimeWaits* WaitsOfCaller() {
  if (Worker::Current() != nullptr) return &kOnFiber;
  return StepDriver::OfThread() != nullptr ? &kOnSteppingThread : nullptr;
}

}  // namespace quern::internal
