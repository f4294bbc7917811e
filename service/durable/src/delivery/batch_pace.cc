#include "delivery/batch_pace.h"

#include <chrono>
#include <utility>

#include "delivery/retry.h"
#include "quern/runtime/internal/cause.h"

namespace quern::delivery {
namespace {

constexpr Duration kPaceLessonLasts = std::chrono::minutes(1);

// Returns `count` times `part` / `whole`, and at least 1.
size_t ShareOfCount(size_t count, Duration part, Duration whole) {
  const double share = std::chrono::duration<double>(part) / whole;
  return std::max<size_t>(static_cast<size_t>(static_cast<double>(count) * share), 1);
}

}  // namespace

BatchPace::Trip BatchPace::Begin(const Sender& sender, Time now) {
  const bool measures = wants_base_ && under_way_ == 0;
  return {.number = ++last_trip_,
          .position = ++under_way_,
          .messages_max = measures ? 1 : std::min(messages_max_, sender.messages_max),
          .began = now,
          .measures = measures};
}

void BatchPace::Drop(const Trip& trip) {
  --under_way_;
  if (trip.measures) wants_base_ = false;
}

void BatchPace::End(const Trip& trip, Sender& sender, size_t messages,
                    const StatusOr<Confirmation>& answer, Time now) {
  Drop(trip);
  if (!answer.ok()) return OnError(trip, sender, messages, answer.status(), now);
  answered_at_ = now;
  ++successes_;
  sender.failed_at.reset();
  // The consumer has done less work for other batches than their size suggests.
  const bool is_whole = messages != 0 && answer->refusal_code == 0 && answer->duplicates == 0;
  const Duration took = now - trip.began;
  if (is_whole && messages == 1 && trip.position == 1) {
    base_ = std::min(took, timeout_ / 4 * 3);
    base_valid_until_ = TimeAfter(now, kPaceLessonLasts);
  } else if (is_whole) {
    base_ = std::min(base_, took);
  }
  const Duration excess = took - base_;
  const bool is_late = excess > Allowance();
  if (is_whole && trip.position == 1 && excess > Allowance() / 3 && now >= base_valid_until_ &&
      !IsOutdated(trip) && (messages == messages_max_ || under_way_ != 0 || slots_ == 1)) {
    wants_base_ = true;
    cut_at_ = last_trip_;
  } else if (is_late) {
    OnLate(trip, messages, excess);
  } else if (is_whole) {
    if (messages == sender.messages_max) sender.messages_max *= 2;
    OnTimely(trip, messages, took, now);
  }
}

// An error that does not pass is about a message, which the SendWindow searches.
void BatchPace::OnError(const Trip& trip, Sender& sender, size_t messages, const Status& error,
                        Time now) {
  if (!MayPass(error)) return;
  const bool has_timed_out = absl::IsDeadlineExceeded(error);
  if (has_timed_out && trip.number <= cut_at_) return;  // it was in a queue that has been cut since
  const bool is_refused = internal::HasCause(error, internal::ErrorCause::kOverloaded);
  if (!is_refused &&
      std::exchange(sender.failed_at, successes_).value_or(successes_) != successes_) {
    sender.messages_max = std::max<size_t>(messages / 4, 1);
    return;
  }
  if (IsOutdated(trip)) return;
  cut_at_ = last_trip_;
  if (is_refused || (trip.position > 1 && (has_timed_out || absl::IsResourceExhausted(error)))) {
    slots_ = std::clamp<size_t>(trip.position / (has_timed_out ? 8 : 2), 1, slots_);
    return;
  }
  // A slow consumer answers a single message, which it has applied, in time. A whole batch might
  // fail again and again.
  messages_max_ = has_timed_out ? 1 : std::max<size_t>(messages / 4, 1);
  if (has_timed_out && messages > 1) careful_until_ = TimeAfter(now, kPaceLessonLasts);
}

void BatchPace::OnLate(const Trip& trip, size_t messages, Duration excess) {
  if (IsOutdated(trip)) return;
  if (trip.position > 1) return CutSlots(trip, excess);
  cut_at_ = last_trip_;
  messages_max_ = std::min(messages_max_, ShareOfCount(messages, Allowance() / 4 * 3, excess));
}

// The slots fall so far that the next answers are quick enough to let the batches grow.
void BatchPace::CutSlots(const Trip& trip, Duration excess) {
  cut_at_ = last_trip_;
  slots_ = std::min(slots_, ShareOfCount(trip.position, Allowance() / 3, excess));
}

// Larger batches come before more slots, because they save the consumer work.
void BatchPace::OnTimely(const Trip& trip, size_t messages, Duration took, Time now) {
  timely_ = std::max(timely_, trip.number);
  if (trip.number <= cut_at_ || trip.measures) return;
  const Duration excess = took - base_;
  const bool is_full = messages == trip.messages_max && messages < kBatchMessagesMax;
  if (is_full && excess <= Allowance() / 2) {
    if (took > timeout_ / 2 && now < careful_until_) return;
    const size_t factor = took <= Allowance() / 8 ? 4 : 2;
    messages_max_ = std::clamp(factor * messages, messages_max_, kBatchMessagesMax);
    return;
  }
  if (is_full && trip.position > 1 && now >= next_trial_) {
    next_trial_ = TimeAfter(now, kPaceLessonLasts);
    return CutSlots(trip, excess);
  }
  if (2 * trip.position <= slots_ || slots_ == slots_max_) return;
  // Full batches try more slots until an answer is late, because the consumer may handle several at once.
  const auto slots = static_cast<double>(slots_ + 1) / static_cast<double>(trip.position);
  if (is_full || excess * slots <= Allowance() * 0.75) ++slots_;
}

}  // namespace quern::delivery
