// The part of Waiter that an ask inlines. After a switch of fibers, the processor's stack of return
// addresses is that of the other fiber, so each function that is left costs a wrong prediction.

#ifndef QUERN_RUNTIME_SRC_SCHEDULER_WAITER_INLINE_H_
#define QUERN_RUNTIME_SRC_SCHEDULER_WAITER_INLINE_H_

#include <boost/fiber/context.hpp>

#include "base/always_inline.h"
#include "scheduler/admission.h"
#include "scheduler/runnable.h"
#include "scheduler/waiter.h"
#include "scheduler/worker.h"

namespace quern::internal {

QUERN_ALWAYS_INLINE Waiter::Outcome Waiter::WaitOnFiber(Time deadline, bool cancellable) {
  if (woken_) return Outcome::kWoken;
  worker_->tells().End();
  if (worker_->runners().crowded()) [[unlikely]] {
    if (!worker_->admission().BeginWait(worker_->turn()) && cancellable) return Outcome::kCancelled;
  }
  ScheduledTurn* turn = cancellable ? worker_->turn() : nullptr;
  if (turn != nullptr && !turn->cancellable) turn = nullptr;
  if (turn != nullptr && !turn->runnable->BeginPark(*turn, this)) [[unlikely]] {
    NoteRefused(*turn);
    return Outcome::kCancelled;
  }
  if (deadline != kNever) {
    worker_->timers().Arm(this, deadline, &Waiter::OnTimer);
  }
  Runner* runner = worker_->runners().running();
  parked_ = runner != nullptr ? runner->context : boost::fibers::context::active();
  if (runner != nullptr) runner->waiter = this;
  since_ = worker_->now();
  if (runner == nullptr || runner->sample == nullptr) [[likely]] {
    parked_->suspend();
  } else {
    SuspendMeasured(*runner->sample);
  }
  if (visitor_ != nullptr) [[unlikely]]
    ReceiveVisitors();
  if (runner != nullptr) runner->waiter = nullptr;
  if (turn != nullptr) {
    turn->runnable->EndPark(*turn);
  } else if (ScheduledTurn* const own = worker_->turn();
             own != nullptr && own->envelope != nullptr) {
    own->runnable->AwaitOtherHandlers(*own);
  }
  return outcome_;
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SCHEDULER_WAITER_INLINE_H_
