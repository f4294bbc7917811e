#include "ask/answer_wait.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <absl/strings/str_cat.h>

#include "base/short_name.h"
#include "cell/refusals.h"
#include "messaging/ask_outcome.h"
#include "messaging/envelope_extra.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/limits.h"
#include "scheduler/admission.h"
#include "scheduler/offload_pool.h"
#include "scheduler/thread_headers.h"
#include "scheduler/worker.h"

namespace quern::internal {
namespace {

std::string AskerName(const Turn* turn) {
  if (turn != nullptr) return turn->cell->Path();
  const Turn* offloader = OffloadingTurn();
  if (offloader == nullptr) return "a thread";
  return "a function offloaded by " + offloader->cell->Path();
}

// Returns a name like "On(Withdraw)", with the message's type without its namespaces.
std::string HandlerName(std::string_view message) {
  return "On(" + std::string(ShortName(message)) + ")";
}

std::string Milliseconds(Duration d) {
  return absl::StrCat(std::chrono::duration_cast<std::chrono::milliseconds>(d).count(), " ms");
}

// Describes the state of the ask at its target. If the target waits for another actor, continues
// with that one, and so on.
std::string DescribeTarget(const Turn* turn, const AnswerWait& wait, Time now) {
  const bool others_wait = turn != nullptr && !turn->piped && !wait.open;
  std::string text = wait.target->Path();
  CellPtr<Cell> target = CellPtr<Cell>::Share(wait.target);
  const Envelope* asked = wait.asked;
  std::string_view asked_name = wait.asked->signature->message_name;
  // The handling worker's clock reading may be older than the asker's.
  Time begun = std::max(wait.asked->ask().begun(), wait.since);
  std::vector<const Envelope*> passed;  // only compared
  for (int hops = 0; hops < kCallChainMax; ++hops) {
    const CellPtr<Cell> handler = target->Handler();
    auto* cell = static_cast<MailboxCell*>(handler.get());
    const bool in_store = cell != nullptr && cell->in_store();
    ParkedAsk parked;
    if (cell == nullptr || !cell->InspectParked(&parked, asked)) {
      if (in_store) {  // the activation is starting or stopping
        absl::StrAppend(&text, ", which waits for its state store");
      } else if (begun != kNever) {
        absl::StrAppend(&text, ", which began ", HandlerName(asked_name), " ",
                        Milliseconds(now - begun), " ago and has not answered");
      } else if (cell != nullptr && asked != nullptr) {
        absl::StrAppend(&text, ", which has not begun ", HandlerName(asked_name));
      }
      return text;
    }
    const std::string where =
        parked.message.empty() ? "in a hook" : "in " + HandlerName(parked.message);
    if (!parked.target) {
      return absl::StrCat(text, ", which waits ", in_store ? "for its state store " : "", where);
    }
    if (parked.asked != nullptr && std::ranges::count(passed, parked.asked) > 0) {
      return text + ": a deadlock";
    }
    passed.push_back(parked.asked);
    absl::StrAppend(&text, ", which has waited ", Milliseconds(now - parked.since), " ", where,
                    " for ", parked.target->Path());
    if (others_wait && parked.target->Handler().get() == turn->cell) {
      return text + ", which waits for it in turn: a deadlock";
    }
    target = std::move(parked.target);
    asked = parked.asked;
    asked_name = parked.asked_name;
    begun = std::max(parked.begun, parked.since);
  }
  return text + ", and so on";
}

constexpr char kNotSent[] =
    "; it was not sent. To release something at this point, use Tell() or "
    "AskOptions::uninterruptible";

[[gnu::cold]] Status NoTimeLeft(const Turn* turn, const Cell& target) {
  target.services().asks().TimedOut(TimeoutCause::kNotSent);
  return absl::DeadlineExceededError(
      absl::StrCat("ask ", target.Path(), ": ", AskerName(turn), " has no time left", kNotSent));
}

[[gnu::cold]] Status AskerStops(const Turn& turn, const Cell& target) {
  return WithReason(absl::CancelledError(absl::StrCat("ask ", target.Path(), ": ",
                                                      turn.cell->Path(), " is stopping", kNotSent)),
                    Reason::kCancelled);
}

}  // namespace

Uninterrupted::Uninterrupted()
    : turn_(CurrentTurn()),
      offloader_(static_cast<const Turn*>(OffloadPool::SetOffloader(nullptr))),
      cancellable_(turn_ != nullptr && std::exchange(turn_->cancellable, false)),
      deadline_(turn_ == nullptr ? kNever : std::exchange(turn_->deadline, kNever)) {}

Uninterrupted::~Uninterrupted() {
  OffloadPool::SetOffloader(offloader_);
  if (turn_ == nullptr) return;
  turn_->cancellable = cancellable_;
  turn_->deadline = deadline_;
}

// Errors are built in cold functions, so that the usual path of an ask does not save the registers
// that they need.
[[gnu::cold]] Status StoppedError(const Cell& target) {
  const Status why = StopError(target.Path() + " has stopped", target.Path());
  const Turn* turn = CurrentTurn();
  const bool reads = turn != nullptr && turn->cell->ReadsCauses();
  return target.services().Refused(reads ? why : WithoutReceiverCauses(why));
}

[[gnu::cold]] Status NoTimeoutError(const Cell& target, Duration timeout) {
  // The largest value of a coarser unit overflows to minus one of that unit.
  const bool has_overflowed =
      timeout == -std::chrono::seconds(1) || timeout == -std::chrono::milliseconds(1) ||
      timeout == -std::chrono::minutes(1) || timeout == -std::chrono::hours(1);
  return absl::InvalidArgumentError(
      absl::StrCat("ask ", target.Path(), ": the timeout is ", Milliseconds(timeout),
                   ", but must be positive; it was not sent",
                   has_overflowed ? ". For no limit use quern::Duration::max()" : ""));
}

void RefuseAsk(Envelope* envelope) {
  envelope->ask_state.store(Envelope::kClaimed | Envelope::kAskerGone, std::memory_order_relaxed);
  DropEnvelope(envelope, absl::OkStatus());
}

bool GiveUpAsk(Envelope* envelope, CellServices& services) {
  // Read these first: once the ask is given up, the envelope may be freed.
  const uint64_t number = NetworkNumberOf(envelope->ask());
  const bool open =
      number != 0 && !services.stopped() && envelope->ask().deadline > services.clock().Now();
  if (!AbandonAsk(envelope)) return false;
  if (open) services.hooks().OnRemoteAskGivenUp(number);
  return true;
}

StatusOr<bool> IsOpenReentrant(Turn* turn, std::optional<Reentrancy> asked_for) {
  ReentrancyState* own = turn == nullptr || turn->piped ? nullptr : turn->cell->reentrancy();
  const Reentrancy mode = own == nullptr ? Reentrancy::kOff : own->mode;
  if (asked_for == Reentrancy::kAllowAll && mode == Reentrancy::kOff) {
    return absl::FailedPreconditionError(absl::StrCat(
        "an ask allows reentrant messages, but ", AskerName(turn),
        " is not reentrant: set SpawnOptions::reentrancy or GrainOptions::reentrancy"));
  }
  return asked_for.value_or(mode) == Reentrancy::kAllowAll && MayBeOpen(*turn) &&
         own->section == nullptr;
}

Status NoSlotLeft(const ReentrancyState& own, const Turn& turn, const Cell& target) {
  return absl::ResourceExhaustedError(
      absl::StrCat("ask ", target.Path(), ": ", turn.cell->Path(), " has ", own.asks_max,
                   " asks in flight already, its maximum; it was not sent"));
}

Status PrepareAsk(Turn* turn, Cell& target, Envelope* envelope, Duration timeout, Time* now) {
  CellServices& services = target.services();
  if (timeout <= Duration::zero() && timeout != kDefaultTimeout) {
    return NoTimeoutError(target, timeout);
  }
  if (turn == nullptr && services.foreign()) return services.ForeignError();
  if (services.stopped()) return StoppedError(target);
  if (turn != nullptr && turn->cancelled && turn->cancellable) return AskerStops(*turn, target);
  if (timeout == kDefaultTimeout) timeout = services.options().default_ask_timeout;
  Worker* worker = Worker::Current();
  *now = worker == nullptr ? services.clock().Now() : worker->clock().ReadFor(timeout);
  Time deadline = TimeAfter(*now, timeout);
  if (turn != nullptr) {
    deadline = std::min(deadline, turn->deadline);
    envelope->sender_id = turn->cell_id;
    if (!turn->headers.empty()) [[unlikely]]
      SetHeaders(*envelope, turn->headers);
  } else {
    if (const Turn* offloader = OffloadingTurn(); offloader != nullptr) {
      deadline = std::min(deadline, offloader->deadline);
    }
    if (const Headers* headers = ThreadHeaders::Get(); headers != nullptr) {
      SetHeaders(*envelope, *headers);
    }
  }
  envelope->ask().deadline = deadline;
  if (deadline > *now) return DeriveKey(turn, target, *envelope);
  return NoTimeLeft(turn, target);
}

[[gnu::noinline]] Status AllowAge(const Cell& target, Envelope& envelope, Duration max_age) {
  if (max_age > Duration::zero() && envelope.signature->is_read) {
    ExtraOf(envelope).max_age = max_age;
    return absl::OkStatus();
  }
  const std::string why =
      max_age < Duration::zero()
          ? "max_age is negative. For no limit use quern::Duration::max()"
          : "max_age is only for reads. If the handler of " +
                std::string(envelope.signature->message_name) +
                " changes nothing, give that struct `static constexpr bool kQuernRead = true`";
  return absl::InvalidArgumentError("ask " + target.Path() + ": " + why);
}

[[gnu::noinline]] void NoteKeyedResult(const Turn& turn, const Status& result) {
  absl::IsUnavailable(result) ? turn.effects.NoteUnavailable() : turn.effects.NoteStart();
  if (!result.ok()) turn.keys->OnFailedAsk(result);
}

[[gnu::noinline]] void NoteOrigin(const Turn* turn, const Status& result, bool is_of_last_call,
                                  bool keeps_origin) {
  if (result.ok()) return;
  if (WantsOrigins(turn)) turn->keys->OnErrorWithOrigin(result, is_of_last_call);
  // The result belongs to the asker, and stays an error, so it may be that of a StatusOr.
  if (!keeps_origin) const_cast<Status&>(result) = WithoutCause(result, ErrorCause::kFromHandler);
}

TimeoutCause CauseOf(const AnswerWait& wait) {
  if (wait.asked->ask().begun() == kNever) {
    return wait.target->is_proxy() ? TimeoutCause::kElsewhere : TimeoutCause::kNotBegun;
  }
  const CellPtr<Cell> handler = wait.target->Handler();
  const auto* cell = static_cast<const MailboxCell*>(handler.get());
  ParkedAsk parked;
  const bool waiting = cell != nullptr && cell->InspectParked(&parked, wait.asked);
  return waiting ? TimeoutCause::kWaiting : TimeoutCause::kRunning;
}

Status StopCycle(const Turn& turn, const Cell& target) {
  if (turn.cancellable || !turn.cell->StopAwaitedBy(target)) return absl::OkStatus();
  return HookCycle(*turn.cell, target);
}

bool BeginHookWait(Turn& turn, const Cell& target) {
  MailboxCell& cell = *turn.cell;
  cell.services().hook_waits().Begin(cell.id(), target.id());
  if (!StopCycle(turn, target).ok()) {
    cell.services().hook_waits().End(cell.id());
    return false;
  }
  ScreenAsks(cell);
  return true;
}

void EndHookWait(Turn& turn) {
  turn.cell->services().hook_waits().End(turn.cell->id());
  turn.cell->SetScreened(false);
}

Status TimeoutError(const Turn* turn, const AnswerWait& wait, Time now) {
  std::string in;
  if (turn != nullptr && turn->envelope != nullptr) {
    in = " in " + HandlerName(turn->envelope->signature->message_name);
  }
  return absl::DeadlineExceededError(absl::StrCat(AskerName(turn), in, " waited ",
                                                  Milliseconds(now - wait.since), " for ",
                                                  DescribeTarget(turn, wait, now), " (in system ",
                                                  wait.target->services().options().name, ")"));
}

Status CancelledError(const Turn* turn, const Cell& target) {
  if (turn != nullptr && turn->envelope == nullptr && !turn->in_group) {
    if (Status cycle = StopCycle(*turn, target); !cycle.ok()) return cycle;
  }
  if (turn != nullptr && !turn->cancelled) return turn->worker->admission().NoFiberLeft();
  return WithReason(absl::CancelledError(absl::StrCat(AskerName(turn), " is stopping; its ask to ",
                                                      target.Path(), " may or may not run")),
                    Reason::kCancelled);
}

}  // namespace quern::internal
