// The numbers by which Marks and their senders retire a stream (docs/internals/durable-work.md). Pure
// functions.
//
// The mark of a sender that never closes expires after a week, if the receiver has many. Expiry by
// age alone would keep a week of short-lived senders in one record.

#ifndef QUERN_DURABLE_SRC_DELIVERY_TICKETS_H_
#define QUERN_DURABLE_SRC_DELIVERY_TICKETS_H_

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string_view>

#include "quern/delivery/batch.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/grain_id.h"

namespace quern::delivery {

inline constexpr uint64_t kTicketMax = uint64_t{1} << 61;

inline uint64_t TicketAt(WallTime time) {
  const auto count = std::chrono::floor<std::chrono::microseconds>(time.time_since_epoch()).count();
  return static_cast<uint64_t>(std::max<int64_t>(count, 0));
}

// Returns the ticket with which a refused batch is repeated, or 0. It comes from a peer.
inline uint64_t TicketNeeded(const StatusOr<Confirmation>& answer) {
  const uint64_t ticket = answer.ok() ? answer->ticket_needed.value_or(0) : 0;
  return ticket <= kTicketMax / 2 ? ticket : 0;
}

inline Parcel CloseOf(uint64_t stream, uint64_t ticket) {
  return {.stream = stream, .first = 0, .ticket = ticket};
}

// A schedule is a stream whose messages are numbered by their due times. A parked tick is a stream of
// its own, because the mark of its schedule has passed it; so is an At() below that mark.
// Stored marks depend on this hash.
inline uint64_t StreamOfSchedule(std::string_view name, uint64_t parked_due = 0) {
  return StableHash(GrainId("quern.schedule", name), parked_due);
}

}  // namespace quern::delivery

#endif  // QUERN_DURABLE_SRC_DELIVERY_TICKETS_H_
