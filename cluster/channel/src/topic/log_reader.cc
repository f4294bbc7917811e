#include "topic/log_reader.h"

#include <algorithm>
#include <vector>

#include "local/passing_errors.h"
#include "quern/channel/internal/durable_checks.h"
#include "quern/channel/internal/parking.h"
#include "quern/channel/topic_limits.h"
#include "quern/runtime/internal/message_type.h"

namespace quern::topic {

using durable_limits::kCallTimeout;

TopicStats::Subscription LogReader::Stats() const {
  TopicStats::Subscription stats = subscription_->Stats();
  stats.durable = true;
  const absl::MutexLock lock(&trouble_mutex_);
  stats.trouble = trouble_;
  return stats;
}

bool LogReader::Step() {
  if (stopping()) End();
  const bool ended = subscription_->ended();
  if (claim_ != nullptr && claim_->phase() == NameClaim::Phase::kLost) {
    Resign();
    if (claim_ != nullptr) return false;
  }
  const bool finished = role_ == Role::kReader ? StepAsReader(ended) : StepAsStandby(ended);
  if (finished) claim_.reset();
  return finished;
}

// The name is released after the last save, so that the next reader repeats as little as possible. If that
// one has begun already, the save can only make messages come again.
void LogReader::Resign() {
  subscription_->inlet().TakeBack();
  if (role_ == Role::kReader && !saving_) {
    role_ = Role::kResigning;
    if (reading_ != 0) link().With([&](DurableStore& store) { store.Cancel(reading_); });
    NoteHandled();
    if (!start_time_.has_value() && !failing_) Save();
  }
  if (reading_ != 0 || saving_ || seeking_ || parking_) return;
  role_ = Role::kStandby;
  claim_.reset();
}

bool LogReader::StepAsStandby(bool ended) {
  if (ended) return !seeking_;
  if (claim_ == nullptr) {
    SetTrouble("it waits for its name as a standby");
    claim_ = claim_name_(name_, Waker());
  }
  if (claim_->phase() != NameClaim::Phase::kHeld || seeking_ || pausing_) return false;
  seeking_ = true;
  link().With([&](DurableStore& store) {
    store.List(QueryOfName(log_, name_), kCallTimeout,
               Then([this](const StatusOr<StoreListing>& listing) { OnListed(listing); }));
  });
  return false;
}

// The reader before this one may have had another pattern.
void LogReader::OnListed(const StatusOr<StoreListing>& listing) {
  const NameUse use{name_, subscription_->interest().pattern, widened_from_};
  if (const Status fit = CheckContinues(use, log_, listing, link().WallNow()); !fit.ok()) {
    seeking_ = false;
    return listing.ok() ? subscription_->Abort(fit) : Fail(fit);
  }
  link().With([&](DurableStore& store) {
    store.LoadPosition(log_, name_, kCallTimeout, Then([this](const StatusOr<uint64_t>& position) {
                         seeking_ = false;
                         position.ok() ? TakeOver(*position) : Fail(position.status());
                       }));
  });
}

void LogReader::TakeOver(uint64_t position) {
  role_ = Role::kReader;
  ticket_base_ += next_;
  if (position != 0) {
    position_ = position;
    start_time_.reset();
  }
  next_ = position_;
  saved_ = refused_ = backlog_end_ = 0;
  last_has_failed_ = failing_ = false;
  read_.clear();
  letter_.reset();
  fates_.clear();
  copies_.clear();
  SetTrouble({});
}

bool LogReader::StepAsReader(bool ended) {
  if (start_time_.has_value()) {
    if (!ended) SeekStart();
    return ended && !seeking_;
  }
  if (unconfirmed_type_.has_value() && backlog_end_ == 0) {
    if (!ended) SeekBacklogEnd();
    return ended && !seeking_;
  }
  NoteHandled();
  if (!ended) {
    Repeat();
    if (!letter_.has_value()) Feed();
    Park();
    Read();
    if (!pausing_) Save();
    if (!pausing_) ConfirmType();
    ScheduleRefresh();
    return false;
  }
  if (reading_ != 0) link().With([&](DurableStore& store) { store.Cancel(reading_); });
  if (!gave_up_) Save();
  if (!gave_up_) ConfirmType();
  return reading_ == 0 && !saving_ && !parking_;
}

// A message that an actor or grain has given up comes again at the next start, unless a later one is
// handled or the position is refreshed.
void LogReader::NoteHandled() {
  std::vector<channel::Handled> handled;
  subscription_->inlet().TakeHandled(&handled);
  for (const auto& [ticket, status] : handled) {
    if (Settle(ticket, status) || ticket <= ticket_base_) continue;
    fates_[ticket - ticket_base_] = status.ok() ? Fate::kHandled : Fate::kFailed;
  }
  for (; !fates_.empty() && fates_.begin()->second != Fate::kOpen; fates_.erase(fates_.begin())) {
    const auto [sequence, fate] = *fates_.begin();
    last_has_failed_ = fate == Fate::kFailed;
    if (!last_has_failed_) position_ = sequence + 1;
  }
  if (fates_.empty() && read_.empty() && !last_has_failed_) position_ = next_;
}

bool LogReader::Settle(uint64_t ticket, const Status& result) {
  const auto found = copies_.find(ticket);
  if (found == copies_.end()) return false;
  Copy& copy = found->second;
  if (result.ok()) {
    if (copy.refusals > 0) --refused_;
    copies_.erase(found);
    return false;
  }
  if (copy.refusals++ == 0) ++refused_;
  if (subscription_->ended()) return true;  // to the next subscription of this name
  if (copy.refusals == topic_limits::kRedeliveryTriesQuiet) {
    subscription_->WarnOfRefusals(copy.stored.sequence, result);
  }
  link().After(RedeliveryPause(copy.refusals), Then([this, ticket] { due_.push_back(ticket); }));
  return true;
}

void LogReader::Repeat() {
  for (; !due_.empty() && subscription_->inlet().Room(/*wake_after=*/1) > 0; due_.pop_front()) {
    const auto copy = copies_.find(due_.front());  // TakeOver() may have dropped it
    if (copy != copies_.end()) Deliver(copy->second.stored, due_.front());
  }
}

bool LogReader::Deliver(const StoredRecord& stored, uint64_t ticket) {
  const auto& [type, bytes, id, topic, sign] = stored.record;
  return subscription_->Deliver(
      {.topic = topic, .type = type, .value = bytes, .log_sequence = stored.sequence, .sign = sign},
      rewinds_, ticket);
}

void LogReader::Feed() {
  const Interest& interest = subscription_->interest();
  for (; !read_.empty(); read_.pop_front()) {
    const auto& [type, bytes, id, topic, sign] = read_.front().record;
    const uint64_t sequence = read_.front().sequence;
    if (type != interest.type) {
      ++subscription_->totals().other_type;
      if (topic != interest.pattern && sequence >= backlog_end_) continue;
      std::string why = "a message has the type " + durable::Quote(type);
      if (topic != interest.pattern)
        why += ", which this name may have read before its type was noted";
      SetTrouble(why);
      if (subscription_->parks()) {
        letter_ = subscription_->LetterOf(read_.front(), absl::DataLossError(why));
        return;
      }
      subscription_->Lose(1);
      continue;
    }
    if (absl::IsUnavailable(internal::MessageType::Check(type, bytes)))
      return Pause(durable_limits::kFailurePause);
    if (subscription_->inlet().Room(/*wake_after=*/1) == 0) return;
    if (fates_.size() >= topic_limits::kUnhandledMax || refused_ >= topic_limits::kReadBatch)
      return;
    const uint64_t ticket = name_.empty() ? 0 : ticket_base_ + sequence;
    const bool delivered = Deliver(read_.front(), ticket);
    if (const Status why = subscription_->TakeMalformed(); !why.ok()) {
      letter_ = subscription_->LetterOf(read_.front(), why);
      return;
    }
    if (!delivered && subscription_->ended()) return;
    if (!delivered || ticket == 0) continue;
    fates_[sequence] = Fate::kOpen;
    if (subscription_->needs_copies()) copies_[ticket].stored = std::move(read_.front());
  }
}

// A store that can never take the letter must not stop the subscription for good.
void LogReader::Park() {
  if (!letter_.has_value() || parking_ || pausing_) return;
  parking_ = true;
  const QueueSpec queue{std::string(durable::kParkedQueue), std::string(durable::kParkedType)};
  link().With([&](DurableStore& store) {
    store.AddDeadLetter(queue, *letter_, kCallTimeout,
                        Then([this](const StatusOr<DurableWrite>& written) {
                          parking_ = false;
                          if (channel::MayPass(written.status())) return Fail(written.status());
                          subscription_->NoteParked(*letter_, written.status());
                          letter_.reset();
                          read_.pop_front();
                        }));
  });
}

// The wait has several steps, because the wall clock may be set, and because a timer keeps the
// reader alive.
void LogReader::SeekStart() {
  if (seeking_ || pausing_) return;
  if (const WallTime now = link().WallNow(); now < *start_time_) {
    return Pause(std::min<Duration>(*start_time_ - now, durable_limits::kPollWait));
  }
  seeking_ = true;
  link().With([&](DurableStore& store) {
    store.Seek(log_, *start_time_, kCallTimeout, Then([this](const StatusOr<uint64_t>& from) {
                 seeking_ = false;
                 if (!from.ok()) return Fail(from.status());
                 if (std::exchange(failing_, false)) SetTrouble({});
                 start_time_.reset();
                 next_ = position_ = *from;
                 saved_ = 0;
               }));
  });
}

void LogReader::SeekBacklogEnd() {
  if (seeking_ || pausing_) return;
  seeking_ = true;
  link().With([&](DurableStore& store) {
    store.Seek(log_, WallTime::max(), kCallTimeout, Then([this](const StatusOr<uint64_t>& end) {
                 seeking_ = false;
                 if (!end.ok()) return Fail(end.status());
                 backlog_end_ = *end;
               }));
  });
}

// The saved position must have passed the backlog, or the next reader would skip the rest of it.
void LogReader::ConfirmType() {
  if (!unconfirmed_type_.has_value() || saving_ || saved_ < backlog_end_) return;
  saving_ = true;
  link().With([&](DurableStore& store) {
    store.SavePosition(log_, unconfirmed_type_->name, unconfirmed_type_->value, kCallTimeout,
                       Then([this](const Status& result) {
                         saving_ = false;
                         if (result.ok()) return unconfirmed_type_.reset();
                         gave_up_ = subscription_->ended();
                         Fail(result);
                       }));
  });
}

void LogReader::Read() {
  if (reading_ != 0 || pausing_ || !read_.empty()) return;
  link().With([&](DurableStore& store) {
    reading_ = store.Read(log_,
                          {.pattern = subscription_->interest().pattern,
                           .from = next_,
                           .count = topic_limits::kReadBatch,
                           .wait = durable_limits::kPollWait},
                          kCallTimeout, Then([this](auto batch) { Took(std::move(batch)); }));
  });
}

void LogReader::Took(StatusOr<LogBatch> batch) {
  reading_ = 0;
  if (!batch.ok()) return Fail(batch.status());
  if (std::exchange(failing_, false)) SetTrouble({});
  subscription_->Lose(batch->expired);
  if (batch->expired > 0) overtaken_at_ = link().Now();
  if (batch->expired > 0 && ends_at_gap_) return subscription_->Abort(Overtaken(name_));
  if (batch->next < next_) Rewind(batch->next);
  next_ = batch->next;
  read_.assign(std::move_iterator(batch->records.begin()),
               std::move_iterator(batch->records.end()));
}

// The store has lost its records from `next` on, and has given their sequences to new ones.
void LogReader::Rewind(uint64_t next) {
  ++rewinds_;
  ticket_base_ += next_;
  position_ = std::min(position_, next);
  saved_ = 0;  // it may be lost as well
  fates_.clear();
  last_has_failed_ = false;
}

void LogReader::Save() {
  if (name_.empty() || saving_ || position_ == saved_) return;
  saving_ = true;
  saved_at_ = link().Now();
  link().With([&](DurableStore& store) {
    store.SaveSubscriber(log_, {name_, position_, subscription_->interest().pattern}, kCallTimeout,
                         Then([this, position = position_](const Status& result) {
                           saving_ = false;
                           if (result.ok()) {
                             saved_ = position;
                           } else {
                             gave_up_ = subscription_->ended();
                             Fail(result);
                           }
                         }));
  });
}

// The time of a position shows publishers that its name is in use. A message that was given up must
// not hold the log, so the position then passes it. The timer keeps the reader alive, so it is short.
void LogReader::ScheduleRefresh() {
  if (name_.empty() || log_.protect_names_for == Duration::zero() || refreshing_) return;
  refreshing_ = true;
  const Duration interval = std::clamp(log_.protect_names_for / 4, durable_limits::kFailurePause,
                                       topic_limits::kPositionRefreshInterval);
  link().After(std::min(interval, durable_limits::kPollWait), Then([this, interval] {
                 refreshing_ = false;
                 if (subscription_->ended() || link().Now() - saved_at_ < interval) return;
                 saved_ = 0;
                 last_has_failed_ = false;
               }));
}

void LogReader::Fail(const Status& why) {
  failing_ = true;
  SetTrouble(std::string(why.message()));
  Pause(durable_limits::kFailurePause);
}

void LogReader::Pause(Duration pause) {
  if (std::exchange(pausing_, true)) return;
  link().After(pause, Then([this] { pausing_ = false; }));
}

void LogReader::SetTrouble(std::string text) {
  const absl::MutexLock lock(&trouble_mutex_);
  trouble_ = std::move(text);
}

}  // namespace quern::topic
