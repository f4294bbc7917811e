// The ready actors of one worker. There are three queues:
//
//   slot      the actor made ready last: its message is still in the processor's cache
//   unstarted actors that wait for their first turn, the youngest first
//   FIFO      all others
//
// Running the youngest unstarted actor first walks a tree of actors depth-first, so that few
// short-lived actors exist at the same time. Pop() limits how long each queue is served while
// others wait.
//
// Owned by one worker thread. Other workers steal with Steal(), which takes the oldest actors: in a
// tree they lead to the most work.

#ifndef QUERN_RUNTIME_SRC_SCHEDULER_RUN_QUEUE_H_
#define QUERN_RUNTIME_SRC_SCHEDULER_RUN_QUEUE_H_

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <mutex>
#include <utility>
#include <vector>

#include "scheduler/cell_list.h"
#include "threading/biased_lock.h"

namespace quern::internal {

// Cells before their first turn, ordered by age: a ring buffer. It grows on demand and shrinks
// again when it is empty.
class UnstartedCells {
 public:
  static constexpr size_t kMax = size_t{1} << 14;  // bounds the copy made under a lock

  bool empty() const { return size_ == 0; }
  bool full() const { return size_ == kMax; }
  size_t size() const { return size_; }

  // Allocates a small buffer, so that a push under a lock need not.
  void Prepare() { Resize(kMin); }

  // Must not be called when full().
  void Push(Runnable* cell) {
    if (size_ == cells_.size()) Resize(std::max(kMin, size_ * 2));
    At(size_++) = cell;
  }
  // Must not be called when empty(). The same holds for PopOldest().
  Runnable* PopYoungest() {
    Runnable* cell = At(--size_);
    ShrinkIfEmpty();
    return cell;
  }
  Runnable* PopOldest() {
    Runnable* cell = At(0);
    ++oldest_;
    --size_;
    ShrinkIfEmpty();
    return cell;
  }

 private:
  static constexpr size_t kMin = 64;  // a power of two, like kMax

  Runnable*& At(size_t age) { return cells_[(oldest_ + age) & (cells_.size() - 1)]; }
  [[gnu::noinline]] void Resize(size_t capacity) {
    std::vector<Runnable*> cells(capacity);
    for (size_t i = 0; i < size_; ++i) cells[i] = At(i);
    cells_ = std::move(cells);
    oldest_ = 0;
  }
  void ShrinkIfEmpty() {
    if (size_ == 0 && cells_.size() > kMin) [[unlikely]] {
      Resize(kMin);
    }
  }

  size_t oldest_ = 0;  // modulo the capacity
  size_t size_ = 0;
  std::vector<Runnable*> cells_;
};

class RunQueue {
 public:
  // Stolen cells, in the order in which they waited.
  struct Stolen {
    CellList waiting;
    UnstartedCells unstarted;

    size_t size() const { return waiting.size() + unstarted.size(); }
  };

  // Thread-safe, but a hint: a steal may come first, so Pop() can return null after empty() was
  // false.
  bool empty() const { return Slot() == nullptr && waiting() == 0; }
  // The number of cells without the one in the slot. Thread-safe; a hint, like size().
  size_t waiting() const { return waiting_.load(std::memory_order_relaxed); }
  size_t size() const { return waiting() + (Slot() == nullptr ? 0 : 1); }

  // Returns true if its cells leave the cache while they wait. Owner only.
  bool is_long() const { return waiting() + behind_ >= kColdFrom; }

  // Adds a cell that the running actor made ready. It runs next; the cell that was in the slot
  // moves to the back.
  void PushNext(Runnable* cell) {
    const std::lock_guard lock(lock_);
    Runnable* former = Slot();
    SetSlot(cell);
    if (former == nullptr) return;
    list_.PushBack(former);
    ShowWaiting();
  }

  // Adds a cell that waits for its first turn.
  void PushUnstarted(Runnable* cell) {
    const std::lock_guard lock(lock_);
    AddUnstarted(cell);
    ShowWaiting();
  }

  // Adds an unstarted cell and returns the oldest one, which may be `cell` itself.
  Runnable* SwapUnstarted(Runnable* cell) {
    const std::lock_guard lock(lock_);
    Runnable* oldest = unstarted_.empty() ? cell : unstarted_.PopOldest();
    if (oldest != cell) unstarted_.Push(cell);
    return oldest;
  }

  void PushBack(Runnable* cell) {
    const std::lock_guard lock(lock_);
    list_.PushBack(cell);
    ShowWaiting();
  }

  // Takes all of `cells`, in their order.
  void PushBack(CellList* cells) {
    const std::lock_guard lock(lock_);
    list_.Append(cells);
    ShowWaiting();
  }

  // Returns the next cell, or null if there is none.
  Runnable* Pop() {
    const std::lock_guard lock(lock_);
    // A burst of unstarted cells has begun: finish it first.
    if (unstarted_burst_ > 0 && !unstarted_.empty()) return PopUnstarted();
    // Two actors that keep making each other ready would hold the slot forever, so after
    // kSlotStreakMax cells from the slot the other queues get a turn.
    if (Runnable* cell = Slot(); cell != nullptr && (slot_streak_ < kSlotStreakMax || OnlySlot())) {
      ++slot_streak_;
      SetSlot(nullptr);
      return cell;
    }
    slot_streak_ = 0;
    if (!unstarted_.empty() && (list_.empty() || ++list_streak_ > kListStreakMax)) {
      list_streak_ = 0;
      unstarted_burst_ = kUnstartedBurst;
      return PopUnstarted();
    }
    Runnable* cell = list_.PopFront();
    ShowWaiting();
    if (list_.size() + behind_ >= kColdFrom) [[unlikely]] {
      list_.PrefetchTurns();
      if (list_.empty()) behind_ = 0;
    }
    return cell;
  }

  // Notes that the last cells came from a queue in which so many are left. Owner only.
  void NoteBehind(size_t cells) { behind_ = cells; }

  // Removes the older half of the FIFO, at most `max` cells.
  CellList PopOlderHalf(size_t max) {
    const std::lock_guard lock(lock_);
    CellList older;
    for (size_t n = std::min(list_.size() / 2, max); n > 0; --n) older.PushBack(list_.PopFront());
    ShowWaiting();
    return older;
  }

  // Removes the cell at `position`, which must be below size(). For StepDriver, which never pushes
  // unstarted cells. Rotates the FIFO: the order between cells is not guaranteed.
  Runnable* PopAt(size_t position) {
    const std::lock_guard lock(lock_);
    Runnable* cell = Slot();
    if (cell != nullptr && position == list_.size()) {
      SetSlot(nullptr);
    } else {
      for (; position > 0; --position) list_.PushBack(list_.PopFront());
      cell = list_.PopFront();
    }
    ShowWaiting();
    return cell;
  }

  // Moves cells of this queue to `to`, on the thread of another worker, which has called Prepare()
  // on `to->unstarted`. Takes the older half of the FIFO and of the unstarted cells, at most `max`
  // together, and leaves the slot to the owner. With `all`, takes every cell, the slot included,
  // and ignores `max`. Returns false if nothing was taken. Thread-safe.
  bool Steal(Stolen* to, bool all, size_t max) {
    if (!lock_.TryLockOther()) return false;
    if (all) {
      to->waiting.Append(&list_);
      if (Runnable* next = Slot(); next != nullptr) to->waiting.PushBack(next);
      SetSlot(nullptr);
      std::swap(to->unstarted, unstarted_);
    } else {
      size_t count = std::min((list_.size() + 1) / 2, max);
      for (; count > 0; --count) to->waiting.PushBack(list_.PopFront());
      count = std::min((unstarted_.size() + 1) / 2, max - to->waiting.size());
      for (; count > 0; --count) to->unstarted.Push(unstarted_.PopOldest());
    }
    ShowWaiting();
    lock_.UnlockOther();
    return to->size() != 0;
  }

  // Adds stolen cells. Each joins the queue of the kind that it was taken from.
  void Add(Stolen* stolen) {
    const std::lock_guard lock(lock_);
    list_.Append(&stolen->waiting);
    if (unstarted_.empty()) std::swap(unstarted_, stolen->unstarted);
    while (!stolen->unstarted.empty()) AddUnstarted(stolen->unstarted.PopOldest());
    ShowWaiting();
  }

 private:
  // So many waiting cells have left the processor's nearest cache by the time that they run.
  static constexpr size_t kColdFrom = 256;
  static constexpr int kSlotStreakMax = 16;
  static constexpr int kListStreakMax = 16;
  static constexpr int kUnstartedBurst = 16;  // turns in a row; what they send waits
  // After this many unstarted turns the oldest one runs, so that it does not starve.
  static constexpr unsigned kOldestEvery = 256;

  // slot_ and waiting_ are written under lock_ only. They are atomic because other workers read
  // them without it to choose a victim, and relaxed because such a reader takes the lock before it
  // acts.
  Runnable* Slot() const { return slot_.load(std::memory_order_relaxed); }
  void SetSlot(Runnable* cell) { slot_.store(cell, std::memory_order_relaxed); }
  void ShowWaiting() {
    waiting_.store(list_.size() + unstarted_.size(), std::memory_order_relaxed);
  }
  // When unstarted_ is full, its oldest cell moves to the FIFO.
  void AddUnstarted(Runnable* cell) {
    if (unstarted_.full()) list_.PushBack(unstarted_.PopOldest());
    unstarted_.Push(cell);
  }
  bool OnlySlot() const { return list_.empty() && unstarted_.empty(); }
  [[gnu::noinline]] Runnable* PopUnstarted() {
    --unstarted_burst_;
    const bool oldest = ++unstarted_turns_ % kOldestEvery == 0;
    Runnable* cell = oldest ? unstarted_.PopOldest() : unstarted_.PopYoungest();
    ShowWaiting();
    return cell;
  }

  BiasedLock lock_;  // biased towards the owner: a steal pays for both sides
  int slot_streak_ = 0;
  int list_streak_ = 0;      // cells taken from list_ while unstarted ones wait
  int unstarted_burst_ = 0;  // unstarted cells left in the present burst
  unsigned unstarted_turns_ = 0;
  size_t behind_ = 0;
  CellList list_;
  std::atomic<Runnable*> slot_{nullptr};
  std::atomic<size_t> waiting_{0};  // the sizes of list_ and unstarted_
  UnstartedCells unstarted_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SCHEDULER_RUN_QUEUE_H_
