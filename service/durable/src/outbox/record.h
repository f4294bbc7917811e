// The stored lanes of an outbox. The fields are numbered by their order, so new ones go to the end. The
// runtime counts lanes, messages and closings by those numbers (record_format.cc).

#ifndef QUERN_DURABLE_SRC_OUTBOX_RECORD_H_
#define QUERN_DURABLE_SRC_OUTBOX_RECORD_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "quern/delivery/batch.h"
#include "quern/runtime/grain_id.h"

namespace quern::outbox {

struct Address {
  std::string kind = {};  // of the receiver
  std::string key = {};
  std::string type = {};  // the name of the messages

  GrainId receiver() const { return {kind, key}; }
  auto operator<=>(const Address&) const = default;
};

// The place in a lane from which its messages belong to another stream.
struct StreamChange {
  uint32_t index = 0;  // of the first such message
  uint64_t stream = 0;
  uint64_t first = 0;  // its number
};

struct LaneRecord {
  Address to = {};
  // Has the messages of all streams, so that a version without `changes` loses none.
  delivery::Parcel unconfirmed = {};
  std::vector<StreamChange> changes = {};
  // Since when the receiver has failed or not answered, in nanoseconds since 1970.
  std::optional<int64_t> failing_since = {};
};

// The part of its epoch within which a mirrored grain loses no save. In another era it continues
// from a copy, which may lag.
struct Era {
  uint64_t home_term = 0;
  uint64_t incarnation = 0;

  bool operator==(const Era&) const = default;
};

// A stream whose receiver has confirmed all messages, and wants to be notified when that is stored.
struct ClosingRecord {
  Address to = {};
  uint64_t stream = 0;
  uint64_t ticket = 0;
};

struct LanesRecord {
  uint64_t stream = 0;  // a random number, from which the streams of new lanes are derived
  uint64_t last = 0;    // the highest number that a message or a ticket has had
  std::vector<LaneRecord> lanes = {};
  std::optional<Era> era = {};             // of the writer, if its state is mirrored
  std::optional<uint64_t> inherited = {};  // the value of `last` when the era last changed
  std::vector<ClosingRecord> closings = {};

  bool has_work() const { return !lanes.empty() || !closings.empty(); }
};

}  // namespace quern::outbox

#endif  // QUERN_DURABLE_SRC_OUTBOX_RECORD_H_
