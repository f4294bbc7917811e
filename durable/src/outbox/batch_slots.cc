#include "outbox/batch_slots.h"

#include <cstddef>
#include <list>
#include <unordered_map>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/channel/schedule/limits.h"

namespace quern::outbox {

class BatchSlots::Lines : public std::enable_shared_from_this<Lines> {
 public:
  Slot Take(const GrainId& receiver, std::function<void(Slot)> later) {
    const absl::MutexLock lock(&mutex_);
    Line& line = lines_[receiver];
    if (line.taken >= kOutboxBatchesPerReceiverMax || !line.waiting.empty()) {
      line.waiting.push_back(std::move(later));
      return nullptr;
    }
    ++line.taken;
    return SlotFor(receiver);
  }

 private:
  struct Line {
    size_t taken = 0;
    std::list<std::function<void(Slot)>> waiting;
    bool is_served = false;
  };

  Slot SlotFor(const GrainId& receiver) {
    return {this, [self = shared_from_this(), receiver](void*) { self->Free(receiver); }};
  }

  // A waiter that has ended frees its slot at once. One loop serves the line, so that this is no recursion.
  void Free(const GrainId& receiver) {
    const absl::MutexLock lock(&mutex_);
    Line& line = lines_[receiver];
    --line.taken;
    if (std::exchange(line.is_served, true)) return;
    while (line.taken < kOutboxBatchesPerReceiverMax && !line.waiting.empty()) {
      std::function<void(Slot)> next = std::move(line.waiting.front());
      line.waiting.pop_front();
      ++line.taken;
      mutex_.Unlock();
      std::exchange(next, nullptr)(SlotFor(receiver));
      mutex_.Lock();
    }
    line.is_served = false;
    if (line.taken == 0) lines_.erase(receiver);
  }

  absl::Mutex mutex_;
  std::unordered_map<GrainId, Line, GrainIdHash> lines_ ABSL_GUARDED_BY(mutex_);
};

BatchSlots::BatchSlots(System& /*system*/) : lines_(std::make_shared<Lines>()) {}

BatchSlots::Slot BatchSlots::Take(const GrainId& receiver, std::function<void(Slot)> later) {
  return lines_->Take(receiver, std::move(later));
}

}  // namespace quern::outbox
