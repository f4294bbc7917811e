// A BufferPool that shrinks by itself. Its timer runs only while it has buffers, so an idle thread
// is not woken. Thread-safe. The executor must run no closure after the destructor.

#ifndef QUERN_REMOTING_SRC_ASIO_TRIMMED_POOL_H_
#define QUERN_REMOTING_SRC_ASIO_TRIMMED_POOL_H_

#include <atomic>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "asio/io_limits.h"
#include "base/buffer_pool.h"
#include "quern/runtime/executor.h"

namespace quern::remoting {

class TrimmedPool {
 public:
  explicit TrimmedPool(Executor& executor) : executor_(executor) {}

  std::string Take(size_t bytes) { return pool_.Take(bytes); }

  // Returns a buffer with the concatenation of `parts`.
  std::string Copy(std::span<const std::string_view> parts) {
    size_t size = 0;
    for (const std::string_view part : parts) size += part.size();
    std::string buffer = Take(size);
    for (const std::string_view part : parts) buffer.append(part);
    return buffer;
  }
  std::string Copy(std::string_view bytes) { return Copy(std::span(&bytes, 1)); }

  void Give(std::string buffer) {
    pool_.Give(std::move(buffer));
    TrimLater();
  }

  size_t bytes() const { return pool_.bytes(); }

 private:
  void TrimLater() {
    if (has_timer_.load() || has_timer_.exchange(true)) return;
    executor_.PostAfter(limits::kTrimPeriod, [this] {
      has_timer_.store(false);  // first, so that a Give() from now on starts the timer itself
      pool_.Trim();
      if (pool_.bytes() > 0) TrimLater();
    });
  }

  Executor& executor_;
  BufferPool pool_;
  std::atomic<bool> has_timer_ = false;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_ASIO_TRIMMED_POOL_H_
