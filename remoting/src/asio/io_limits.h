// The limits of sockets and I/O threads. Constants only.

#ifndef QUERN_REMOTING_SRC_ASIO_IO_LIMITS_H_
#define QUERN_REMOTING_SRC_ASIO_IO_LIMITS_H_

#include <chrono>
#include <cstddef>

#include "quern/runtime/clock.h"

namespace quern::remoting::limits {

inline constexpr int kIoThreadsMax = 64;
inline constexpr int kAcceptorsMax = 64;

// One turn of an event loop. A socket reads, and writes, a chunk of 64 KiB with its headers.
inline constexpr size_t kTurnBytes = 72u << 10;
inline constexpr int kTurnAccepts = 4;

// Received bytes that wait for the executor, per connection. The window grows with the bytes that
// the executor has taken, so a stranger gets only the smallest.
inline constexpr size_t kReadAheadBytesMin = 4096;
inline constexpr size_t kReadAheadBytesMax = 512u << 10;

// Received bytes of a WebSocket that wait for a slow codec, beyond `connection_bytes_max`. Then the
// connection is closed.
inline constexpr size_t kRelayedBytesMax = 128u << 20;

// Pooled buffers that were not needed for this long are freed.
inline constexpr Duration kTrimPeriod = std::chrono::seconds(1);

}  // namespace quern::remoting::limits

#endif  // QUERN_REMOTING_SRC_ASIO_IO_LIMITS_H_
