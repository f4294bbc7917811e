// The gate of a cell: one byte that each sender reads before it posts. While the gate is clear, a
// message goes straight into the cell's queue. A bit tells the sender, or the thread that wakes the
// cell, to take another way.
//
//   if (gate.clear()) queue.Push(message);      // the usual case: one load
//
// Thread-safe.

#ifndef QUERN_RUNTIME_SRC_SCHEDULER_CELL_GATE_H_
#define QUERN_RUNTIME_SRC_SCHEDULER_CELL_GATE_H_

#include <atomic>
#include <cstdint>

namespace quern::internal {

class CellGate {
 public:
  static constexpr uint8_t kClosed = 1;  // refuses messages; stays once it is set
  // The last turn ended with messages left, because it could not take them. The queue is not idle
  // then, so no push would schedule the cell: the thread that clears this bit must.
  static constexpr uint8_t kDormant = 4;
  static constexpr uint8_t kTimed = 16;     // the next sender records the time, to measure the wait
  static constexpr uint8_t kScreened = 64;  // senders check whether their asks can be answered
  static constexpr uint8_t kGuarded = 128;  // the cell counts and may refuse senders; stays
  // These are set before the first turn and stay.
  static constexpr uint8_t kPolicy = 2;       // messages wait in a policy mailbox
  static constexpr uint8_t kReentrant = 8;    // several turns may be interleaved
  static constexpr uint8_t kDispatched = 32;  // the cell runs on a dispatcher's scheduler

  // Acquire pairs with the release in Set(): what a bit announces is visible to its reader.
  uint8_t bits() const { return bits_.load(std::memory_order_acquire); }
  bool clear() const { return bits() == 0; }
  bool closed() const { return (bits() & kClosed) != 0; }
  // For bits that do not change at the moment. Relaxed, because they announce nothing new.
  bool Has(uint8_t any) const { return (bits_.load(std::memory_order_relaxed) & any) != 0; }

  // Sets bits that stay.
  void Set(uint8_t lasting) { bits_.fetch_or(lasting, std::memory_order_release); }

  // A thread that publishes something (seq_cst) and then finds the gate not ClosedInOrder() knows
  // that the thread that calls Close() will see what it published.
  void Close() { bits_.fetch_or(kClosed, std::memory_order_seq_cst); }
  bool ClosedInOrder() const { return (bits_.load(std::memory_order_seq_cst) & kClosed) != 0; }

  // Sequentially consistent with Runnable::Signal(): see there.
  void SetDormant() { bits_.fetch_or(kDormant, std::memory_order_seq_cst); }
  // Returns true to the one caller that cleared the bit. It must schedule the cell.
  bool LeaveDormant() {
    if ((bits_.load(std::memory_order_seq_cst) & kDormant) == 0) return false;
    constexpr auto kAwake = static_cast<uint8_t>(~kDormant);
    return (bits_.fetch_and(kAwake, std::memory_order_seq_cst) & kDormant) != 0;
  }

  // Relaxed: a missed request only skips one measurement.
  void RequestStamp() { bits_.fetch_or(kTimed, std::memory_order_relaxed); }
  // Returns true to the first sender after a request.
  bool TakeStampRequest() {
    constexpr auto kNotTimed = static_cast<uint8_t>(~kTimed);
    return (bits_.fetch_and(kNotTimed, std::memory_order_relaxed) & kTimed) != 0;
  }

  void SetScreened(bool on) {
    constexpr auto kNotScreened = static_cast<uint8_t>(~kScreened);
    on ? bits_.fetch_or(kScreened, std::memory_order_seq_cst)
       : bits_.fetch_and(kNotScreened, std::memory_order_seq_cst);
  }

 private:
  std::atomic<uint8_t> bits_{0};
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SCHEDULER_CELL_GATE_H_
