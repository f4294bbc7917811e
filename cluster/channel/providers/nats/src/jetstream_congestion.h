// A Congestion decides whether the pulls of one connection have to take turns. Together they can ask
// for more than a slow link carries within their timeouts. They would then fail and ask again for ever.
//
// It does no I/O. Owner only.

#ifndef QUERN_CHANNEL_SRC_JETSTREAM_CONGESTION_H_
#define QUERN_CHANNEL_SRC_JETSTREAM_CONGESTION_H_

#include <algorithm>
#include <cstddef>

#include "jetstream_limits.h"

namespace quern::jetstream {

class Congestion {
 public:
  void OnRecord(size_t bytes, Time now) {
    if (now >= period_ends_) {
      period_ends_ = now + kCongestionTime;
      period_bytes_ = record_bytes_ = 0;
    }
    record_bytes_ = std::max(record_bytes_, bytes);
    period_bytes_ += bytes;
    if (period_bytes_ >= kCongestedPullBytes) busy_until_ = now + kCongestionTime;
  }

  // Notes a pull that has timed out or lost its connection.
  void OnDelay(Time now) {
    if (now < busy_until_) until_ = now + kCongestionTime;
  }

  // Notes the progress of a large pull that runs alone. A distant server is not a slow link.
  void OnTurn(Time began, Time now, Duration round_trip) {
    if (now - began - round_trip > kSlowTurnTime) OnDelay(now);
  }

  bool LastsAt(Time now) const { return now < until_; }

  // Returns the number of records for one turn.
  size_t RecordsPerTurn() const { return 1 + kCongestedPullBytes / (record_bytes_ + 1); }

 private:
  Time period_ends_ = Time::min();
  size_t period_bytes_ = 0;
  size_t record_bytes_ = 0;        // the largest of this period
  Time busy_until_ = Time::min();  // a later delay is not caused by records
  Time until_ = Time::min();
};

}  // namespace quern::jetstream

#endif  // QUERN_CHANNEL_SRC_JETSTREAM_CONGESTION_H_
