// The parts that all streams and listeners of a process share, and keep alive. Thread-safe.

#ifndef QUERN_REMOTING_SRC_STREAM_STREAM_CONTEXT_H_
#define QUERN_REMOTING_SRC_STREAM_STREAM_CONTEXT_H_

#include <functional>

#include "base/buffer_pool.h"
#include "quern/runtime/clock.h"

namespace quern::remoting {

struct StreamContext {
  using Wake = std::function<void()>;
  using Wait = std::function<bool(Duration, const std::function<void(Wake)>&)>;  // Streams::Wait

  Duration TimeLeft(Time deadline) const {
    if (deadline == kNever) return Duration::max();
    const Time now = clock->Now();
    return deadline > now ? deadline - now : Duration::zero();
  }
  bool HasPassed(Time deadline) const { return TimeLeft(deadline) == Duration::zero(); }

  const Clock* clock = nullptr;
  Wait wait;
  BufferPool buffers;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_STREAM_STREAM_CONTEXT_H_
