#include "cell/mailbox_cell.h"

#include <utility>

#include "base/always_inline.h"
#include "base/describe_exception.h"
#include "cell/actor_timers.h"
#include "cell/disposition.h"
#include "cell/exclusive_section.h"
#include "cell/message_loop.h"
#include "messaging/ask_outcome.h"
#include "messaging/handler_error.h"
#include "messaging/prefetch.h"
#include "metrics/hot_cells.h"
#include "quern/runtime/context.h"
#include "quern/runtime/limits.h"
#include "scheduler/turn_sample.h"
#include "trace/message_spans.h"

namespace quern::internal {
namespace {

// Returns false if the timer was cancelled or paused meanwhile; the tick has then been ended.
[[gnu::noinline]] bool BeginTick(MailboxCell& cell, Envelope* envelope) {
  EnvelopeExtra& extra = *envelope->extra;
  ActorTimers* timers = cell.Timers(/*make=*/false);
  extra.tick_begun = true;
  if (timers != nullptr && timers->BeginTick(extra.timer, extra.tick != nullptr)) return true;
  FinishEnvelope(envelope);
  return false;
}

// These two are functions of their own, so that messages without headers do not pay for them.
[[gnu::noinline]] void TakeHeaders(Turn& turn, Envelope* envelope) {
  turn.headers = envelope->extra->headers;
  BeginHandlerSpan(turn, *envelope);
}

[[gnu::noinline]] void ReleaseHeaders(Turn& turn) {
  static constexpr std::string_view kOutcomes[] = {"", "stashed", "forwarded", "unhandled"};
  if (turn.disposition == Disposition::kUnhandled) {
    FailHandlerSpan(turn, absl::FailedPreconditionError("not handled in the present state"));
  }
  EndHandlerSpan(turn, kOutcomes[static_cast<size_t>(turn.disposition)]);
  turn.headers = {};
}

}  // namespace

void ReleaseParts(Turn& turn) {
  CallChain::Release(std::exchange(turn.inner_chain, nullptr));
  turn.handler_local = nullptr;
  if (!turn.headers.empty()) ReleaseHeaders(turn);
}

ReentrancyState* MailboxCell::Interleaving() const {
  return const_cast<MailboxCell*>(this)->mailbox_extras(/*make=*/false)->reentrancy.get();
}

NextStep MailboxCell::LookAhead() const {
  NextStep next;
  next.signals = signals_.load(std::memory_order_seq_cst) != 0;
  if (Accepting()) messages().Preview(&next);
  next.nothing = !next.signals && next.message == nullptr;
  return next;
}

TurnResult MailboxCell::RunSignals(Turn& turn) {
  uint32_t bits = signals_.exchange(0, std::memory_order_seq_cst);
  if ((bits & kCountSignal) != 0) {
    bits &= ~kCountSignal;
    services().census().Report(id(), messages().Count());
  }
  if (reentrant()) bits = Interleaving()->Sift(bits, kStopSignal);
  return bits == 0 ? TurnResult::kContinue : OnSignals(turn, bits);
}

void MailboxCell::RunSignalTurn(Worker& worker) {
  if (Worker* pinned = parked_worker(); pinned != nullptr && pinned != &worker) {
    return ScheduleOn(*pinned);
  }
  Turn turn(*this, worker);
  worker.SetTurn(&turn);
  const TurnResult result = RunSignals(turn);
  worker.SetTurn(nullptr);
  worker.tells().Flush();
  if (result == TurnResult::kContinue) worker.queue().PushBack(this);
}

namespace {

// Records what the metrics know of a turn before it begins.
QUERN_ALWAYS_INLINE ClassMetrics::Entry& BeginMetricSample(MailboxCell& cell, CellGate& gate,
                                                           Worker& worker) {
  worker.PublishCounts();
  ClassMetrics::Entry& entry = worker.class_metrics().EntryOf(cell.ClassName());
  entry.depth.Record(cell.messages().Count(kMailboxSampleMax));
  if (worker.counts().TakeWaitSample()) gate.RequestStamp();
  return entry;
}

// Runs any turn while an operator looks for hot spots, and measures it if it is drawn. It is not inlined, so that
// the samples of the metrics stay cheap at other times.
template <typename RunMessages>
[[gnu::noinline]] auto RunForHotCells(MailboxCell& cell, CellGate& gate, Worker& worker,
                                      RunMessages run) {
  WorkerCounts& counts = worker.counts();
  const std::string_view name = cell.ClassName();
  const bool for_metrics = counts.MetricSampleDue();
  const uint64_t weight = counts.hot_cells()->Draw(name);
  if (weight == 0 && !for_metrics) return run(worker.clock_mask());
  ClassMetrics::Entry& entry =
      for_metrics ? BeginMetricSample(cell, gate, worker) : worker.class_metrics().EntryOf(name);
  // A long mailbox is counted only once per window.
  const size_t queued = weight == 0 || counts.hot_cells()->Has(cell) ? 0 : cell.messages().Count();
  const Time now = cell.environment().clock().Now();
  if (now > counts.hot_cells()->until()) counts.SetHotCells(nullptr);
  const auto alive = CellPtr<Cell>::Share(&cell);  // it may end during its turn
  TurnSample sample(entry, worker, now, for_metrics);
  const auto end = run(/*clock_mask=*/0);
  if (weight != 0 && counts.hot_cells() != nullptr) {
    const Duration held = sample.held() * static_cast<int64_t>(weight);
    counts.hot_cells()->Add(cell, name, {sample.handled() * weight, held, queued});
  }
  return end;
}

}  // namespace

MailboxCell::TurnEnd MailboxCell::RunSampled(Turn& turn) {
  Worker& worker = *turn.worker;
  if (worker.counts().hot_cells() != nullptr) [[unlikely]] {
    return RunForHotCells(*this, gate_, worker, [&](int mask) { return RunMessages(turn, mask); });
  }
  ClassMetrics::Entry& entry = BeginMetricSample(*this, gate_, worker);
  TurnSample sample(entry, worker, environment().clock().Now(), /*for_metrics=*/true);
  return RunMessages(turn, /*clock_mask=*/0);
}

void MailboxCell::EndWakeMarker(Turn& turn, const Envelope& marker) {
  if ((marker.flags & Envelope::kStamp) != 0) NoteWait(turn, TimeOfStamp(marker));
  FreeSpent(turn);
}

bool MailboxCell::BudgetUsed(Turn& turn, int handled, Time* started, int* clock_mask) {
  // If less time than this has passed since the clock was last read, it is read less often.
  constexpr Duration kQuickMessages = std::chrono::microseconds(20);
  constexpr int kClockSeldomEvery = 32;  // messages per reading of the clock; a power of two
  const Time before = turn.worker->now();
  const Time now = turn.worker->ReadClock();
  if (*started == kNever) *started = now;
  if (TurnSample* sample = turn.worker->runners().running()->sample; sample != nullptr)
    sample->Handled(now);
  if (turn.worker->runners().crowded()) return true;
  // Each receiver handles only a turn's messages per round of the queue. A sender with many tells per
  // message would outrun them, and their mailboxes would leave the cache and grow without end.
  constexpr uint32_t kScatteredMax = 1024;
  if (turn.worker->tells().scattered() >= kScatteredMax && turn.worker->queue().is_long())
    return true;
  const SystemOptions& options = environment().options();
  const bool quick = now - before < kQuickMessages && options.turn_messages >= kClockSeldomEvery;
  if (quick && *clock_mask != 0) *clock_mask = kClockSeldomEvery - 1;  // 0: every message is timed
  return handled >= options.turn_messages || now - *started >= options.turn_time;
}

[[gnu::noinline]] void MailboxCell::DropLateAsk(Turn& turn, Envelope* envelope) {
  const bool was_refused = (envelope->ask_state.load(std::memory_order_relaxed) & kAskFailed) != 0;
  Status why;
  if (!was_refused || !turn.headers.empty()) {
    why = was_refused ? absl::UnavailableError("the ask was refused at " + Path())
                      : absl::DeadlineExceededError(
                            "the deadline passed while the ask was queued at " + Path());
    FailHandlerSpan(turn, why);
    EndHandlerSpan(turn, was_refused ? "refused" : "expired");
    turn.headers = {};
  }
  turn.skipped = true;
  if (DropEnvelope(envelope, std::move(why))) services().asks().TimedOut(TimeoutCause::kNotBegun);
  // The message loop does not notice a queue of very quick handlers, nor one in a policy mailbox.
  if (!was_refused) GuardAgainstOverload(Duration::zero());
}

bool MailboxCell::BeginAskOrExtra(Turn& turn, Envelope* envelope) {
  if ((envelope->flags & Envelope::kExtra) != 0) [[unlikely]] {
    const EnvelopeExtra& extra = *envelope->extra;
    if (extra.receiver() != nullptr && turn.consuming) PrefetchWaiting(queue_.First());
    if (extra.timer != 0 && !extra.tick_begun && !BeginTick(*this, envelope)) {
      turn.skipped = true;
      return false;
    }
    if (!extra.headers.empty()) TakeHeaders(turn, envelope);
    if (!envelope->is_ask()) return true;
  }
  const Time now = turn.worker->FreshNow();
  AskBlock& ask = envelope->ask();
  // The ask was answered or given up, or its deadline has passed: do not run it.
  if (envelope->ask_state.load(std::memory_order_relaxed) != 0 || ask.deadline <= now) {
    DropLateAsk(turn, envelope);
    return false;
  }
  ask.Begin(now);
  turn.deadline = ask.deadline;
  turn.effects.Reset((envelope->flags & Envelope::kActed) != 0);
  return true;
}

MailboxCell::Failed MailboxCell::EndThrown(Turn& turn, Envelope* envelope,
                                           std::unique_ptr<std::exception_ptr> thrown) {
  auto status =
      std::make_unique<const Status>(DescribeException(*thrown, envelope->signature->message_name));
  turn.NoteFailure(*status);
  FailHandlerSpan(turn, *status);
  EndHandlerSpan(turn);
  Undecide(turn, envelope);
  OnThrown(turn, *thrown);
  if (KeepsForRetry(turn, envelope, *status)) {
    if (turn.effects.any()) envelope->flags |= Envelope::kActed;
    EndMessage(turn);
    return status;
  }
  FailAsk(envelope, AsHandlerError(*status));
  EndMessage(turn);
  FinishEnvelope(envelope);
  return status;
}

Status MailboxCell::RunGuarded(Turn& turn, std::string_view hook,
                               const std::function<Status(Context&)>& fn) {
  Context context(&turn);
  std::exception_ptr thrown;
  Status status;
  try {
    status = fn(context);
  } catch (const boost::context::detail::forced_unwind&) {
    throw;
  } catch (...) {
    thrown = std::current_exception();
  }
  if (thrown != nullptr) {
    status = DescribeException(thrown, hook);
    OnThrown(turn, thrown);
  }
  turn.NoteFailure(status);
  EndMessage(turn);
  return status;
}

Status MailboxCell::FireTimers(Turn& turn) {
  ActorTimers* timers = Timers(/*make=*/false);
  if (timers == nullptr) return absl::OkStatus();
  Status told = RunGuarded(turn, "the copy of a timer's message", [&](Context&) {
    timers->Fire(turn);
    return absl::OkStatus();
  });
  // The exception has left other due timers, and the alarm for the next one, to a further call.
  if (!told.ok()) Signal(kTimerSignal);
  return told;
}

bool MailboxCell::InspectParked(ParkedAsk* seen, const Envelope* asked) const {
  if (!park_.LockIfSet()) return false;
  const auto* turn =
      static_cast<const Turn*>(reentrant() ? Interleaving()->FindParked(asked) : parked_turn_);
  if (turn != nullptr) {
    if (turn->envelope != nullptr) seen->message = turn->envelope->signature->message_name;
    if (turn->wait != nullptr) {
      seen->target = CellPtr<Cell>::Share(turn->wait->target);
      seen->asked = turn->wait->asked;
      seen->asked_name = turn->wait->signature->message_name;
      if (seen->asked != nullptr) seen->begun = turn->wait->asked->ask().begun();
      seen->since = turn->wait->since;
    }
  }
  park_.Unlock();
  return turn != nullptr;
}

bool MailboxCell::ParkBeside(ScheduledTurn& turn) { return Interleaving()->Park(turn); }

void MailboxCell::UnparkBeside(ScheduledTurn& turn) { Interleaving()->Unpark(turn); }

void MailboxCell::AwaitOtherHandlers(ScheduledTurn& turn) {
  ExclusiveSection::Await(static_cast<Turn&>(turn));
}

void MailboxCell::CancelParked() { Interleaving()->CancelParked(); }

bool MailboxCell::BeginAnswerWait(Turn& turn, bool open) {
  ReentrancyState& state = *Interleaving();
  if (!open || !MayBeOpen(turn)) {
    state.BeginHold();
    return true;
  }
  // The first such wait of a handler leaves the mailbox to a new turn. The cell is pinned before it
  // is queued, so a worker that steals it sends it back here (TurnOf).
  if (std::exchange(turn.consuming, false)) {
    if (!queue_.Empty() && turn.envelope->is_ask()) {
      const Duration held = turn.worker->now() - turn.envelope->ask().begun();
      if (held >= kQueueStandsAfter) GuardAgainstOverload(held);
    }
    Detach(turn, turn.envelope);
    state.BeginAway(*turn.worker);
    turn.worker->queue().PushBack(this);
  }
  return false;
}

void MailboxCell::EndAnswerWait(bool holds) {
  if (holds && Interleaving()->EndHold()) CauseTurn();
}

void MailboxCell::EndAway(Turn& turn) {
  // Once the cell is unpinned, a stop may end it on another worker.
  const auto self = CellPtr<MailboxCell>::Share(this);
  OnTurnEnd(turn);
  const uint32_t deferred = Interleaving()->EndAway(*turn.worker);
  if (deferred == 0) return;
  signals_.fetch_or(deferred, std::memory_order_seq_cst);
  CauseTurn();
}

}  // namespace quern::internal
