// A BatchPace is the congestion control for all senders of one System to one consumer. From the times of
// the answers it chooses how many batches are under way, and how many messages each has
// (docs/internals/durable-work.md).
//
//   if (under_way < pace.slots()) Ask(window.Extend((trip = pace.Begin(sender, now)).messages_max));
//   pace.End(trip, sender, messages, answer, later);  // or Drop(), once for each trip
//
// A late answer mostly shows a queue, which smaller batches would make longer. So it takes slots away, and
// batches shrink only if one is late by itself. A state machine without I/O. Owner only.

#ifndef QUERN_DURABLE_SRC_DELIVERY_BATCH_PACE_H_
#define QUERN_DURABLE_SRC_DELIVERY_BATCH_PACE_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "quern/delivery/batch.h"
#include "quern/delivery/limits.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern::delivery {

// The batches that the producers of a System have under way to one consumer.
inline constexpr size_t kBatchSlotsFirst = 256;
inline constexpr size_t kBatchSlotsMax = 4096;

class BatchPace {
 public:
  // The history of one sender. It gets smaller batches than the others if only its own ones fail.
  struct Sender {
    size_t messages_max = kBatchMessagesMax;
    std::optional<uint64_t> failed_at;  // the consumer's successes at its last failure in a row
  };

  // A batch under way.
  struct Trip {
    uint64_t number = 0;
    size_t position = 0;  // 1 if no other batch was under way
    size_t messages_max = 0;
    Time began;
    bool measures = false;  // it has one message, to show the fixed cost of a batch
  };

  BatchPace(Duration timeout, size_t slots_max)
      : timeout_(timeout), slots_max_(slots_max), slots_(std::min(kBatchSlotsFirst, slots_max)) {}

  // Returns how many batches may be under way.
  size_t slots() const { return wants_base_ ? 1 : slots_; }

  Trip Begin(const Sender& sender, Time now);
  // Takes the answer to a batch that had so many `messages`.
  void End(const Trip& trip, Sender& sender, size_t messages, const StatusOr<Confirmation>& answer,
           Time now);
  // Ends a trip whose answer will never be known.
  void Drop(const Trip& trip);

  // Returns true if the consumer has answered no batch since this one began.
  bool IsSilentSince(const Trip& trip) const { return answered_at_ < trip.began; }

 private:
  // Returns the time that a batch may take beyond the fixed cost.
  Duration Allowance() const { return (timeout_ - base_) / 4; }
  // Returns true if a trip says nothing about the present settings, or only about its own sender.
  bool IsOutdated(const Trip& trip) const { return trip.number <= std::max(cut_at_, timely_); }

  void OnError(const Trip& trip, Sender& sender, size_t messages, const Status& error, Time now);
  void OnLate(const Trip& trip, size_t messages, Duration excess);
  void CutSlots(const Trip& trip, Duration excess);
  void OnTimely(const Trip& trip, size_t messages, Duration took, Time now);

  const Duration timeout_;
  const size_t slots_max_;
  size_t slots_;
  size_t messages_max_ = kBatchMessagesFirst;
  size_t under_way_ = 0;

  uint64_t last_trip_ = 0;
  uint64_t cut_at_ = 0;  // the last trip before the last reduction
  uint64_t timely_ = 0;  // the latest trip that was answered in time
  uint64_t successes_ = 0;
  Time answered_at_ = Time::min();

  Duration base_{};  // the time of a batch with one message, which no smaller batch would save
  Time base_valid_until_ = Time::min();
  bool wants_base_ = false;
  Time next_trial_ = Time::min();     // of fewer slots, which shows whether batches could grow
  Time careful_until_ = Time::min();  // batches do not grow if twice their time is too long
};

}  // namespace quern::delivery

#endif  // QUERN_DURABLE_SRC_DELIVERY_BATCH_PACE_H_
