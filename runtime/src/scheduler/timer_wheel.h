// The deadlines of one worker: a hierarchical timing wheel (Varghese and Lauck, "Hashed and
// hierarchical timing wheels", 1987, scheme 7) of intrusive nodes. Arming and cancelling each cost
// one list operation. An ask does both, and most asks are answered before their node is sorted into
// a slot.
//
// A heap would cost each ask a logarithmic insertion and removal, and a timer thread would need a
// lock that all workers share.
//
// A node fires at the first Advance(now) with due <= now, never earlier. Owner only.

#ifndef QUERN_RUNTIME_SRC_SCHEDULER_TIMER_WHEEL_H_
#define QUERN_RUNTIME_SRC_SCHEDULER_TIMER_WHEEL_H_

#include <cstddef>
#include <cstdint>

#include "quern/runtime/clock.h"

namespace quern::internal {

struct TimerNode {
  using FireFn = void (*)(TimerNode* node);

  bool armed() const { return prev != nullptr; }

  TimerNode* prev = nullptr;  // null: not armed
  TimerNode* following = nullptr;
  Time due{};
  FireFn fire = nullptr;
};

class TimerWheel {
 public:
  explicit TimerWheel(Time now) : tick_(TickOf(now)) {}
  TimerWheel(const TimerWheel&) = delete;
  TimerWheel& operator=(const TimerWheel&) = delete;

  // Arms `node`, which must not be armed, and must not move in memory until it fires or is
  // cancelled. A due time in the past fires at the next Advance(); kNever is not allowed.
  void Arm(TimerNode* node, Time due, TimerNode::FireFn fire);
  // Cancels `node`. No effect if it is not armed.
  void Cancel(TimerNode* node);

  // Fires the nodes that are due, slot by slot. When a node's function runs, the node is no longer
  // armed. The function may arm and cancel other nodes.
  void Advance(Time now) {
    if (size_ != 0) FireUntil(now);
  }

  // Returns the armed node that is due first, or null.
  TimerNode* First();

  // Returns when First() is due, or earlier if it is one of many; kNever if nothing is armed.
  Time NextDue();

  size_t size() const { return size_; }

 private:
  static constexpr int kTickBits = 17;  // 131 us
  static constexpr int kSlotBits = 6;
  static constexpr int kSlots = 1 << kSlotBits;
  static constexpr int kLevels = 6;  // 104 days; later nodes wait in the last level

  // A circular list; `head` is before the first node and behind the last one.
  struct List {
    List() { head.prev = head.following = &head; }
    bool empty() const { return head.following == &head; }
    void Push(TimerNode* node) {
      node->prev = head.prev;
      node->following = &head;
      head.prev->following = node;
      head.prev = node;
    }
    TimerNode* Pop();  // the oldest node, or null

    TimerNode head;
  };

  static uint64_t TickOf(Time t) {
    const int64_t ns = t.time_since_epoch().count();
    return ns <= 0 ? 0 : static_cast<uint64_t>(ns) >> kTickBits;
  }
  void FireUntil(Time now);
  void Place(TimerNode* node);
  void FireDue(List& list, Time now);
  void PlaceAgain(List& list);
  void MoveTo(uint64_t tick);
  uint64_t NextOccupiedTick() const;

  List slots_[kLevels][kSlots];
  List fresh_;  // armed since the last Advance() or First(), not sorted yet
  List firing_;
  uint64_t occupied_[kLevels] = {};
  uint64_t tick_;  // all earlier ticks have fired completely
  size_t size_ = 0;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SCHEDULER_TIMER_WHEEL_H_
