// SettledTicks are those that a shard never sends again, and whose receivers do not know that yet. Each
// tick takes them along, so that the receiver's Marks can retire theirs. They are only in memory: after
// a crash, a mark ends with the receiver's last schedule, or expires. Owner only.

#ifndef QUERN_DURABLE_SRC_SCHEDULE_SETTLED_TICKS_H_
#define QUERN_DURABLE_SRC_SCHEDULE_SETTLED_TICKS_H_

#include <cstdint>
#include <utility>
#include <vector>

#include <absl/container/flat_hash_map.h>

#include "quern/schedule/schedule_tick.h"

namespace quern::schedule {

// Receivers and deliveries are numbers here.
class SettledTicks {
 public:
  using Ticks = std::vector<TickId>;

  void Add(uint64_t receiver, TickId tick) {
    Ticks& ticks = waiting_[receiver];
    if (ticks.size() < kMarksDefault) ticks.push_back(tick);
  }

  void Forget(uint64_t receiver) { waiting_.erase(receiver); }

  // Returns the ticks that a delivery takes along.
  Ticks Take(uint64_t receiver, uint64_t delivery) {
    auto found = waiting_.extract(receiver);
    if (found.empty()) return {};
    return under_way_[delivery] = std::move(found.mapped());
  }

  // Ends a delivery, and returns its ticks. They have to be added again if it has failed.
  Ticks Finish(uint64_t delivery) {
    auto found = under_way_.extract(delivery);
    return found.empty() ? Ticks() : std::move(found.mapped());
  }

 private:
  absl::flat_hash_map<uint64_t, Ticks> waiting_;
  absl::flat_hash_map<uint64_t, Ticks> under_way_;
};

}  // namespace quern::schedule

#endif  // QUERN_DURABLE_SRC_SCHEDULE_SETTLED_TICKS_H_
