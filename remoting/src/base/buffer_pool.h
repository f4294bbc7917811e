// A pool of byte buffers whose capacities are powers of two, from 256 bytes to 4 MiB.
//
//   std::string buffer = pool.Take(bytes);   // empty, with at least that capacity
//   pool.Give(std::move(buffer));
//   pool.Trim();                             // about once a second
//
// Thread-safe.

#ifndef QUERN_REMOTING_SRC_BASE_BUFFER_POOL_H_
#define QUERN_REMOTING_SRC_BASE_BUFFER_POOL_H_

#include <array>
#include <cstddef>
#include <string>
#include <vector>

#include <absl/base/thread_annotations.h>

#include "base/short_lock.h"

namespace quern::remoting {

class BufferPool {
 public:
  static constexpr size_t kBytesMin = 256;
  static constexpr size_t kBytesMax = 4u << 20;  // larger buffers are not pooled

  std::string Take(size_t bytes);
  void Give(std::string buffer);

  // Makes room for `more` bytes at the end of `buffer`, by exchanging it for a larger one.
  void Reserve(std::string* buffer, size_t more) {
    if (buffer->capacity() - buffer->size() < more) Grow(buffer, more);
  }

  // Frees the buffers that were not needed since the last call, so the pool shrinks after a burst.
  void Trim();

  // Returns the capacity of the buffers in the pool.
  size_t bytes() const;

 private:
  struct SizeClass {
    std::vector<std::string> free;  // the last one is taken first
    size_t unused = 0;              // the lowest size of `free` since the last Trim()
  };

  void Grow(std::string* buffer, size_t more);

  mutable ShortLock lock_;
  std::array<SizeClass, 15> classes_ ABSL_GUARDED_BY(lock_);
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_BASE_BUFFER_POOL_H_
