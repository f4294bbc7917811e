#include "local/value_ring.h"

#include <utility>

namespace quern::channel {

ValueRing::~ValueRing() {
  for (size_t i = 0; i < size_; ++i) type_.destroy(At((first_ + i) & (slots_ - 1)));
}

void ValueRing::Grow() {
  const size_t slots = slots_ == 0 ? 1 : 2 * slots_;
  ValueMemory memory(type_, slots);
  std::vector<ValueTag> tags(tagged_ ? slots : 0);
  const size_t count = size_;
  ValueTag ignored;
  for (size_t i = 0; i < count; ++i) {
    Pop(memory.get() + i * type_.size, tagged_ ? &tags[i] : &ignored);
  }
  memory_ = std::move(memory);
  tags_ = std::move(tags);
  first_ = 0;
  size_ = count;
  slots_ = slots;
}

}  // namespace quern::channel
