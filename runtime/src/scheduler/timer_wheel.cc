#include "scheduler/timer_wheel.h"

#include <algorithm>
#include <bit>
#include <limits>

namespace quern::internal {
namespace {

constexpr int kSearchedMax = 64;  // nodes of one slot, in NextDue()

void Unlink(TimerNode* node) {
  node->prev->following = node->following;
  node->following->prev = node->prev;
  node->prev = nullptr;
  node->following = nullptr;
}

}  // namespace

TimerNode* TimerWheel::List::Pop() {
  if (empty()) return nullptr;
  TimerNode* node = head.following;
  Unlink(node);
  return node;
}

void TimerWheel::Arm(TimerNode* node, Time due, TimerNode::FireFn fire) {
  node->due = due;
  node->fire = fire;
  ++size_;
  fresh_.Push(node);
}

void TimerWheel::Cancel(TimerNode* node) {
  if (!node->armed()) return;
  Unlink(node);  // the slot's bit is cleared when the wheel gets there
  --size_;
}

// Sorts a node into its slot. Level l holds the ticks whose highest digit (base 64) that differs
// from tick_ is the l-th. A node that is due beyond the last level waits in the last slot of that
// level, and is placed again from there.
void TimerWheel::Place(TimerNode* node) {
  const uint64_t horizon = tick_ | ((uint64_t{1} << (kSlotBits * kLevels)) - 1);
  const uint64_t tick = std::clamp(TickOf(node->due), tick_, horizon);
  const uint64_t differs = tick ^ tick_;
  const int level = differs == 0 ? 0 : (63 - std::countl_zero(differs)) / kSlotBits;
  const int slot = static_cast<int>((tick >> (level * kSlotBits)) & (kSlots - 1));
  slots_[level][slot].Push(node);
  occupied_[level] |= uint64_t{1} << slot;
}

void TimerWheel::FireDue(List& list, Time now) {
  // Move the due nodes aside first: a function may cancel nodes of this very slot.
  for (TimerNode* node = list.head.following; node != &list.head;) {
    TimerNode* after = node->following;
    if (node->due <= now) {
      Unlink(node);
      firing_.Push(node);
    }
    node = after;
  }
  while (TimerNode* node = firing_.Pop()) {
    --size_;
    node->fire(node);
  }
}

void TimerWheel::PlaceAgain(List& list) {
  List moving;  // a node may return to `list`
  while (TimerNode* node = list.Pop()) moving.Push(node);
  while (TimerNode* node = moving.Pop()) Place(node);
}

uint64_t TimerWheel::NextOccupiedTick() const {
  for (int level = 0; level < kLevels; ++level) {
    const int shift = level * kSlotBits;
    const uint64_t digit = (tick_ >> shift) & (kSlots - 1);
    const uint64_t ahead =
        digit == kSlots - 1 ? 0 : occupied_[level] & (~uint64_t{0} << (digit + 1));
    if (ahead == 0) continue;
    const uint64_t block = (tick_ >> (shift + kSlotBits)) << (shift + kSlotBits);
    return block + (static_cast<uint64_t>(std::countr_zero(ahead)) << shift);
  }
  return std::numeric_limits<uint64_t>::max();
}

void TimerWheel::MoveTo(uint64_t tick) {
  List& left = slots_[0][tick_ & (kSlots - 1)];
  occupied_[0] &= ~(uint64_t{1} << (tick_ & (kSlots - 1)));
  tick_ = tick;
  PlaceAgain(left);  // these nodes are due beyond the last level
  for (int level = kLevels - 1; level >= 1; --level) {
    const int slot = static_cast<int>((tick_ >> (level * kSlotBits)) & (kSlots - 1));
    if (((occupied_[level] >> slot) & 1) == 0) continue;
    occupied_[level] &= ~(uint64_t{1} << slot);
    PlaceAgain(slots_[level][slot]);
  }
}

void TimerWheel::FireUntil(Time now) {
  const uint64_t target = std::max(TickOf(now), tick_);
  while (TimerNode* node = fresh_.Pop()) Place(node);
  while (size_ != 0) {
    FireDue(slots_[0][tick_ & (kSlots - 1)], now);
    if (tick_ == target) return;
    MoveTo(std::min(target, NextOccupiedTick()));
  }
  tick_ = target;
}

TimerNode* TimerWheel::First() {
  if (size_ == 0) return nullptr;
  while (TimerNode* node = fresh_.Pop()) Place(node);
  for (int level = 0; level < kLevels; ++level) {
    const int shift = level * kSlotBits;
    const uint64_t digit = (tick_ >> shift) & (kSlots - 1);
    uint64_t ahead = occupied_[level] & (~uint64_t{0} << digit);
    while (ahead != 0) {
      const int slot = std::countr_zero(ahead);
      ahead &= ahead - 1;
      const List& list = slots_[level][slot];
      if (list.empty()) continue;
      TimerNode* first = list.head.following;
      for (TimerNode* n = first; n != &list.head; n = n->following) {
        if (n->due < first->due) first = n;
      }
      return first;
    }
  }
  return nullptr;
}

// A worker calls this before each sleep, and one slot may hold the idle timeouts of a million grains.
// Such a slot is not searched. The worker wakes at its beginning, where its nodes are sorted finer.
Time TimerWheel::NextDue() {
  while (TimerNode* node = fresh_.Pop()) Place(node);
  for (int level = 0; level < kLevels && size_ != 0; ++level) {
    const int shift = level * kSlotBits;
    const uint64_t digit = (tick_ >> shift) & (kSlots - 1);
    for (uint64_t ahead = occupied_[level] >> digit << digit; ahead != 0; ahead &= ahead - 1) {
      const int slot = std::countr_zero(ahead);
      const TimerNode& head = slots_[level][slot].head;
      Time due = kNever;
      int searched = 0;
      for (const TimerNode* node = head.following; node != &head; node = node->following) {
        if (level > 0 && ++searched > kSearchedMax) {
          const uint64_t first_tick = ((tick_ >> shift) - digit + slot) << shift;
          return std::min(due, Time(Duration(first_tick << kTickBits)));
        }
        due = std::min(due, node->due);
      }
      if (due != kNever) return due;
    }
  }
  return kNever;
}

}  // namespace quern::internal
