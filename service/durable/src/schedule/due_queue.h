// A DueQueue says which schedule of a shard sends its tick next. It paces a burst of ticks, and keeps
// receivers that hang from using up the places of others. Schedules and receivers are numbers here.
// A state machine without I/O. Owner only.

#ifndef QUERN_DURABLE_SRC_SCHEDULE_DUE_QUEUE_H_
#define QUERN_DURABLE_SRC_SCHEDULE_DUE_QUEUE_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <utility>

#include <absl/container/flat_hash_map.h>

#include "quern/runtime/clock.h"

namespace quern::schedule {

// One reading of both clocks. Due times follow the wall clock, and pauses the monotonic one.
struct Moment {
  WallTime wall;
  Time steady;
};

class DueQueue {
 public:
  // Add a schedule that is due at a time of either clock. No effect if it waits or is under way.
  void Add(uint64_t schedule, uint64_t receiver, WallTime due);
  void Add(uint64_t schedule, uint64_t receiver, Time due);

  // Removes a schedule that waits. One that is under way stays until Finish().
  void Remove(uint64_t schedule);

  // Returns a schedule that may send now, if there is one. It is under way until Finish().
  std::optional<uint64_t> Take(Moment now);
  void Finish(uint64_t schedule);
  bool IsUnderWay(uint64_t schedule) const;

  // Returns when Take() may have a result without a further event, or kNever.
  Time NextEvent(Moment now) const;

 private:
  enum class Phase : uint8_t { kByWall, kBySteady, kParked, kUnderWay };

  struct Item {
    Phase phase = Phase::kByWall;
    uint64_t receiver = 0;
    WallTime wall = {};
    Time steady = {};  // when it is due, or when it was taken
  };

  struct Receiver {
    size_t under_way = 0;
    std::set<std::pair<WallTime, uint64_t>> parked;  // due, but kTicksPerReceiverMax are under way
  };

  // Lets the first parked schedule of the receiver compete again, if the receiver has room.
  void Unpark(uint64_t receiver);

  absl::flat_hash_map<uint64_t, Item> items_;
  absl::flat_hash_map<uint64_t, Receiver> receivers_;  // with ticks that are under way or parked
  std::set<std::pair<WallTime, uint64_t>> by_wall_;
  std::set<std::pair<Time, uint64_t>> by_steady_;
  std::set<std::pair<Time, uint64_t>> recent_;  // under way for less than kTickSlowAfter
};

}  // namespace quern::schedule

#endif  // QUERN_DURABLE_SRC_SCHEDULE_DUE_QUEUE_H_
