#include "delivery/send_window.h"

#include <algorithm>
#include <utility>

#include "delivery/retry.h"
#include "delivery/tickets.h"
#include "quern/runtime/check.h"
#include "quern/support/cause.h"

namespace quern::delivery {
namespace {

// A batch on which the consumer throws is sent again in so many parts. Halves would cost the consumer more
// restarts, and single messages would make each rare exception cost hundreds of batches.
constexpr size_t kPartsOfFailedBatch = 8;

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
  for (size_t i = 0; i < record.messages.size(); ++i)
    Push(std::move(record.messages[i]), record.SignAt(i));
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

uint64_t SendWindow::Push(std::string bytes, internal::Sign sign) {
  QUERN_DCHECK(abandoned_ == 0);
  bytes_ += bytes.size() + kWindowEntryBytes;
  messages_.push_back({std::move(bytes), sign});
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

std::optional<Parcel> SendWindow::Next(Time now, size_t messages_max) {
  QUERN_DCHECK(sent_ <= released_ && released_ + 1 - first_ <= messages_.size() + abandoned_);
  QUERN_DCHECK(messages_.empty() == (bytes_ == 0));
  if (now < due() || !to_park_.ok()) return std::nullopt;
  asked_ = true;
  asked_messages_ = 0;
  return Extend(messages_max);
}

Parcel SendWindow::Extend(size_t messages_max) {
  QUERN_DCHECK(asked_);
  const uint64_t former_end = first_ - 1 + asked_messages_;
  asked_messages_ = std::max(asked_messages_, NextBatchSize(messages_max));
  const uint64_t end = first_ - 1 + asked_messages_;
  if (sent_ > former_end) stats_.resent += std::min(sent_, end) - former_end;
  sent_ = std::max(sent_, end);
  return Slice(asked_messages_);
}

size_t SendWindow::NextBatchSize(size_t messages_max) const {
  if (probing_) return 0;
  if (first_ <= suspects_until_) messages_max = std::min(messages_max, suspects_per_batch_);
  const size_t limit = std::min<size_t>(messages_max, released_ + 1 - first_);
  size_t count = 1;
  for (size_t bytes = messages_[0].bytes.size(); count < limit; ++count) {
    bytes += messages_[count].bytes.size();
    if (bytes > kBatchBytesMax) break;
  }
  return count;
}

Parcel SendWindow::Slice(size_t count) const {
  Parcel parcel{.stream = stream_, .first = first_, .ticket = ticket_, .since = since_};
  parcel.messages.reserve(count);
  for (size_t i = 0; i < count; ++i) parcel.Add(messages_[i].bytes, messages_[i].sign);
  return parcel;
}

SendWindow::Message SendWindow::PopFront() {
  QUERN_DCHECK(!messages_.empty() && first_ <= released_);
  Message message = std::move(messages_.front());
  messages_.pop_front();
  bytes_ -= message.bytes.size() + kWindowEntryBytes;
  ++first_;
  return message;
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
    Pause(absl::FailedPreconditionError(
              "the consumer confirms nothing: it must return the result of Marks::Apply()"),
          now);
  }
}

void SendWindow::OnError(const Status& error, Time now) {
  Pause(error, now);
  if (MayPass(error)) return;
  if (probing_) {
    suspicion_ = absl::OkStatus();  // the consumer fails without the message, too
  } else if (asked_messages_ == 1) {
    probing_ = true;
    suspicion_ = error;
  } else {
    suspects_until_ = first_ - 1 + asked_messages_;
    suspects_per_batch_ = std::max<size_t>(asked_messages_ / kPartsOfFailedBatch, 1);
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
  auto [bytes, sign] = PopFront();
  outcome->given_up = {sequence, std::move(bytes), GivenUpAfter(tries_, why), sign};
  ++stats_.given_up;
  suspects_until_ = 0;
  NoteProgress();
}

std::optional<Overdue> SendWindow::NextToPark(Time now) {
  if (now < due() || to_park_.ok()) return std::nullopt;
  asked_ = true;
  return Overdue{stream_, first_,   messages_.front().bytes,
                 tries_,  to_park_, messages_.front().sign};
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
  suspects_until_ = 0;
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
    auto& [bytes, sign] = messages_[i];
    if (first_ + i > sequence) given_up.push_back({first_ + i, std::move(bytes), why, sign});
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
