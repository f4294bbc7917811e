#include "delivery/send_window.h"

#include <algorithm>
#include <utility>

#include "delivery/retry.h"
#include "delivery/tickets.h"
#include "quern/runtime/check.h"
#include "quern/support/cause.h"

namespace quern::delivery {
namespace {

// The code comes from a peer, and may be any number.
Status RefusalOf(const Confirmation& confirmation) {
  const bool known =
      confirmation.refusal_code > 0 &&
      confirmation.refusal_code <= static_cast<int>(absl::StatusCode::kUnauthenticated);
  const auto code =
      known ? static_cast<absl::StatusCode>(confirmation.refusal_code) : absl::StatusCode::kUnknown;
  return internal::WithoutReceiverCauses(support::WithWireCauses(
      {code, confirmation.refusal}, confirmation.refusal_causes.value_or("")));
}

}  // namespace

SendWindow::SendWindow(const WindowOptions& options, Parcel record)
    : options_(options),
      stream_(record.stream),
      first_(record.first),
      ticket_(record.ticket),
      since_(record.since) {
  QUERN_CHECK(first_ != 0);
  for (std::string& message : record.messages) Push(std::move(message));
  released_ = last();
  sent_ = last();  // the former window may have sent them
  if (record.refused_since.has_value() && !messages_.empty()) {
    first_try_ = options_.wall.FromStored(*record.refused_since);
  }
  if (!record.parks.value_or(false) || messages_.empty()) return;
  to_park_ = ParkedByPredecessor();
  may_be_parked_ = true;
  stored_parks_ = first_;
}

Parcel SendWindow::Record() const {
  Parcel record = Slice(messages_.size());
  if (parks() != 0) record.parks = true;
  if (refused() != 0) record.refused_since = options_.wall.ToStored(first_try_);
  return record;
}

uint64_t SendWindow::Push(std::string bytes) {
  QUERN_DCHECK(abandoned_ == 0);
  bytes_ += bytes.size() + kWindowEntryBytes;
  messages_.push_back(std::move(bytes));
  ++stats_.accepted;
  return last();
}

void SendWindow::Release(uint64_t sequence) {
  released_ = std::max(released_, std::min(sequence, last()));
}

void SendWindow::Stamp(uint64_t clock) {
  ticket_ = std::max({ticket(), clock, last(), uint64_t{1}});
  if (sent_ < first_ || !since_.has_value()) since_ = ticket_;
}

std::optional<Parcel> SendWindow::Next(Time now) {
  QUERN_DCHECK(sent_ <= released_ && released_ + 1 - first_ <= messages_.size() + abandoned_);
  QUERN_DCHECK(messages_.empty() == (bytes_ == 0));
  if (now < due() || !to_park_.ok()) return std::nullopt;
  asked_ = true;
  asked_at_ = now;
  asked_messages_ = NextBatchSize();
  const uint64_t end = first_ - 1 + asked_messages_;
  if (sent_ >= first_) stats_.resent += std::min(sent_, end) + 1 - first_;
  sent_ = std::max(sent_, end);
  return Slice(asked_messages_);
}

size_t SendWindow::NextBatchSize() const {
  if (probing_) return 0;
  if (first_ <= alone_until_) return 1;
  const size_t limit = std::min<size_t>(batch_limit_, released_ + 1 - first_);
  size_t count = 1;
  for (size_t bytes = messages_[0].size(); count < limit; ++count) {
    bytes += messages_[count].size();
    if (bytes > kBatchBytesMax) break;
  }
  return count;
}

Parcel SendWindow::Slice(size_t count) const {
  return {stream_,
          first_,
          {messages_.begin(), messages_.begin() + static_cast<ptrdiff_t>(count)},
          ticket_,
          since_};
}

std::string SendWindow::PopFront() {
  QUERN_DCHECK(!messages_.empty() && first_ <= released_);
  std::string bytes = std::move(messages_.front());
  messages_.pop_front();
  bytes_ -= bytes.size() + kWindowEntryBytes;
  ++first_;
  return bytes;
}

SendWindow::Outcome SendWindow::OnAnswer(const StatusOr<Confirmation>& answer, Time now) {
  QUERN_CHECK(asked_);
  asked_ = false;
  if (ticket_.has_value()) ticket_ = std::max(*ticket_, TicketNeeded(answer));
  Outcome outcome;
  if (!answer.ok()) {
    OnError(answer.status(), now);
  } else if (answer->mark > released_) {
    outcome.superseded = true;
  } else {
    OnConfirmation(*answer, now, &outcome);
  }
  return outcome;
}

void SendWindow::OnConfirmation(const Confirmation& confirmation, Time now, Outcome* outcome) {
  const bool probed = std::exchange(probing_, false);
  const Status suspicion = std::exchange(suspicion_, absl::OkStatus());
  stats_.duplicates += confirmation.duplicates;
  awaits_close_ = confirmation.awaits_close.value_or(false);
  const bool progress = confirmation.mark >= first_;
  if (progress) {
    stats_.confirmed += confirmation.mark + 1 - first_;
    while (first_ <= confirmation.mark) PopFront();
    outcome->confirmed = confirmation.mark;
    NoteProgress();
  }
  if (confirmation.refusal_code != 0 && first_ <= released_) {
    const Status refusal = RefusalOf(confirmation);
    return MayPass(refusal) ? Pause(refusal, now) : Blame(refusal, now, outcome);
  }
  if (probed) {
    if (!progress && !suspicion.ok()) Blame(suspicion, now, outcome);
    return;
  }
  if (!progress) {
    return Pause(absl::FailedPreconditionError(
                     "the consumer confirms nothing: it must return the result of Marks::Apply()"),
                 now);
  }
  // A batch holds up the other messages of its consumer, and must end well within the timeout.
  if (now - asked_at_ > options_.confirm_timeout / 4) {
    batch_limit_ = std::max<size_t>(asked_messages_ / 2, 1);
  } else if (asked_messages_ == batch_limit_) {
    batch_limit_ = std::min(batch_limit_ * 2, kBatchMessagesMax);
  }
}

void SendWindow::OnError(const Status& error, Time now) {
  // A slow consumer answers a single message, which it has applied, in time. A whole batch might time
  // out again and again.
  batch_limit_ = 1;
  Pause(error, now);
  if (MayPass(error)) return;
  if (probing_) {
    suspicion_ = absl::OkStatus();  // the consumer fails without the message, too
  } else if (asked_messages_ == 1) {
    probing_ = true;
    suspicion_ = error;
  } else {
    alone_until_ = first_ - 1 + asked_messages_;
  }
}

void SendWindow::Blame(const Status& why, Time now, Outcome* outcome) {
  ++tries_;
  first_try_ = std::min(first_try_, now);
  if (options_.tries == 0 || tries_ < options_.tries) {
    if (now - first_try_ >= options_.park_after) to_park_ = why;
    return Pause(why, now);
  }
  const uint64_t sequence = first_;
  outcome->given_up = {sequence, PopFront(), GivenUpAfter(tries_, why)};
  ++stats_.given_up;
  alone_until_ = 0;
  NoteProgress();
}

std::optional<Overdue> SendWindow::NextToPark(Time now) {
  if (now < due() || to_park_.ok()) return std::nullopt;
  asked_ = true;
  return Overdue{stream_, first_, messages_.front(), tries_, to_park_};
}

bool SendWindow::OnParked(const Status& parked, Time now) {
  QUERN_CHECK(asked_);
  asked_ = false;
  if (abandoned_ != 0) return false;
  if (!parked.ok()) {
    Pause(Prefixed("park a message", parked), now);
    may_be_parked_ = MayBeParked(may_be_parked_, parked);
    if (!may_be_parked_) to_park_ = absl::OkStatus();
    return false;
  }
  PopFront();
  ++stats_.parked;
  to_park_ = absl::OkStatus();
  may_be_parked_ = false;
  alone_until_ = 0;
  NoteProgress();
  return true;
}

void SendWindow::Pause(const Status& why, Time now) {
  if (failures_++ == 0) failing_since_ = now;
  paused_until_ = TimeAfter(now, PauseAfter(failures_, stream_));
  stats_.last_error = why;
}

void SendWindow::NoteProgress() {
  tries_ = 0;
  first_try_ = kNever;
  failures_ = 0;
  paused_until_ = Time::min();
  stats_.last_error = absl::OkStatus();
}

void SendWindow::ForgetFailures() {
  NoteProgress();
  suspicion_ = absl::OkStatus();
}

std::vector<GivenUp> SendWindow::Abandon(uint64_t sequence, const Status& why) {
  std::vector<GivenUp> given_up;
  for (size_t i = 0; i < messages_.size(); ++i) {
    if (first_ + i > sequence) given_up.push_back({first_ + i, std::move(messages_[i]), why});
  }
  stats_.given_up += given_up.size();
  abandoned_ = messages_.size();
  messages_.clear();
  bytes_ = 0;
  paused_until_ = kNever;
  return given_up;
}

ProducerStats SendWindow::stats() const {
  ProducerStats stats = stats_;
  stats.unconfirmed = messages_.size();
  stats.unconfirmed_bytes = bytes_ - messages_.size() * kWindowEntryBytes;
  return stats;
}

}  // namespace quern::delivery
