// The common parts of all asks, awaited at once or later: the checks before sending, the wait for
// the answer, and the errors.

#ifndef QUERN_RUNTIME_SRC_ASK_ANSWER_WAIT_H_
#define QUERN_RUNTIME_SRC_ASK_ANSWER_WAIT_H_

#include <optional>

#include "base/always_inline.h"
#include "cell/mailbox_cell.h"
#include "quern/runtime/reentrancy.h"
#include "scheduler/call_keys.h"
#include "scheduler/waiter_inline.h"

namespace quern::internal {

// While it lives, neither a stop nor the deadline of the message being handled prevents the calling
// handler from asking, or ends its waits early (AskOptions::uninterruptible).
class Uninterrupted {
 public:
  Uninterrupted();
  ~Uninterrupted();
  Uninterrupted(const Uninterrupted&) = delete;
  Uninterrupted& operator=(const Uninterrupted&) = delete;

 private:
  Turn* const turn_;  // null on a plain thread
  const Turn* const offloader_;
  const bool cancellable_;
  const Time deadline_;
};

// Ends an envelope that will not be sent, including the asker's side.
void RefuseAsk(Envelope* envelope);

// Notes the result of an ask that was not sent, or that was counted as an effect when it began. The
// calling handler may pass that result on.
inline void NoteFailedAsk(const Status& result) {
  if (!absl::IsUnavailable(result)) return;
  if (HandlerEffects* effects = EffectsOfCaller(); effects != nullptr) effects->NoteUnavailable();
}

// Implements NoteAskResult() under an idempotency key.
void NoteKeyedResult(const Turn& turn, const Status& result);

// Notes the result of an ask for which `turn` has waited. Suspends.
inline void NoteAskResult(const Turn& turn, const Status& result) {
  if (turn.keys != nullptr) [[unlikely]]
    return NoteKeyedResult(turn, result);
  turn.effects.NoteResult(result);
}

// Returns true if the keys of the turn want to know the origins of errors. `turn` is null on a plain thread.
inline bool WantsOrigins(const Turn* turn) {
  return turn != nullptr && turn->keys != nullptr && turn->keys->WantsOrigins();
}
// Shows them the result of an ask that has kept its origin, and removes that unless the asker wants it, too.
void NoteOrigin(const Turn* turn, const Status& result, bool is_of_last_call, bool keeps_origin);

// Calls CallKeys::BeforeSend() if the sender runs under an idempotency key. `turn` is null on a plain thread.
inline Status DeriveKey(const Turn* turn, Cell& target, Envelope& envelope) {
  if (turn == nullptr) turn = OffloadingTurn();
  if (turn == nullptr || turn->keys == nullptr) [[likely]]
    return absl::OkStatus();
  return turn->keys->BeforeSend(target, envelope);
}

// Gives up an ask like AbandonAsk(). If it went to another node before its deadline, its handler
// there is notified.
bool GiveUpAsk(Envelope* envelope, CellServices& services);

// Returns true if other handlers of the asker will run while it waits.
//   FAILED_PRECONDITION  `asked_for` is kAllowAll, but the actor is kOff.
StatusOr<bool> IsOpenReentrant(Turn* turn, std::optional<Reentrancy> asked_for);
inline StatusOr<bool> IsOpen(Turn* turn, std::optional<Reentrancy> asked_for) {
  const bool never = !asked_for.has_value() && turn != nullptr &&
                     (turn->piped || turn->cell->reentrancy() == nullptr);
  return never ? false : IsOpenReentrant(turn, asked_for);
}

Status NoSlotLeft(const ReentrancyState& own, const Turn& turn, const Cell& target);
// Counts an ask of the turn's actor if its asks in flight are limited. The caller must return the
// slot through MailboxCell::reentrancy().
//   RESOURCE_EXHAUSTED  The limit is reached.
inline Status TakeAskSlot(Turn& turn, const Cell& target) {
  ReentrancyState* own = turn.cell->reentrancy();
  if (own == nullptr || own->TakeSlot()) return absl::OkStatus();
  return NoSlotLeft(*own, turn, target);
}

// Checks whether `envelope` may be sent to `target` now, and sets its deadline and its sender.
// `turn` is null on a plain thread.
//   INVALID_ARGUMENT   The timeout is not positive.
//   CANCELLED          The asker is stopping.
//   UNAVAILABLE        The system has stopped.
//   DEADLINE_EXCEEDED  No time is left.
Status PrepareAsk(Turn* turn, Cell& target, Envelope* envelope, Duration timeout, Time* now);

// Implements AskOptions::max_age for an envelope that PrepareAsk() has accepted.
Status AllowAge(const Cell& target, Envelope& envelope, Duration max_age);

// Enclose each wait for an answer in a hook (cell/refusals.h). BeginHookWait() returns false
// if `target` itself waits for the stop that runs this hook. The caller must not wait then, and
// CancelledError() returns the reason.
bool BeginHookWait(Turn& turn, const Cell& target);
void EndHookWait(Turn& turn);
// Returns an ask_cycle error if `turn` runs OnStop and `target` waits for that stop, else OK.
Status StopCycle(const Turn& turn, const Cell& target);

// Suspends until the answer, the deadline or a stop of the asker. Blocks a plain thread. Returns
// kCancelled at once if a hook asks an actor that waits for this hook's stop.
QUERN_ALWAYS_INLINE Waiter::Outcome WaitForAnswer(Turn* turn, Waiter& waiter, Time deadline,
                                                  const AnswerWait& wait) {
  if (turn == nullptr) return waiter.Wait(deadline, /*cancellable=*/true);
  // AwaitAny() waits for no answer in particular.
  const bool in_hook = wait.asked != nullptr && turn->envelope == nullptr && !turn->in_group;
  if (in_hook && !BeginHookWait(*turn, *wait.target)) [[unlikely]] {
    return Waiter::Outcome::kCancelled;
  }
  turn->wait = &wait;
  const bool shared = !turn->piped && turn->cell->reentrant();
  const bool holds = shared && turn->cell->BeginAnswerWait(*turn, wait.open);
  const Waiter::Outcome outcome = waiter.WaitOnFiber(deadline, /*cancellable=*/true);
  if (shared) turn->cell->EndAnswerWait(holds);
  turn->wait = nullptr;
  if (in_hook) [[unlikely]]
    EndHookWait(*turn);
  return outcome;
}

// Returns the state of the asked actor at this moment. The caller must still hold the asker's side
// of the ask.
TimeoutCause CauseOf(const AnswerWait& wait);

// Returns UNAVAILABLE for a `target` that has stopped with its system.
Status StoppedError(const Cell& target);
// Returns INVALID_ARGUMENT for a `timeout` of zero or less.
Status NoTimeoutError(const Cell& target, Duration timeout);
// Returns DEADLINE_EXCEEDED with a text that says which actors waited for which, in which handler
// and for how long. Never suspends.
Status TimeoutError(const Turn* turn, const AnswerWait& wait, Time now);
Status CancelledError(const Turn* turn, const Cell& target);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_ASK_ANSWER_WAIT_H_
