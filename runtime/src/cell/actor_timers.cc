#include "cell/actor_timers.h"

#include <algorithm>
#include <utility>

#include "cell/mailbox_cell.h"
#include "cell/turn.h"
#include "messaging/envelope_extra.h"
#include "messaging/prefetch.h"
#include "quern/runtime/check.h"
#include "quern/runtime/internal/cron_days.h"
#include "quern/runtime/internal/cron_steps.h"
#include "quern/runtime/limits.h"
#include "quern/runtime/logger.h"
#include "scheduler/call_keys.h"
#include "scheduler/worker.h"

namespace quern::internal {

StatusOr<TimerId> ActorTimers::Start(Turn& turn, TimerKind kind, Duration delay,
                                     std::unique_ptr<TickSource> source) {
  if (kind != TimerKind::kOnce && delay <= Duration::zero()) {
    // Every() and its relatives return only 0.
    turn.cell->services().logger().Log(
        LogLevel::kError, "a timer was not started: its period must be positive",
        {{"actor", turn.cell->Path()}, {"message", source->message_name()}});
    return absl::InvalidArgumentError("start a timer: the period must be positive");
  }
  delay = std::clamp(delay, Duration::zero(), kTimerDelayMax);
  Prefetch();
  Timer timer;
  timer.due = TimeAfter(turn.worker->ReadClock(), delay);
  timer.period = kind == TimerKind::kOnce ? Duration::zero() : delay;
  timer.source = std::move(source);
  timer.kind = kind;
  // A repeating timer outlives the request in which it was started, and belongs to none.
  if (kind == TimerKind::kOnce) timer.headers = turn.headers;
  return Add(turn, std::move(timer));
}

StatusOr<TimerId> ActorTimers::StartCron(Turn& turn, CronSchedule schedule,
                                         std::unique_ptr<TickSource> source) {
  Timer timer;
  timer.source = std::move(source);
  timer.kind = TimerKind::kCron;
  const WallTime target = schedule.Next(turn.cell->services().clock().WallNow());
  timer.cron = std::make_unique<CronJob>(CronJob{std::move(schedule), target});
  AimCron(turn, timer, turn.worker->ReadClock());
  return Add(turn, std::move(timer));
}

TimerId ActorTimers::Add(Turn& turn, Timer timer) {
  QUERN_CHECK(timers_.size() < kTimersPerActorMax);  // memory ends long before
  timer.serial = ++last_serial_;
  if (first_free_ == kNoSlot) {
    first_free_ = static_cast<Slot>(timers_.size());
    timers_.emplace_back();
  }
  const Slot slot = std::exchange(first_free_, timers_[first_free_].next_free);
  timers_[slot] = std::move(timer);
  Push(slot);
  SetAlarm(turn);
  return IdOf(slot);
}

void ActorTimers::Prefetch() const {
  if (first_free_ != kNoSlot) PrefetchLines(&timers_[first_free_], sizeof(Timer));
  PrefetchLines(alarm_.get(), sizeof(CellTimer));
  if (!queue_.empty()) PrefetchLines(&timers_[queue_.begin()->second], sizeof(Timer));
}

TimerId ActorTimers::IdOf(Slot slot) const { return (TimerId{timers_[slot].serial} << 32) | slot; }

ActorTimers::Slot ActorTimers::Find(TimerId id) const {
  const auto slot = static_cast<Slot>(id);
  if (slot >= timers_.size() || timers_[slot].source == nullptr || IdOf(slot) != id) {
    return kNoSlot;
  }
  return slot;
}

void ActorTimers::Free(Slot slot) {
  Timer& timer = timers_[slot];
  if (timer.queued) Take(slot);
  if (timer.waits) std::erase(waiting_, slot);
  if (timer.mark != nullptr) timer.mark->Notify(nullptr);
  timer = Timer{};
  timer.next_free = std::exchange(first_free_, slot);
}

bool ActorTimers::Cancel(TimerId id) {
  const Slot slot = Find(id);
  if (slot != kNoSlot) {
    Free(slot);  // the alarm may fire for nothing
    return true;
  }
  const auto last = last_ticks_.find(id);
  return last != last_ticks_.end() && !std::exchange(last->second, true);
}

bool ActorTimers::BeginTick(TimerId id, bool repeats) {
  if (static_cast<uint32_t>(id >> 32) <= all_cancelled_) return false;
  if (repeats) {
    const Slot slot = Find(id);
    return slot != kNoSlot && !timers_[slot].paused;
  }
  const auto last = last_ticks_.find(id);
  if (last == last_ticks_.end()) return true;
  const bool is_cancelled = last->second;
  last_ticks_.erase(last);
  return !is_cancelled;
}

void ActorTimers::NoteLastTick(TimerId id) {
  constexpr size_t kBeyondSlots = 1024;  // for the ticks of timers whose slots are in use again
  if (last_ticks_.size() >= timers_.size() + kBeyondSlots) last_ticks_.erase(last_ticks_.begin());
  last_ticks_.emplace(id, false);
}

void ActorTimers::Postpone(Turn& turn, Envelope* tick) {
  constexpr Duration kPause = std::chrono::milliseconds(500);
  if (postponed_ == nullptr) postponed_ = std::make_unique<Postponed>();
  postponed_->until = TimeAfter(turn.worker->ReadClock(), kPause);
  postponed_->ticks.push_back(tick);
  SetAlarm(turn);
}

void ActorTimers::CancelAll() {
  all_cancelled_ = last_serial_;
  last_ticks_.clear();
  for (const Timer& timer : timers_) {
    if (timer.mark != nullptr) timer.mark->Notify(nullptr);
  }
  if (const auto postponed = std::move(postponed_)) {
    for (Envelope* tick : postponed->ticks) DropEnvelope(tick, absl::OkStatus());
  }
  timers_.clear();
  first_free_ = kNoSlot;
  queue_.clear();
  waiting_.clear();
  alarm_.reset();
  alarm_due_ = kNever;
}

bool ActorTimers::Pause(Turn& turn, TimerId id) {
  const Slot slot = Find(id);
  if (slot == kNoSlot) return false;
  Timer& timer = timers_[slot];
  if (std::exchange(timer.paused, true)) return true;
  timer.owed = 0;
  if (!timer.queued) return true;
  Take(slot);
  if (timer.kind == TimerKind::kFixedRate || timer.kind == TimerKind::kCron) return true;
  const Duration left = timer.due - turn.worker->ReadClock();
  timer.due = Time(std::max(left, Duration::zero()));
  return true;
}

bool ActorTimers::Resume(Turn& turn, TimerId id) {
  const Slot slot = Find(id);
  if (slot == kNoSlot) return false;
  Timer& timer = timers_[slot];
  // A timer with a fixed delay that still waits for the end of its tick continues from there.
  if (!std::exchange(timer.paused, false)) return true;
  if (timer.waits && timer.kind == TimerKind::kFixedDelay) return true;
  const Time now = turn.worker->ReadClock();
  if (timer.kind == TimerKind::kCron) {
    const WallTime wall = turn.cell->services().clock().WallNow();
    if (timer.cron->target <= wall) timer.cron->target = timer.cron->schedule.Next(wall);
    AimCron(turn, timer, now);
  } else if (timer.kind == TimerKind::kFixedRate) {
    if (timer.due <= now) timer.due += timer.period * ((now - timer.due) / timer.period + 1);
  } else {
    timer.due = TimeAfter(now, timer.due.time_since_epoch());
  }
  Push(slot);
  SetAlarm(turn);
  return true;
}

bool ActorTimers::HasSingleTickAhead(Time now) const {
  return std::ranges::any_of(queue_, [&](const auto& queued) {
    const bool means_never = queued.first.first - now > kTimerDelayMax / 2;
    return timers_[queued.second].kind == TimerKind::kOnce && !means_never;
  });
}

std::vector<TimerInfo> ActorTimers::List(Turn& turn) const {
  const Clock& clock = turn.cell->services().clock();
  std::vector<TimerInfo> all;
  for (size_t slot = 0; slot < timers_.size(); ++slot) {
    const Timer& timer = timers_[slot];
    if (timer.source == nullptr) continue;
    TimerInfo info{IdOf(static_cast<Slot>(slot)), timer.kind, timer.paused, kNever,
                   timer.source->message_name()};
    if (timer.queued) {
      info.due = timer.cron == nullptr
                     ? timer.due
                     : TimeAfter(clock.Now(), timer.cron->target - clock.WallNow());
    }
    all.push_back(info);
  }
  std::sort(all.begin(), all.end(),
            [](const TimerInfo& a, const TimerInfo& b) { return a.id < b.id; });
  return all;
}

void ActorTimers::Fire(Turn& turn) {
  Prefetch();
  const Time now = turn.worker->ReadClock();
  if (alarm_due_ <= now) alarm_due_ = kNever;
  if (const auto postponed = std::move(postponed_)) {
    for (Envelope* tick : postponed->ticks) turn.cell->Post(tick);
  }
  while (FirstDue() <= now) FireOne(turn, queue_.begin()->second, now);
  SettleWaiting(turn, now);
  SetAlarm(turn);
}

// Sets the next due time before it sends a tick, because Tell() may throw.
void ActorTimers::FireOne(Turn& turn, Slot slot, Time now) {
  Timer& timer = timers_[slot];
  switch (timer.kind) {
    case TimerKind::kOnce: {
      struct Freer {
        ~Freer() { timers->Free(slot); }
        ActorTimers* timers;
        Slot slot;
      } const freer{this, slot};
      return Tell(turn, timer);
    }
    case TimerKind::kEvery: {
      // The turn may be late, so compare with the due time: skip this tick if the last one was
      // still under way then.
      const bool skip =
          timer.mark != nullptr && (timer.mark->under_way() || timer.mark->ended_at() >= timer.due);
      timer.due += timer.period * ((now - timer.due) / timer.period + 1);
      Settle(slot);
      return skip ? void() : Tell(turn, timer);
    }
    case TimerKind::kFixedDelay:
      timer.due = TimeAfter(now, timer.period);
      Settle(slot);
      Tell(turn, timer);
      Take(slot);
      return AwaitEnd(turn, slot);
    case TimerKind::kFixedRate:
      return FireFixedRate(turn, slot, now);
    case TimerKind::kCron:
      return FireCron(turn, slot, now);
  }
}

// Sends one tick unless the last one is still under way, and remembers those that were missed, at
// most kTimerCatchUpMax.
void ActorTimers::FireFixedRate(Turn& turn, Slot slot, Time now) {
  Timer& timer = timers_[slot];
  int64_t ticks = (now - timer.due) / timer.period + 1;
  timer.due += timer.period * ticks;
  Settle(slot);
  if (timer.mark == nullptr || !timer.mark->under_way()) {
    Tell(turn, timer);
    --ticks;
  }
  if (ticks == 0) return;
  timer.owed = static_cast<uint16_t>(std::min<int64_t>(timer.owed + ticks, kTimerCatchUpMax));
  AwaitEnd(turn, slot);
}

void ActorTimers::FireCron(Turn& turn, Slot slot, Time now) {
  Timer& timer = timers_[slot];
  const WallTime wall = turn.cell->services().clock().WallNow();
  const bool reached = wall >= timer.cron->target;
  if (reached) timer.cron->target = timer.cron->schedule.Next(wall);
  AimCron(turn, timer, now);
  Settle(slot);
  if (reached && (timer.mark == nullptr || !timer.mark->under_way())) Tell(turn, timer);
}

// Sets when to read the wall clock again. That is after kCronRecheck at the latest, because the
// clock may be set.
void ActorTimers::AimCron(Turn& turn, Timer& timer, Time now) {
  const Duration left = timer.cron->target - turn.cell->services().clock().WallNow();
  timer.due = TimeAfter(now, std::min(left, kCronRecheck));
}

void ActorTimers::Tell(Turn& turn, Timer& timer) {
  Envelope* envelope = timer.source->Make(/*last=*/timer.kind == TimerKind::kOnce);
  EnvelopeExtra& extra = ExtraOf(*envelope);
  extra.sender.actor_id = turn.cell_id;
  extra.headers = timer.headers;
  extra.is_tick = true;
  extra.timer = IdOf(static_cast<Slot>(&timer - timers_.data()));
  if (timer.kind != TimerKind::kOnce) {
    if (timer.mark == nullptr) timer.mark = std::make_shared<TickMark>();
    timer.mark->Begin();
    extra.tick = timer.mark;
  } else {
    NoteLastTick(extra.timer);
  }
  const TimerId id = extra.timer;
  if (turn.cell->Post(envelope) != TellResult::kAccepted) last_ticks_.erase(id);
}

void ActorTimers::AwaitEnd(Turn& turn, Slot slot) {
  Timer& timer = timers_[slot];
  if (std::exchange(timer.waits, true)) return;
  waiting_.push_back(slot);
  timer.mark->Notify(turn.cell);
}

// Handles the timers whose last tick has ended: sends missed ticks one after the other, and starts
// fixed delays again.
void ActorTimers::SettleWaiting(Turn& turn, Time now) {
  for (size_t i = 0; i < waiting_.size();) {
    const Slot slot = waiting_[i];
    Timer& timer = timers_[slot];
    if (timer.mark->under_way()) {
      ++i;
      continue;
    }
    if (timer.owed > 0) {
      --timer.owed;  // first, because Tell() may throw
      Tell(turn, timer);
      if (timer.owed > 0) {
        ++i;
        continue;
      }
    }
    timer.waits = false;
    timer.mark->Notify(nullptr);
    waiting_.erase(waiting_.begin() + static_cast<std::ptrdiff_t>(i));
    if (timer.kind != TimerKind::kFixedDelay) continue;
    timer.due = timer.paused ? Time(timer.period) : TimeAfter(now, timer.period);
    if (!timer.paused) Push(slot);
  }
}

// Makes the alarm fire when the first timer is due. An alarm on another worker cannot be moved: a
// new one replaces it.
void ActorTimers::SetAlarm(Turn& turn) {
  const Time due = std::min(postponed_ == nullptr ? kNever : postponed_->until, FirstDue());
  if (alarm_due_ <= due) return;
  if (alarm_ == nullptr || !alarm_->Move(*turn.worker, due)) {
    alarm_.reset(CellTimer::Arm(*turn.worker, due, CellPtr<Runnable>::Share(turn.cell),
                                MailboxCell::kTimerSignal));
  }
  alarm_due_ = due;
}

void ActorTimers::Push(Slot slot) {
  timers_[slot].place = {timers_[slot].due, ++pushes_};
  queue_.try_emplace(timers_[slot].place, slot);
  timers_[slot].queued = true;
}

void ActorTimers::Take(Slot slot) {
  queue_.erase(timers_[slot].place);
  timers_[slot].queued = false;
}

void ActorTimers::Settle(Slot slot) {
  Take(slot);
  Push(slot);
}

Cell* TakeConstructingCell() {
  Turn* turn = CurrentTurn();
  return turn == nullptr ? nullptr : std::exchange(turn->constructing, nullptr);
}

namespace {

// Returns the timers of `cell` if the caller runs in a turn of it, else null.
ActorTimers* TimersOf(const Cell* cell, bool make = false) {
  const Turn* turn = CurrentTurn();
  return turn != nullptr && turn->cell == cell ? turn->cell->Timers(make) : nullptr;
}

// Returns the timers of `cell` if the caller may start another.
StatusOr<ActorTimers*> TimersToAddTo(const Cell* cell) {
  ActorTimers* const timers = TimersOf(cell, /*make=*/true);
  if (timers == nullptr) {
    return absl::FailedPreconditionError(
        "start a timer: the actor is stopping, or the caller is not its handler");
  }
  if (CallKeys* const keys = CurrentTurn()->keys) {
    if (Status noted = keys->BeforeOtherWork(); !noted.ok()) return noted;
  }
  return timers;
}

}  // namespace

StatusOr<TimerId> StartTimer(Cell* cell, TimerKind kind, Duration delay,
                             std::unique_ptr<TickSource> tick) {
  const StatusOr<ActorTimers*> timers = TimersToAddTo(cell);
  if (!timers.ok()) return timers.status();
  return (*timers)->Start(*CurrentTurn(), kind, delay, std::move(tick));
}

StatusOr<TimerId> StartCron(Cell* cell, std::string_view expression, std::string_view zone,
                            std::unique_ptr<TickSource> tick) {
  StatusOr<CronSchedule> schedule = CronSchedule::Parse(expression, zone);
  if (!schedule.ok()) return schedule.status();
  if (Status steps = CheckCronSteps(expression); !steps.ok()) return steps;
  if (Status days = CheckCronDays(expression); !days.ok()) return days;
  const StatusOr<ActorTimers*> timers = TimersToAddTo(cell);
  if (!timers.ok()) return timers.status();
  return (*timers)->StartCron(*CurrentTurn(), *std::move(schedule), std::move(tick));
}

bool CancelTimer(Cell* cell, TimerId id) {
  ActorTimers* timers = TimersOf(cell);
  return timers != nullptr && timers->Cancel(id);
}

bool PauseTimer(Cell* cell, TimerId id) {
  ActorTimers* timers = TimersOf(cell);
  return timers != nullptr && timers->Pause(*CurrentTurn(), id);
}

bool ResumeTimer(Cell* cell, TimerId id) {
  ActorTimers* timers = TimersOf(cell);
  return timers != nullptr && timers->Resume(*CurrentTurn(), id);
}

std::vector<TimerInfo> ListTimers(Cell* cell) {
  const ActorTimers* timers = TimersOf(cell);
  return timers == nullptr ? std::vector<TimerInfo>() : timers->List(*CurrentTurn());
}

}  // namespace quern::internal
