#include "durable/job_taker.h"

#include <algorithm>
#include <ranges>

#include "local/passing_errors.h"
#include "quern/channel/internal/durable_checks.h"
#include "quern/runtime/internal/message_type.h"

namespace quern::durable {

using durable_limits::kCallTimeout;
using enum Settlement::Kind;

bool JobTaker::Step() {
  const bool closed = stopping() || inlet_->state().closed;
  if (closed) inlet_->TakeBack();
  SettleHandled();
  if (take_ == 0) {
    for (const Held& held : std::exchange(returning_, {})) GiveBack(held);
  }
  if (!closed) {
    Offer();
    Take();
    Extend();
    ScheduleReview();
    return false;
  }
  if (take_ != 0) {
    link().With([&](DurableStore& store) { store.Cancel(take_); });
    return false;
  }
  for (const auto& [ticket, held] : std::exchange(held_, {})) GiveBack(held);
  if (writes_ > 0) return false;
  inlet_->Unbind();
  return true;
}

void JobTaker::SettleHandled() {
  std::vector<channel::Handled> handled;
  inlet_->TakeHandled(&handled);
  for (const auto& [ticket, status] : handled) {
    const auto held = held_.extract(ticket);
    if (held.empty()) continue;
    on_demand_ = false;
    settles_late_ |= link().Now() >= held.mapped().hidden_until;
    if (settles_late_ && !std::exchange(has_been_late_, true)) {
      logger_.Log(
          LogLevel::kWarn, "a job has outlasted its visibility, and may run again",
          {{"channel", queue_.name},
           {"advice",
            ExtensionLimit() > Duration::zero()
                ? "It ran beyond extend_up_to, or the store was away: raise that, or visibility."
                : "Raise visibility, or set extend_up_to."}});
    }
    if (status.ok()) {
      Settle(held.mapped(), {.kind = kDone});
    } else if (link().Now() < held.mapped().hidden_until) {
      Fail(ticket, std::move(held.mapped()), status);
    }
  }
}

int JobTaker::TriesOf(const Held& held) const {
  return automatic() ? held.history.tries + held.history.OwnTries(held.job) : held.job.tries;
}

void JobTaker::Fail(uint64_t ticket, Held held, const Status& why) {
  if (automatic() && held.history.Excuse(why, link().WallNow())) return Postpone(ticket, held, why);
  if (TriesOf(held) >= (automatic() ? kDurableTriesDefault : queue_.tries_max)) {
    return Bury(std::move(held), why.ToString());
  }
  Settle(held, {.kind = kRetry, .delay = inlet_->options().retry_delay, .reason = why.ToString()});
}

void JobTaker::Postpone(uint64_t ticket, const Held& held, const Status& why) {
  Replace(held, ticket);
  const Duration delay = held.history.Delay(inlet_->options().retry_delay);
  if (delay < durable_limits::kPostponementMax) return;
  if (on_stalled_ != nullptr) on_stalled_(queue_.name, delay + kStalledWarningAfter);
  if (link().Now() < next_warning_) return;
  next_warning_ = TimeAfter(link().Now(), durable_limits::kParkedLogInterval);
  logger_.Log(LogLevel::kWarn, "a durable channel repeats a job until its error passes",
              {{"channel", queue_.name}, {"sequence", held.history.first_sequence}, {"why", why}});
}

// The job stays hidden, and is offered again under a new ticket. A verdict would cost it a try.
void JobTaker::Rest(uint64_t ticket, Held held) {
  const Duration delay =
      std::min(held.history.Delay(inlet_->options().retry_delay), queue_.visibility / 3);
  held.read = true;
  if (link().Now() >= held.hidden_until) return;
  ExtendOne(ticket, held.job, TimeAfter(link().Now(), queue_.visibility));
  held_[ticket] = std::move(held);
  ++resting_;
  link().After(delay, Then([this, ticket] {
                 --resting_;
                 auto rested = held_.extract(ticket);
                 if (rested.empty() || link().Now() >= rested.mapped().hidden_until) return;
                 rested.key() = ++last_ticket_;
                 rested.mapped().taken = link().Now();
                 rested.mapped().read = false;
                 held_.insert(std::move(rested));
               }));
}

// The delay of a copy runs in the store, so that it survives this process and takes no room here.
bool JobTaker::Screen(const Held& held) {
  const int own_tries = held.history.OwnTries(held.job);
  if (own_tries == 0) {
    const Duration delay = held.history.Delay(inlet_->options().retry_delay);
    const Duration waited = std::clamp<Duration>(link().WallNow() - held.job.stored_at, {}, delay);
    Settle(held, {.kind = kRetry, .delay = delay - waited});
    return false;
  }
  if (own_tries <= kDurableTriesDefault && TriesOf(held) <= durable_limits::kJobTriesUnsettledMax) {
    return true;
  }
  // The crashes that have used its tries may have set its grain aside, whose refusal then postpones it.
  if (own_tries == kDurableTriesDefault + 1 && has_quarantine_ != nullptr && has_quarantine_())
    return true;
  Held spent = held;
  --spent.job.tries;
  Bury(std::move(spent), std::string(kNotSettled));
  return false;
}

void JobTaker::Offer() {
  for (auto next = held_.upper_bound(last_offered_); next != held_.end();) {
    const auto& [ticket, held] = *next;
    const StoredRecord& job = held.job;
    const channel::Incoming value{
        .bytes = job.record.bytes,
        .origin = {.sequence = held.history.first_sequence,
                   .redelivered = job.tries > 1 || held.history.postponements > 0},
        .ticket = ticket,
        .sign = job.record.sign};
    channel::Inlet::Offered offered;
    if (job.record.type == queue_.type) {
      offered.status = internal::MessageType::Check(job.record.type, job.record.bytes);
      if (absl::IsUnavailable(offered.status)) return Pause();
      if (offered.status.ok()) offered = inlet_->Offer({&value, 1}, /*wake_after=*/1);
    } else {
      offered.status = absl::DataLossError("the job has the type " + Quote(job.record.type));
    }
    if (absl::IsDataLoss(offered.status)) {
      last_offered_ = ticket;
      if (automatic() && channel::NeedsNewerProgram(offered.status)) {
        Fail(ticket, held, offered.status);
      } else {
        Bury(held, offered.status.ToString());
      }
      next = held_.erase(next);
    } else if (offered.taken == 1) {
      last_offered_ = (next++)->first;
    } else {
      return;
    }
  }
}

void JobTaker::Pause() {
  if (std::exchange(pausing_, true)) return;
  link().After(durable_limits::kFailurePause, Then([this] { pausing_ = false; }));
}

void JobTaker::Take() {
  if (settles_late_ && writes_ > 0) return;
  settles_late_ = false;
  if (take_ != 0 || pausing_ || held_.upper_bound(last_offered_) != held_.end()) return;
  const size_t slots =
      inlet_->options().prefetch + std::min(resting_, durable_limits::kRestingJobsMax);
  const size_t count =
      std::min(slots - std::min(slots, held_.size() + copying_), inlet_->Room(/*wake_after=*/1));
  if (count == 0 || (on_demand_ && !inlet_->TakeDemand())) return;
  // A store may keep the first jobs of a batch until the wait ends, as JetStream does at a consumer's
  // max_ack_pending. Their visibility must outlast that.
  const size_t wanted = on_demand_ ? 1 : count;
  const Duration wait =
      std::min(durable_limits::kPollWait, wanted > 1 ? queue_.visibility / 4 : Duration::max());
  link().With([&](DurableStore& store) {
    take_ = store.Take(queue_, wanted, wait, kCallTimeout,
                       Then([this](auto jobs) { Took(std::move(jobs)); }));
  });
}

void JobTaker::Took(StatusOr<std::vector<StoredRecord>> jobs) {
  take_ = 0;
  if (!jobs.ok()) {
    // The queue was deleted, and made anew with another type. Other failures may pass.
    if (absl::IsInvalidArgument(jobs.status())) {
      inlet_->SetSenders(0, CloseReason{.cause = CloseCause::kOtherType, .status = jobs.status()});
    }
    return Pause();
  }
  const Time now = link().Now();
  for (StoredRecord& job : *jobs) {
    const JobHistory history = JobHistory::Of(job);
    Held held{std::move(job), history, now, TimeAfter(now, queue_.visibility)};
    if (!automatic() || Screen(held)) held_[++last_ticket_] = std::move(held);
  }
}

// Returns when the first job that may be unread has a quarter of its visibility left. A job that is
// being extended has at least a third left.
Time JobTaker::NextReview() const {
  Time next = kNever;
  for (const auto& [ticket, held] : held_) {
    if (!held.read) next = std::min(next, held.hidden_until - queue_.visibility / 4);
  }
  return next;
}

void JobTaker::ScheduleReview() {
  if (reviewing_ || on_demand_) return;
  const Time due = NextReview();
  if (due == kNever) return;
  reviewing_ = true;
  // The timer keeps this task alive, so it runs no longer than a poll.
  const Duration delay = std::clamp<Duration>(due - link().Now(), {}, durable_limits::kPollWait);
  link().After(delay, Then([this] {
                 reviewing_ = false;
                 if (NextReview() <= link().Now()) GiveBackUnread();
               }));
}

void JobTaker::GiveBackUnread() {
  std::vector<uint64_t> unread = inlet_->TakeBack();
  for (auto& [ticket, held] : held_) {
    held.read = true;
    if (ticket > last_offered_) unread.push_back(ticket);
  }
  if (unread.empty()) return;
  on_demand_ = true;
  inlet_->TakeDemand();  // earlier receives do not count
  if (take_ != 0) link().With([&](DurableStore& store) { store.Cancel(take_); });
  for (const uint64_t ticket : unread) {
    if (auto held = held_.extract(ticket)) returning_.push_back(std::move(held.mapped()));
  }
}

Duration JobTaker::ExtensionLimit() const {
  const Duration chosen = inlet_->options().extend_up_to;
  if (chosen != kExtensionAutomatic) return chosen;
  return queue_.visibility == kDurableVisibilityDefault ? kDurableExtensionDefault
                                                        : Duration::zero();
}

bool JobTaker::MayExtend(const Held& held) {
  const Time now = link().Now();
  return now < held.hidden_until && now < TimeAfter(held.taken, ExtensionLimit());
}

// The buffer keeps the order, so the unread jobs are those that were offered last.
void JobTaker::NoteRead() {
  size_t unread = inlet_->Unread();
  for (auto& [ticket, held] : std::views::reverse(held_)) {
    if (ticket > last_offered_ || held.read) continue;
    held.read = unread == 0;
    if (unread > 0) --unread;
  }
}

// Three extensions fit into one visibility, so one of them may fail. By default, unread jobs are not
// extended, so that a long job does not keep them from other workers. One may then be read with a
// quarter of its visibility left, which needs a shorter interval.
void JobTaker::Extend() {
  const auto may_extend = [this](const auto& entry) { return MayExtend(entry.second); };
  if (extending_ || std::ranges::none_of(held_, may_extend)) return;
  extending_ = true;
  const bool all = inlet_->options().extend_up_to != kExtensionAutomatic;
  const Duration interval = queue_.visibility / (all ? 3 : 6);
  link().After(interval, Then([this, all, interval] {
                 extending_ = false;
                 if (!all) NoteRead();
                 const Time until = TimeAfter(link().Now(), queue_.visibility);
                 for (const auto& [ticket, held] : held_) {
                   const bool is_long = held.read && until - held.hidden_until >= interval;
                   if ((all || is_long) && MayExtend(held)) ExtendOne(ticket, held.job, until);
                 }
               }));
}

void JobTaker::ExtendOne(uint64_t ticket, const StoredRecord& job, Time until) {
  link().With([&](DurableStore& store) {
    store.Settle(queue_, {.record = {}, .sequence = job.sequence, .lease = job.lease},
                 {.kind = kExtend}, queue_.visibility / 3,
                 Then([this, ticket, until](const Status& extended) {
                   const auto held = held_.find(ticket);
                   if (extended.ok() && held != held_.end()) held->second.hidden_until = until;
                 }));
  });
}

void JobTaker::Bury(Held held, const std::string& why) {
  held.job.tries = TriesOf(held);
  logger_.Log(LogLevel::kWarn, "a job of a durable channel becomes a dead letter",
              {{"channel", queue_.name},
               {"sequence", held.history.first_sequence},
               {"tries", held.job.tries},
               {"why", why}});
  Settle(held, {.kind = kDead, .reason = why});
}

// A job that no handler has seen must not become a dead letter. In its last two tries, a copy replaces
// it: nats-server 2.9 counts one more for the pull that was just cancelled (loopAndGatherMsgs).
void JobTaker::GiveBack(const Held& held) {
  if (link().Now() >= held.hidden_until) return;
  if (held.job.tries + 1 < (automatic() ? kDurableTriesDefault : queue_.tries_max)) {
    return Settle(held, {.kind = kRetry});
  }
  Replace(held, /*ticket=*/0);
}

// The copy is stored before the job is removed, so a crash between the two loses nothing.
void JobTaker::Replace(const Held& held, uint64_t ticket) {
  JobHistory history = held.history;
  history.tries = TriesOf(held) - 1;
  DurableRecord copy = held.job.record;
  copy.id = automatic() ? history.IdOfCopy(held.job) : std::string();
  ++writes_;
  ++copying_;
  link().With([&](DurableStore& store) {
    store.Enqueue(queue_, std::move(copy), kCallTimeout,
                  Then([this, held, ticket](const StatusOr<DurableWrite>& written) {
                    --writes_;
                    --copying_;
                    if (written.ok()) return Settle(held, {.kind = kDone});
                    if (ticket != 0) Rest(ticket, held);
                  }));
  });
}

// An acknowledgement is repeated while the job is hidden. After a failure, the job comes again.
void JobTaker::Settle(const Held& held, Settlement how) {
  ++writes_;
  link().With([&](DurableStore& store) {
    const bool done = how.kind == kDone;
    store.Settle(queue_, held.job, std::move(how), kCallTimeout,
                 Then([this, held, done](const Status& result) {
                   --writes_;
                   if (!result.ok()) OnUnsettled(held, done, result);
                 }));
  });
}

void JobTaker::OnUnsettled(const Held& held, bool done, const Status& why) {
  if (!done || stopping() || link().Now() >= held.hidden_until) {
    return logger_.Log(LogLevel::kWarn,
                       "the result of a job is not stored, so the job stays queued",
                       {{"channel", queue_.name}, {"sequence", held.job.sequence}, {"why", why}});
  }
  ++writes_;
  link().After(durable_limits::kFailurePause, Then([this, held] {
                 --writes_;
                 Settle(held, {.kind = kDone});
               }));
}

}  // namespace quern::durable
