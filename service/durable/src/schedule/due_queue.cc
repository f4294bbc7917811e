#include "schedule/due_queue.h"

#include <algorithm>

#include "quern/schedule/limits.h"

namespace quern::schedule {

void DueQueue::Add(uint64_t schedule, uint64_t receiver, WallTime due) {
  const Item item{.phase = Phase::kByWall, .receiver = receiver, .wall = due};
  if (items_.emplace(schedule, item).second) by_wall_.emplace(due, schedule);
}

void DueQueue::Add(uint64_t schedule, uint64_t receiver, Time due) {
  const Item item{.phase = Phase::kBySteady, .receiver = receiver, .steady = due};
  if (items_.emplace(schedule, item).second) by_steady_.emplace(due, schedule);
}

void DueQueue::Remove(uint64_t schedule) {
  const auto found = items_.find(schedule);
  if (found == items_.end() || found->second.phase == Phase::kUnderWay) return;
  const Item item = found->second;
  items_.erase(found);
  by_wall_.erase({item.wall, schedule});
  by_steady_.erase({item.steady, schedule});
  if (item.phase == Phase::kParked) receivers_[item.receiver].parked.erase({item.wall, schedule});
  Unpark(item.receiver);  // this one may have been unparked in place of another
}

std::optional<uint64_t> DueQueue::Take(Moment now) {
  while (!recent_.empty() && now.steady - recent_.begin()->first >= kTickSlowAfter) {
    recent_.erase(recent_.begin());
  }
  while (!by_steady_.empty() && by_steady_.begin()->first <= now.steady) {
    const uint64_t schedule = by_steady_.extract(by_steady_.begin()).value().second;
    Item& item = items_[schedule];
    item.phase = Phase::kByWall;
    item.wall = now.wall;
    by_wall_.emplace(item.wall, schedule);
  }
  while (recent_.size() < kTicksPerShardMax && !by_wall_.empty() &&
         by_wall_.begin()->first <= now.wall) {
    const uint64_t schedule = by_wall_.extract(by_wall_.begin()).value().second;
    Item& item = items_[schedule];
    Receiver& receiver = receivers_[item.receiver];
    if (receiver.under_way >= kTicksPerReceiverMax) {
      item.phase = Phase::kParked;
      receiver.parked.emplace(item.wall, schedule);
      continue;
    }
    ++receiver.under_way;
    item.phase = Phase::kUnderWay;
    item.steady = now.steady;
    recent_.emplace(item.steady, schedule);
    return schedule;
  }
  return std::nullopt;
}

void DueQueue::Finish(uint64_t schedule) {
  const auto found = items_.find(schedule);
  if (found == items_.end() || found->second.phase != Phase::kUnderWay) return;
  const Item item = found->second;
  items_.erase(found);
  recent_.erase({item.steady, schedule});
  --receivers_[item.receiver].under_way;
  Unpark(item.receiver);
}

bool DueQueue::IsUnderWay(uint64_t schedule) const {
  const auto found = items_.find(schedule);
  return found != items_.end() && found->second.phase == Phase::kUnderWay;
}

void DueQueue::Unpark(uint64_t receiver) {
  const auto found = receivers_.find(receiver);
  if (found == receivers_.end()) return;
  auto& [under_way, parked] = found->second;
  if (!parked.empty() && under_way < kTicksPerReceiverMax) {
    items_[parked.begin()->second].phase = Phase::kByWall;
    by_wall_.insert(parked.extract(parked.begin()));
  }
  if (parked.empty() && under_way == 0) receivers_.erase(found);
}

Time DueQueue::NextEvent(Moment now) const {
  Time next = by_steady_.empty() ? kNever : by_steady_.begin()->first;
  if (!by_wall_.empty()) {
    const WallTime due = std::max(by_wall_.begin()->first, now.wall);
    next = std::min(next, TimeAfter(now.steady, due - std::max(now.wall, WallTime())));
  }
  if (recent_.size() < kTicksPerShardMax) return next;
  return std::max(next, TimeAfter(recent_.begin()->first, kTickSlowAfter));
}

}  // namespace quern::schedule
