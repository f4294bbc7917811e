#include "event/sink_list.h"

#include <sched.h>
#include <algorithm>
#include <span>
#include <utility>

#include "quern/runtime/check.h"

namespace quern::internal {
namespace {

constexpr size_t kSinkSlotsMin = 8;

// Returns null if no slot has the serial.
SinkSlot* FindSlot(std::span<SinkSlot> slots, uint64_t serial) {
  const auto slot = std::ranges::lower_bound(slots, serial, {}, &SinkSlot::serial);
  return slot != slots.end() && slot->serial == serial ? &*slot : nullptr;
}

// Relaxed: readers get to know of a slot through the hub's lock.
void Fill(SinkSlot& slot, EventSink* sink, uint64_t serial, const MessageReceiver* actor) {
  slot.sink.store(sink, std::memory_order_relaxed);
  slot.serial = serial;
  slot.actor = actor;
}

}  // namespace

void SinkList::Add(EventSink* sink, uint64_t serial, const MessageReceiver* actor) {
  if (used_ == slots_->size()) Compact();
  Fill((*slots_)[used_++], sink, serial, actor);
  ++live_;
}

bool SinkList::Remove(uint64_t serial) {
  SinkSlot* const slot = FindSlot(std::span(*slots_).first(used_), serial);
  if (slot == nullptr || slot->sink.exchange(nullptr, std::memory_order_seq_cst) == nullptr) {
    return false;
  }
  --live_;
  if (used_ > kSinkSlotsMin && live_ < used_ / 2) Compact();
  return true;
}

void SinkList::Compact() {
  auto slots = std::make_shared<std::vector<SinkSlot>>(std::max(2 * live_, kSinkSlotsMin));
  size_t used = 0;
  for (const SinkSlot& slot : std::span(*slots_).first(used_)) {
    EventSink* const sink = slot.sink.load(std::memory_order_relaxed);
    if (sink != nullptr) Fill((*slots)[used++], sink, slot.serial, slot.actor);
  }
  slots_ = std::move(slots);
  used_ = used;
}

// The hub's lock orders the store with busy().
void SinkReader::Begin(const SinkList& list) {
  busy_.store(true, std::memory_order_relaxed);
  memory_ = list.slots_;
  slots_ = std::span(*list.slots_).first(list.used_);
}

bool SinkReader::Remove(uint64_t serial) {
  if (!busy()) {
    memory_ = nullptr;  // so that the memory shrinks with the lists
    return false;
  }
  SinkSlot* const slot = FindSlot(slots_, serial);
  if (slot != nullptr) slot->sink.store(nullptr, std::memory_order_seq_cst);
  return slot != nullptr;
}

void SinkReader::Fence() { QUERN_CHECK(!BiasedLock::Available() || BiasedLock::FenceAllThreads()); }

// A delivery usually ends within the spin. Yielding helps if the publisher has lost its core.
void SinkReader::AwaitLeft(uint64_t serial) const {
  constexpr uint64_t kSpins = 1000;
  for (uint64_t looks = 0; inside_.load(std::memory_order_seq_cst) == serial; ++looks) {
    if (looks >= kSpins) sched_yield();
  }
}

}  // namespace quern::internal
