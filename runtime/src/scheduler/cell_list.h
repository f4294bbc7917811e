// An intrusive FIFO of cells: they are linked through Runnable::run_next_, so a cell is in one list
// at a time. Not thread-safe.

#ifndef QUERN_RUNTIME_SRC_SCHEDULER_CELL_LIST_H_
#define QUERN_RUNTIME_SRC_SCHEDULER_CELL_LIST_H_

#include <cstddef>

#include "scheduler/runnable.h"

namespace quern::internal {

class CellList {
 public:
  bool empty() const { return head_ == nullptr; }
  size_t size() const { return size_; }

  void PushBack(Runnable* cell) {
    cell->run_next_ = nullptr;
    (head_ == nullptr ? head_ : tail_->run_next_) = cell;
    tail_ = cell;
    ++size_;
  }

  Runnable* PopFront() {
    Runnable* cell = head_;
    if (cell == nullptr) return nullptr;
    head_ = cell->run_next_;
    --size_;
    return cell;
  }

  // Fetches the memory of the next three turns, each one step further than the one behind it.
  [[gnu::noinline]] void PrefetchTurns() const {
    constexpr size_t kLineBytes = 64;
    if (size_ < 3) return;
    const Runnable* const second = head_->run_next_;
    const auto* const third = reinterpret_cast<const char*>(second->run_next_);
    for (size_t line = 0; line < 3; ++line) PrefetchToWrite(third + line * kLineBytes);
    second->PrefetchOwnMemory();
    head_->PrefetchWork();
  }

  // Takes all of `other`, in its order.
  void Append(CellList* other) {
    if (other->empty()) return;
    (head_ == nullptr ? head_ : tail_->run_next_) = other->head_;
    tail_ = other->tail_;
    size_ += other->size_;
    *other = CellList();
  }

 private:
  Runnable* head_ = nullptr;
  Runnable* tail_ = nullptr;
  size_t size_ = 0;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SCHEDULER_CELL_LIST_H_
