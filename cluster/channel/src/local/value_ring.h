// Storage for values whose type is known only through a ValueType. Not thread-safe.

#ifndef QUERN_CHANNEL_SRC_LOCAL_VALUE_RING_H_
#define QUERN_CHANNEL_SRC_LOCAL_VALUE_RING_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <new>
#include <vector>

#include "quern/channel/internal/value_type.h"
#include "quern/channel/origin.h"

namespace quern::channel {

// The facts that stay with a value while it is in a buffer.
struct ValueTag {
  Origin origin{};
  uint64_t ticket = 0;  // Incoming::ticket
  uint32_t bytes = 0;   // its encoded size, if it came from the network
};

// Uninitialised memory for `count` values.
class ValueMemory {
 public:
  ValueMemory() = default;
  ValueMemory(const ValueType& type, size_t count)
      : bytes_(static_cast<std::byte*>(
                   ::operator new(type.size * count, std::align_val_t{type.alignment})),
               Free{type.alignment}) {}

  std::byte* get() const { return bytes_.get(); }

 private:
  struct Free {
    size_t alignment;
    void operator()(std::byte* bytes) const {
      ::operator delete(bytes, std::align_val_t{alignment});
    }
  };

  std::unique_ptr<std::byte, Free> bytes_;
};

// A queue of values in one block, which doubles when it is full.
class ValueRing {
 public:
  // Without `tagged`, the tags are not stored.
  ValueRing(const ValueType& type, bool tagged) : type_(type), tagged_(tagged) {}
  ~ValueRing();
  ValueRing(const ValueRing&) = delete;
  ValueRing& operator=(const ValueRing&) = delete;

  size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }
  // Returns the number of values without a ticket, which the network would not deliver again.
  size_t CountUnticketed() const {
    size_t ticketed = 0;
    for (size_t i = 0; tagged_ && i < size_; ++i)
      ticketed += tags_[(first_ + i) & (slots_ - 1)].ticket != 0 ? 1 : 0;
    return size_ - ticketed;
  }

  // Moves `value` to the back.
  [[gnu::always_inline]] void Push(void* value, const ValueTag& tag) {
    if (size_ == slots_) Grow();
    const size_t index = (first_ + size_++) & (slots_ - 1);
    type_.move(At(index), value);
    if (tagged_) tags_[index] = tag;
  }

  // Moves `value` to the front.
  void PushFront(void* value, const ValueTag& tag) {
    if (size_ == slots_) Grow();
    first_ = (first_ - 1) & (slots_ - 1);
    ++size_;
    type_.move(At(first_), value);
    if (tagged_) tags_[first_] = tag;
  }

  // Moves the first value into the uninitialised `slot`.
  [[gnu::always_inline]] void Pop(void* slot, ValueTag* tag) {
    void* const value = At(first_);
    type_.move(slot, value);
    type_.destroy(value);
    if (tagged_) *tag = tags_[first_];
    first_ = (first_ + 1) & (slots_ - 1);
    --size_;
  }

 private:
  void* At(size_t index) const { return memory_.get() + index * type_.size; }
  void Grow();

  const ValueType& type_;
  const bool tagged_;
  size_t first_ = 0;
  size_t size_ = 0;
  size_t slots_ = 0;  // 0 or a power of two
  ValueMemory memory_;
  std::vector<ValueTag> tags_;
};

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_LOCAL_VALUE_RING_H_
