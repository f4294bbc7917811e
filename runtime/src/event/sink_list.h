// A SinkList holds the subscriptions of one type, in the order in which they were added. Publishers read it
// without a lock, each through a SinkReader, whose hazard pointer (Maged Michael, 2004) names the
// subscription that it is in. Adding and removing take amortised logarithmic time at most.
//
//   under the hub's lock    reader.Begin(list);
//   without it              for (size_t i = 0; i < reader.size(); ++i) Use(reader.Enter(i));
//                           reader.End();
//
//   under the hub's lock    list.Remove(serial);  const bool may_be_in = reader.Remove(serial);
//   without it              if (may_be_in) { SinkReader::Fence(); reader.AwaitLeft(serial); }

#ifndef QUERN_RUNTIME_SRC_EVENT_SINK_LIST_H_
#define QUERN_RUNTIME_SRC_EVENT_SINK_LIST_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "cell/message_receiver.h"
#include "memory/magazine.h"
#include "threading/biased_lock.h"

namespace quern::internal {

class EventSink;

struct SinkSlot {
  std::atomic<EventSink*> sink{nullptr};   // null once it is removed
  uint64_t serial = 0;                     // identifies the subscription; ascends within a list
  const MessageReceiver* actor = nullptr;  // the sink's local actor, or null; lives as long as it
};

// Not thread-safe: the hub's lock guards it.
class SinkList {
 public:
  bool empty() const { return live_ == 0; }
  size_t size() const { return live_; }
  // Calls `visit` with each sink, in order.
  template <typename F>
  void ForEach(const F& visit) const {
    for (const SinkSlot& slot : std::span(*slots_).first(used_)) {
      if (EventSink* const sink = slot.sink.load(std::memory_order_relaxed)) visit(*sink);
    }
  }

  // `serial` is higher than all before it, and not 0.
  void Add(EventSink* sink, uint64_t serial, const MessageReceiver* actor);
  // Returns false if the list has no such subscription.
  bool Remove(uint64_t serial);

 private:
  friend class SinkReader;

  // Moves the subscriptions to new slots, with room for as many again.
  void Compact();

  // Shared with the readers, which keep the slots with which they began. A slot is filled only once.
  std::shared_ptr<std::vector<SinkSlot>> slots_ = std::make_shared<std::vector<SinkSlot>>();
  size_t used_ = 0;
  size_t live_ = 0;
};

// One pass over a SinkList at a time. It writes only to its own cache line.
class alignas(64) SinkReader {
 public:
  // These three need the hub's lock.
  //
  // Returns true between Begin() and End(). Acquire pairs with End(): a thread that finds the reader idle
  // may destroy the sinks that it has used.
  bool busy() const { return busy_.load(std::memory_order_acquire); }
  void Begin(const SinkList& list);
  // Removes a subscription from the reader's slots, which may be older than those of its list. Returns true
  // if the reader may be in it.
  bool Remove(uint64_t serial);

  // These four are for the fiber or thread that has called Begin().
  size_t size() const { return slots_.size(); }
  // Leaves the last sink, and returns the one in a slot, or null. It is valid until the next of these calls.
  EventSink* Enter(size_t index) {
    const SinkSlot& slot = slots_[index];
    // The store must become visible before the slot is read. Then either this load sees the removal, or
    // AwaitLeft() sees this store. Release: AwaitLeft() sees all that was done in the last sink.
    if (fenced_by_others_) [[likely]] {
      inside_.store(slot.serial, std::memory_order_release);
      std::atomic_signal_fence(std::memory_order_seq_cst);  // the processor's fence is Fence()
    } else {
      inside_.store(slot.serial, std::memory_order_seq_cst);
    }
    return slot.sink.load(std::memory_order_seq_cst);
  }
  // Leaves the last sink, and fetches what the slots after `index` will need. A delivery follows three
  // pointers, and each would be a cache miss.
  void Prefetch(size_t index) {
    constexpr size_t kAhead = 6;  // slots
    if (index + 2 * kAhead >= slots_.size()) return;
    const SinkSlot& far = slots_[index + 2 * kAhead];
    PrefetchToRead(far.sink.load(std::memory_order_relaxed));
    if (far.actor != nullptr) far.actor->PrefetchQueue();
    const MessageReceiver* const near = slots_[index + kAhead].actor;
    if (near != nullptr && Enter(index + kAhead) != nullptr) near->PrefetchLastMessage();
  }
  void End() {
    inside_.store(0, std::memory_order_release);
    busy_.store(false, std::memory_order_release);
  }

  // Call it between Remove() and AwaitLeft(), once for any number of readers. Thread-safe.
  static void Fence();
  // Blocks the thread while the reader is in a subscription that has been removed. Thread-safe.
  void AwaitLeft(uint64_t serial) const;

 private:
  std::atomic<uint64_t> inside_{0};  // a serial, or 0
  std::atomic<bool> busy_{false};
  const bool fenced_by_others_ = BiasedLock::Available();
  std::span<SinkSlot> slots_;
  std::shared_ptr<const void> memory_;  // keeps the slots after the list has moved
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_EVENT_SINK_LIST_H_
