// Closings are the streams that one outbox has to close, as a state machine without I/O. A close is sent
// only after a record without the messages is stored, so that no later activation repeats them. It is in
// that record itself, so it survives a crash. Owner only.

#ifndef QUERN_DURABLE_SRC_OUTBOX_CLOSINGS_H_
#define QUERN_DURABLE_SRC_OUTBOX_CLOSINGS_H_

#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "outbox/record.h"
#include "quern/runtime/clock.h"

namespace quern::outbox {

class Closings {
 public:
  // `id` is a number that no lane has. Beyond kOutboxReceiversMax, the mark is left to expire.
  void Add(uint64_t id, ClosingRecord record, bool stored);
  // Drops the close of a stream that continues.
  void Remove(const Address& to, uint64_t stream);

  // As those of Lanes.
  std::vector<ClosingRecord> BeginWrite(uint64_t write);
  void OnWritten(uint64_t write);
  std::vector<std::pair<uint64_t, ClosingRecord>> Next(Time now);
  Time NextEvent() const;

  // Returns true if the answer has ended a closing.
  bool OnAnswer(uint64_t id, bool arrived, Time now);

 private:
  enum class Step : uint8_t { kNew, kInWrite, kStored, kAsked };

  struct Closing {
    ClosingRecord record;
    Step step = Step::kNew;
    uint64_t write = 0;  // the first one that holds it
    uint64_t failures = 0;
    Time due = Time::min();
  };

  std::map<uint64_t, Closing> by_id_;
};

}  // namespace quern::outbox

#endif  // QUERN_DURABLE_SRC_OUTBOX_CLOSINGS_H_
