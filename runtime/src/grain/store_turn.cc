#include "grain/store_turn.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "grain/activation.h"
#include "grain/counted_call.h"
#include "messaging/envelope_extra.h"
#include "messaging/handler_error.h"
#include "scheduler/worker.h"

namespace quern::internal {
namespace {

// An ask keeps a quarter of its time for surprises, up to this much.
constexpr Duration kAskReserveMax = std::chrono::seconds(1);
constexpr Duration kFreshFor = std::chrono::seconds(1);
// Asks are refused up to this share of the wait early, so that a long mailbox is not read for each.
constexpr int kRefusalSlackShare = 32;

// Quern's own grains, such as the shards of schedules, do the work of handlers that have begun.
bool TakesTurns(const GrainKind& kind) { return !kind.kind.starts_with("quern."); }

bool HasItsAnswer(const Envelope& ask) {
  return ask.ask_state.load(std::memory_order_relaxed) != 0;
}

bool IsAskOfAGrain(Envelope& envelope) {
  if (!envelope.is_ask() || envelope.ask().chain == nullptr) return false;
  const EnvelopeExtra* const extra = FindExtra(envelope);
  return (extra != nullptr && !extra->sender.grain.kind.empty()) ||
         dynamic_cast<const Activation*>(envelope.ask().chain->asker()) != nullptr;
}

}  // namespace

// ---- Users of the store

void StoreTurn::NoteUse() const {
  const GrainKind& kind = activation_.kind();
  uint64_t bits = kAnyStoreUser;
  if (const Turn* turn = CurrentTurn(); turn != nullptr && turn->envelope != nullptr) {
    bits |= StoreUserBit(HandlerIndex(*kind.type.handlers, *turn->envelope));
  }
  if ((kind.store_users.load(std::memory_order_relaxed) & bits) != bits) kind.store_users |= bits;
}

bool StoreTurn::KindUsesStore() const {
  return activation_.kind().store_users.load(std::memory_order_relaxed) != 0;
}

// ---- Decisions

StoreTurn::Verdict StoreTurn::BeforeActivation(Turn& turn) {
  if (!has_ticket() && !(pacer_.busy() && KindUsesStore() && TakesTurns(activation_.kind()))) {
    return Verdict::kBegin;
  }
  const Time turn_at = ExpectedTurn(Lane::kActivation, turn.worker->ReadClock());
  const size_t refused = RefuseLateAsks(turn_at);
  // In a cluster the messages wait at their senders, and only those know whether they still do.
  const size_t messages = activation_.acceptance().waiting();
  const Time until = messages == 0 ? TimeAfter(since_, kOrderedTurnWaitMax) : kNever;
  if (messages == 0 ? turn_at >= until && !is_granted_ : refused >= messages) {
    return Verdict::kGiveWay;
  }
  if (TakeTurn(Lane::kActivation, signal_)) return Verdict::kBegin;
  WaitUntil(turn, until);
  return Verdict::kWait;
}

void StoreTurn::OnActivated(Time now) {
  paces_messages_ = activation_.object().record() != nullptr && TakesTurns(activation_.kind());
  fresh_until_ = TimeAfter(now, kFreshFor);
  has_turn_ = false;
  if (has_ticket()) Cancel();
}

bool StoreTurn::MayUseStore(Turn& turn, Envelope& envelope, Time fresh_until) {
  const AcceptanceGate& accepted = activation_.acceptance();
  const bool needs_turn =
      (has_ticket() || pacer_.busy()) && !(HasHeldSave() && accepted.LeftBefore(turn_mark_) > 0);
  if (!needs_turn || (envelope.is_ask() && HasItsAnswer(envelope))) return true;

  const Time now = turn.worker->ReadClock();
  if (has_ticket() && ticket_.lane != Lane::kEnd) {
    return AwaitTurn(turn, envelope, ticket_.lane, now);
  }
  const bool follows_up = now < fresh_until || IsAskOfAGrain(envelope);
  return AwaitTurn(turn, envelope, follows_up ? Lane::kFollowUp : Lane::kMessage, now);
}

bool StoreTurn::AwaitTurn(Turn& turn, Envelope& envelope, Lane lane, Time now) {
  const Time turn_at = ExpectedTurn(lane, now);
  const Time latest = envelope.is_ask() ? LatestStart(envelope.ask().deadline) : kNever;
  if (latest <= turn_at) {
    RefuseAsk(envelope);
    return true;
  }
  if (!TakeTurn(lane, signal_)) {
    RefuseLateAsks(turn_at);
    WaitUntil(turn, latest);
    return false;
  }
  turn_mark_ = activation_.acceptance().Mark();
  // Its handler may ask a grain that needs a place in the same lane.
  if (IsAskOfAGrain(envelope)) pacer_.Return(SwapPlace(StorePacer::Place::kNone));
  return true;
}

bool StoreTurn::MayEnd(bool is_idle, uint32_t signal) {
  if (!is_idle) {
    if (ticket_.lane == Lane::kEnd) Cancel();
    return false;
  }
  if (!has_ticket() && !(pacer_.busy() && KindUsesStore())) return true;
  return TakeTurn(Lane::kEnd, signal);
}

// ---- Tickets

bool StoreTurn::HasHeldSave() const {
  const OutputGate* const gate = activation_.output_gate();
  return gate != nullptr && gate->closed();
}

Time StoreTurn::ExpectedTurn(Lane lane, Time now) {
  if (ticket_.lane == lane) return now;
  since_ = now;
  return TimeAfter(now, pacer_.ExpectedWait(lane));
}

bool StoreTurn::TakeTurn(Lane lane, uint32_t signal) {
  if (ticket_.lane != lane) {
    Cancel();
    ticket_ = pacer_.Enqueue(lane, [this, signal, alive = CellPtr<Activation>::Share(&activation_)](
                                       StorePacer::Place place) {
      const StorePacer::Place former = SwapPlace(place);
      is_granted_ = true;
      alive->Signal(signal);
      return former;
    });
  }
  if (!is_granted_.exchange(false)) return false;
  pacer_.Withdraw(std::exchange(ticket_, {}));  // the grant may be that of a cancelled ticket
  has_turn_ = true;
  return true;
}

void StoreTurn::WaitUntil(Turn& turn, Time until) {
  waits_ = true;  // before the deadline is read, as NoteEarlierAsk() does the reverse
  until = std::min(until, LatestStart(first_deadline_));
  if (until == kNever) return;
  timer_.reset(
      CellTimer::Arm(*turn.worker, until, CellPtr<Runnable>::Share(&activation_), signal_));
}

bool StoreTurn::Resume() {
  timer_.reset();
  return waits() && waits_.exchange(false);
}

void StoreTurn::OnTurnEnd() {
  if (waits()) return;
  if (has_ticket()) {
    if (ticket_.lane != Lane::kEnd && activation_.messages().empty()) Cancel();
  } else if (std::exchange(has_turn_, false) && !HasHeldSave()) {
    Cancel();
  }
}

void StoreTurn::Cancel() {
  Resume();
  if (has_ticket()) pacer_.Withdraw(std::exchange(ticket_, {}));
  is_granted_ = false;
  has_turn_ = false;
  pacer_.Return(SwapPlace(StorePacer::Place::kNone));
}

// ---- Asks

Time StoreTurn::LatestStart(Time deadline) const {
  if (deadline == kNever) return kNever;
  const Duration call = pacer_.busy() ? pacer_.latency() : Duration::zero();
  const Time last = deadline - call - call / 2;
  return last - std::clamp((last - since_) / 4, Duration::zero(), kAskReserveMax);
}

void StoreTurn::RefuseAsk(Envelope& ask) const {
  const Status why = pacer_.Refusal("the call of " + activation_.Path() + " cannot begin in time");
  FailAsk(&ask, (ask.flags & Envelope::kActed) != 0 ? AfterEffects(why) : why);
}

size_t StoreTurn::RefuseLateAsks(Time turn_at) {
  if (LatestStart(first_deadline_) > turn_at) return 0;
  first_deadline_ = kNever;
  const Time horizon = TimeAfter(turn_at, (turn_at - since_) / kRefusalSlackShare);
  size_t answered = 0;
  for (Envelope* ask : activation_.messages().Asks()) {
    if (!HasItsAnswer(*ask) && LatestStart(ask->ask().deadline) <= horizon) RefuseAsk(*ask);
    if (HasItsAnswer(*ask)) {
      ++answered;
    } else {
      LowerFirstDeadline(ask->ask().deadline);
    }
  }
  return answered;
}

void StoreTurn::LowerFirstDeadline(Time deadline) {
  Time first = first_deadline_;
  while (deadline < first && !first_deadline_.compare_exchange_weak(first, deadline)) {
  }
}

void StoreTurn::NoteEarlierAsk(Time deadline) {
  LowerFirstDeadline(deadline);
  if (waits_) activation_.Signal(signal_);
}

}  // namespace quern::internal
