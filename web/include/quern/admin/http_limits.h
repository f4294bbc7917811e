// Limits of the HTTP port (docs/use/http.md). Its options have further ones, and it shares the size of
// headers and the patience with slow clients with the admin port (limits.h).

#ifndef QUERN_ADMIN_HTTP_LIMITS_H_
#define QUERN_ADMIN_HTTP_LIMITS_H_

#include <chrono>
#include <cstddef>

#include "quern/runtime/clock.h"

namespace quern {

// Objects and lists within each other, in the JSON that is read.
inline constexpr int kJsonDepthMax = 64;

// The memory of one message that is read from JSON, as far as the sizes of its types tell.
inline constexpr size_t kJsonMemoryMax = 32 << 20;

// The requests that are being read and the responses that are being written; and as much for the messages
// of the calls in flight. Further requests get the status 429.
inline constexpr size_t kHttpMemoryMax = 128 << 20;

// The time between two requests on a connection. Load balancers usually close theirs after a minute.
inline constexpr Duration kHttpIdleTimeout = std::chrono::seconds(75);

// The value of the header Idempotency-Key.
inline constexpr size_t kIdempotencyKeyBytesMax = 255;

// An event stream whose client has left so many bytes unread is closed.
inline constexpr size_t kHttpStreamBacklogMax = 1 << 20;

// An event stream gets a comment at this interval, so that proxies keep it and dead clients are noticed.
inline constexpr Duration kHttpStreamHeartbeat = std::chrono::seconds(20);

// The threads that run HttpOptions::authenticate.
inline constexpr size_t kHttpHookThreadsMax = 16;

}  // namespace quern

#endif  // QUERN_ADMIN_HTTP_LIMITS_H_
