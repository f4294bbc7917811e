#include "state/mirror_queue.h"

#include <algorithm>

#include "quern/runtime/check.h"
#include "quern/runtime/internal/record_format.h"
#include "quern/support/backoff.h"

namespace quern::datacenter {
namespace {

constexpr Duration kWarnEvery = std::chrono::seconds(10);
// A copy waits so long for the wake-up entry that its grain has asked for.
constexpr Duration kWakeUpPatience = std::chrono::seconds(1);
constexpr Duration kWakeUpLookEvery = std::chrono::milliseconds(10);

std::pair<SaveVersion, Epoch> RankOf(const MirrorQueue::Copy& copy) {
  return {*copy.record.version, copy.epoch};
}

}  // namespace

void MirrorQueue::Add(Copy copy, Done done) {
  QUERN_DCHECK(context_.executor->IsCallerSerialized());
  const Time now = context_.Now();
  const auto [at, is_new] = entries_.try_emplace(copy.id);
  Entry& entry = at->second;
  if (is_new) ages_.insert(entry.since = now);
  if (const auto known = known_.find(copy.id); is_new && copy.found && known != known_.end()) {
    // Another node has saved since. A write at the old revision would waste two round trips.
    if (known->second.version < *copy.record.version) known_.erase(known);
  }
  if (is_new || RankOf(*entry.copy) < RankOf(copy)) {
    Replace(entry, std::move(copy));
    DueBy(entry, TimeAfter(now, context_.options.mirror_every));
  }
  if (done != nullptr) {
    entry.waiters.push_back({entry.change, std::move(done)});
    DueBy(entry, now);
  }
  ArmTimer();
  Publish();
}

void MirrorQueue::Replace(Entry& entry, Copy copy) {
  copy.record.term = 0;  // only a working copy has one
  if (entry.copy != nullptr) bytes_ -= entry.copy->record.bytes();
  bytes_ += copy.record.bytes();
  entry.copy = std::make_shared<const Copy>(std::move(copy));
  ++entry.change;
  if (entry.running) entry.next_since = std::min(entry.next_since, context_.Now());
}

void MirrorQueue::Flush(std::optional<uint64_t> term, Done done) {
  QUERN_DCHECK(context_.executor->IsCallerSerialized());
  const auto left = std::make_shared<size_t>(0);  // 0 once `done` was called
  const Done count_down = [left, done](const Status& status) {
    if (*left == 0) return;
    *left = status.ok() ? *left - 1 : 0;
    if (*left == 0) done(status);
  };
  for (auto& [id, entry] : entries_) {
    if (term.has_value() && entry.copy->epoch.home_term != *term) continue;
    ++*left;
    entry.waiters.push_back({entry.change, count_down});
    DueBy(entry, context_.Now());
  }
  if (*left == 0) return done(absl::OkStatus());
  ArmTimer();
}

void MirrorQueue::Remember(const StateClaim& claim, const SaveVersion& version) {
  if (known_.size() >= kMirrorRecordsCachedMax && !known_.contains(claim.id)) {
    known_.erase(known_.begin());
  }
  known_.insert_or_assign(claim.id, Known{claim.epoch, claim.revision, version});
}

bool MirrorQueue::full() const {
  return entries_.size() >= context_.options.pending_max ||
         bytes_ >= context_.options.pending_bytes_max;
}

// ---- When copies begin

// An entry whose attempt has failed keeps its pause.
void MirrorQueue::DueBy(Entry& entry, Time due) {
  if (entry.running) {
    entry.due = std::min(entry.due, due);
  } else if (!entry.failed) {
    due_.erase({entry.due, entry.copy->id});
    entry.due = std::min(entry.due, due);
    due_.emplace(entry.due, entry.copy->id);
  }
}

// Saves wait while the queue is full, so then it does not wait for `mirror_every`.
void MirrorQueue::StartDue() {
  while (!due_.empty() && running_ < kMirrorCopiesMax) {
    Entry& entry = entries_.at(due_.begin()->second);
    if (entry.due > context_.Now() && (entry.failed || !full())) break;
    due_.erase(due_.begin());
    ++running_;
    entry.running = true;
    entry.due = entry.next_since = kNever;
    Begin({entry.copy, entry.change});
  }
  ArmTimer();
}

void MirrorQueue::ArmTimer() {
  if (due_.empty() || running_ >= kMirrorCopiesMax) return;
  const auto& [due, id] = *due_.begin();
  const Time now = context_.Now();
  const Time at = full() && !entries_.at(id).failed ? now : std::max(due, now);
  if (at >= timer_at_) return;
  if (timer_at_ != kNever) context_.executor->Cancel(timer_);
  timer_at_ = at;
  timer_ = context_.executor->PostAfter(at - now, [this] {
    timer_at_ = kNever;
    StartDue();
  });
}

// ---- One attempt

void MirrorQueue::Begin(const Attempt& attempt) {
  const Copy& copy = *attempt.copy;
  const auto known = known_.find(copy.id);
  if (known != known_.end() && known->second.version >= *copy.record.version) {
    return context_.executor->Post([this, attempt] { End(attempt, Outcome::kPresent); });
  }
  if (copy.found) return Read(attempt);
  if (known == known_.end() || known->second.epoch > copy.epoch) return Claim(attempt);
  AwaitWakeUp(attempt, known->second.revision);
}

// A stale read shows a lower version, so it can only cause a claim that was not needed.
void MirrorQueue::Read(const Attempt& attempt) {
  const auto read = [this, attempt](const StatusOr<StoredState>& stored) {
    if (!stored.ok()) return End(attempt, stored.status());
    const HomeRecord there = HomeRecord::Decode(stored->exists, stored->snapshot);
    if (there.version >= attempt.copy->record.version) return End(attempt, Outcome::kPresent);
    Claim(attempt);
  };
  context_.FindGlobal(attempt.copy->id, kMirrorTimeout,
                      context_.executor->Wrap<StatusOr<StoredState>>(read));
}

void MirrorQueue::Claim(const Attempt& attempt) {
  const auto claimed = [this, attempt](const StatusOr<ClaimedState>& state) {
    // A claim that has lost every race until its timeout is ABORTED, too. Only a read tells them apart.
    if (absl::IsAborted(state.status())) return Confirm(attempt, state.status());
    if (!state.ok()) return End(attempt, state.status());
    const HomeRecord there = HomeRecord::Decode(state->exists, state->snapshot);
    if (there.version < attempt.copy->record.version)
      return AwaitWakeUp(attempt, state->claim.revision);
    Remember(state->claim, *there.version);
    End(attempt, Outcome::kPresent);
  };
  context_.copies.Claim(attempt.copy->id, attempt.copy->epoch, kMirrorTimeout,
                        context_.executor->Wrap<StatusOr<ClaimedState>>(claimed));
}

void MirrorQueue::Confirm(const Attempt& attempt, const Status& refusal) {
  const auto read = [this, attempt, refusal](const StatusOr<StoredState>& stored) {
    if (!stored.ok() || stored->epoch <= attempt.copy->epoch) return End(attempt, refusal);
    End(attempt, Outcome::kSuperseded);
  };
  context_.FindGlobal(attempt.copy->id, kMirrorTimeout,
                      context_.executor->Wrap<StatusOr<StoredState>>(read));
}

// The node that has saved a state that was found may have crashed before its entry was stored. A flush does not
// wait for a shard, which ends when its home moves.
void MirrorQueue::AwaitWakeUp(const Attempt& attempt, uint64_t revision) {
  const Copy& copy = *attempt.copy;
  const auto debt = context_.owed_wake_ups->Find(copy.id);
  if ((!debt.has_value() && !copy.found) || !quern::internal::WakeUpOf(copy.record.snapshot)) {
    return Write(attempt, revision);
  }
  const Entry& entry = entries_.at(copy.id);
  if (debt.has_value() && debt->under_way && entry.waiters.empty() &&
      context_.Now() - entry.since < kWakeUpPatience) {
    context_.executor->PostAfter(kWakeUpLookEvery,
                                 [this, attempt, revision] { AwaitWakeUp(attempt, revision); });
    return;
  }
  notes_.Add(copy.id, [this, attempt, revision, debt](const Status& noted) {
    if (!noted.ok()) return End(attempt, noted);
    if (debt.has_value()) context_.owed_wake_ups->Settle(attempt.copy->id, debt->number, true);
    Write(attempt, revision);
  });
}

void MirrorQueue::Write(const Attempt& attempt, uint64_t revision) {
  const Copy& copy = *attempt.copy;
  const auto saved = [this, attempt](const StatusOr<StateClaim>& claim) {
    if (claim.ok()) {
      Remember(*claim, *attempt.copy->record.version);
      return End(attempt, Outcome::kCopied);
    }
    const bool was_known = known_.erase(attempt.copy->id) > 0;
    if (was_known && absl::IsAborted(claim.status())) return Claim(attempt);
    End(attempt, claim.status());
  };
  context_.copies.Save({copy.id, copy.epoch, revision}, copy.record.Encode(), kMirrorTimeout,
                       context_.executor->Wrap<StatusOr<StateClaim>>(saved));
}

// A race with another node's copy is no failure for the waiters: the next attempt decides.
void MirrorQueue::End(const Attempt& attempt, const StatusOr<Outcome>& outcome) {
  const GrainId& id = attempt.copy->id;
  Entry& entry = entries_.at(id);
  --running_;
  entry.running = false;
  entry.failed = !outcome.ok();
  std::vector<Done> answered;
  std::erase_if(entry.waiters, [&](Waiter& waiter) {
    const bool ends =
        outcome.ok() ? waiter.change <= attempt.change : !absl::IsAborted(outcome.status());
    if (ends) answered.push_back(std::move(waiter.done));
    return ends;
  });
  if (outcome.ok()) ages_.erase(ages_.find(entry.since));
  if (outcome.ok() && entry.change == attempt.change) {
    bytes_ -= entry.copy->record.bytes();
    entries_.erase(id);
  } else {
    if (outcome.ok()) {
      ages_.insert(entry.since = entry.next_since);
    } else {  // the jitter separates nodes that race for one record
      entry.due =
          TimeAfter(context_.Now(), support::Jittered(kMirrorRetryPause, *context_.options.random));
    }
    due_.emplace(entry.due, id);
  }
  Count(id, outcome);
  Publish();
  StartDue();
  for (const Done& done : answered) done(outcome.status());
}

// ---- Counters

void MirrorQueue::Count(const GrainId& id, const StatusOr<Outcome>& outcome) {
  if (!outcome.ok() && !absl::IsAborted(outcome.status()) && context_.Now() >= warn_again_) {
    warn_again_ = context_.Now() + kWarnEvery;
    context_.options.logger->Log(LogLevel::kWarn,
                                 "mirrored state cannot be copied to the global control plane",
                                 {{"grain", id.ToString()},
                                  {"pending", entries_.size()},
                                  {"why", outcome.status().ToString()}});
  }
  absl::MutexLock lock(&mutex_);
  if (!outcome.ok()) {
    ++stats_.failed;
  } else if (*outcome == Outcome::kCopied) {
    ++stats_.copied;
  } else if (*outcome == Outcome::kSuperseded) {
    ++stats_.superseded;
  }
}

void MirrorQueue::Publish() {
  absl::MutexLock lock(&mutex_);
  stats_.pending = entries_.size();
  stats_.pending_bytes = bytes_;
  oldest_ = ages_.empty() ? kNever : *ages_.begin();
}

MirrorStats MirrorQueue::stats() const {
  absl::MutexLock lock(&mutex_);
  MirrorStats stats = stats_;
  if (oldest_ != kNever) stats.lag = context_.Now() - oldest_;
  return stats;
}

}  // namespace quern::datacenter
