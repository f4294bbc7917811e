#include "base/buffer_pool.h"

#include <algorithm>
#include <bit>
#include <iterator>
#include <utility>

namespace quern::remoting {
namespace {

size_t ClassOf(size_t capacity) { return std::bit_width(capacity / BufferPool::kBytesMin) - 1; }

}  // namespace

[[gnu::noinline]] std::string BufferPool::Take(size_t bytes) {
  std::string buffer;
  if (bytes <= kBytesMax) {
    bytes = std::bit_ceil(std::max(bytes, kBytesMin));
    const ShortLock::Holder lock(lock_);
    SizeClass& pooled = classes_[ClassOf(bytes)];
    if (!pooled.free.empty()) {
      buffer = std::move(pooled.free.back());
      pooled.free.pop_back();
      pooled.unused = std::min(pooled.unused, pooled.free.size());
      return buffer;
    }
  }
  buffer.reserve(bytes);
  return buffer;
}

[[gnu::noinline]] void BufferPool::Give(std::string buffer) {
  if (buffer.capacity() < kBytesMin || buffer.capacity() > kBytesMax) return;
  buffer.clear();
  const ShortLock::Holder lock(lock_);
  SizeClass& pooled = classes_[ClassOf(buffer.capacity())];
  pooled.free.push_back(std::move(buffer));
}

[[gnu::noinline]] void BufferPool::Grow(std::string* buffer, size_t more) {
  std::string larger = Take(std::max(buffer->size() + more, 2 * buffer->size()));
  larger.append(*buffer);
  buffer->swap(larger);
  Give(std::move(larger));
}

void BufferPool::Trim() {
  std::vector<std::string> freed;  // after the lock is released
  const ShortLock::Holder lock(lock_);
  for (SizeClass& pooled : classes_) {
    const auto used = pooled.free.begin() + static_cast<ptrdiff_t>(pooled.unused);
    std::move(pooled.free.begin(), used, std::back_inserter(freed));
    pooled.free.erase(pooled.free.begin(), used);
    pooled.unused = pooled.free.size();
  }
}

size_t BufferPool::bytes() const {
  const ShortLock::Holder lock(lock_);
  size_t sum = 0;
  for (const SizeClass& pooled : classes_) {
    for (const std::string& buffer : pooled.free) sum += buffer.capacity();
  }
  return sum;
}

}  // namespace quern::remoting
