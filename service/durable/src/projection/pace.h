// A Pace chooses the size of a projector's next batch, and its pause while it is idle, from the time that
// earlier ones took. A plain value.

#ifndef QUERN_DURABLE_SRC_PROJECTION_PACE_H_
#define QUERN_DURABLE_SRC_PROJECTION_PACE_H_

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <utility>

#include "quern/projection.h"

namespace quern::projection {

class Pace {
 public:
  // `options` must outlive this object.
  explicit Pace(const ProjectionOptions& options) : options_(options) {}

  size_t batch() const { return batch_; }

  // Lets the batch grow only as far as it would take half the timeout.
  void OnCommitted(size_t events, Duration took) {
    if (took > options_.timeout / 2) return Divide(events, 2);
    if (took > options_.timeout / 4) return;
    const size_t factor = events >= kFirstBatch && took <= options_.timeout / 8 ? 4 : 2;
    batch_ = std::min(std::max(batch_, factor * events), options_.batch_max);
  }

  // Takes larger steps if each failure costs time.
  void OnFailed(size_t events, Duration took) {
    Divide(events, took >= std::min(kSlowFailure, options_.timeout / 2) ? 16 : 2);
  }

  // Returns the pause after a read that found no work, and took the server `cost`. Such reads get
  // expensive while an old snapshot keeps dead rows. A single slow one may be chance.
  Duration IdlePause(Duration cost) {
    const Duration lasting = std::min({cost, std::exchange(idle_cost_, cost), kIdleCostMax});
    return std::max(options_.poll_every, lasting < kIdleCostMin ? Duration() : 20 * lasting);
  }

 private:
  static constexpr size_t kFirstBatch = 256;
  static constexpr Duration kSlowFailure = std::chrono::seconds(1);
  static constexpr Duration kIdleCostMin = std::chrono::milliseconds(10);
  static constexpr Duration kIdleCostMax = std::chrono::milliseconds(250);

  void Divide(size_t events, size_t parts) { batch_ = std::max<size_t>(events / parts, 1); }

  const ProjectionOptions& options_;
  size_t batch_ = std::min(kFirstBatch, options_.batch_max);
  Duration idle_cost_ = {};
};

}  // namespace quern::projection

#endif  // QUERN_DURABLE_SRC_PROJECTION_PACE_H_
