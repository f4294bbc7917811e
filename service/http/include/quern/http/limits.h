// Limits of the HTTP port (docs/use/http.md). Its options have further ones.

#ifndef QUERN_HTTP_LIMITS_H_
#define QUERN_HTTP_LIMITS_H_

#include <chrono>
#include <cstddef>

#include "quern/runtime/clock.h"

namespace quern {

// The request line and the headers of a request, also on the admin port. Larger ones get the status 431.
inline constexpr size_t kHttpHeaderBytesMax = 16 << 10;

// The time for which a connection may send one request or read one response, and may be idle on the admin port.
inline constexpr Duration kHttpPatience = std::chrono::seconds(10);

// The message of an error. A longer one is cut.
inline constexpr size_t kHttpErrorBytesMax = 4 << 10;

// Objects and lists within each other, in the JSON that is read.
inline constexpr int kJsonDepthMax = 64;

// The memory of one message that is read from a body, as far as the sizes of its types tell.
inline constexpr size_t kJsonMemoryMax = 32 << 20;

// The requests that are being read, and the replies and events that wait to be written; and as much for the
// messages that the port has sent, until they are destroyed. Further requests get the status 429.
inline constexpr size_t kHttpMemoryMax = 128 << 20;

// The default of HttpOptions::idle_timeout. Load balancers usually close their connections after a minute.
inline constexpr Duration kHttpIdleTimeout = std::chrono::seconds(75);

// Bytes per second. A request that takes over ten seconds at a lower rate gets the status 408.
inline constexpr size_t kHttpUploadRateMin = 1 << 10;

// The threads of one port.
inline constexpr int kHttpThreadsMax = 256;

// The value of the header Idempotency-Key.
inline constexpr size_t kIdempotencyKeyBytesMax = 255;

// An event stream whose client has left so many bytes unread is closed.
inline constexpr size_t kHttpStreamBacklogMax = 1 << 20;

// So is one whose socket has taken no byte for this long.
inline constexpr Duration kHttpStreamStallMax = std::chrono::seconds(30);

// An event stream gets a comment at this interval, so that proxies keep it and dead clients are noticed.
inline constexpr Duration kHttpStreamHeartbeat = std::chrono::seconds(20);

// The right of an event stream is checked again at this interval. The stream ends if the check fails, or if
// none has succeeded for the second time.
inline constexpr Duration kHttpStreamRecheck = std::chrono::seconds(10);
inline constexpr Duration kHttpStreamUncheckedMax = std::chrono::seconds(18);

// The topics of one event stream.
inline constexpr size_t kHttpStreamTopicsMax = 64;

// A higher max-age in a request counts as this one, so that a caller cannot keep a reply after its right has gone.
inline constexpr Duration kHttpReadAgeMax = std::chrono::seconds(20);

// The threads that run HttpOptions::authenticate for requests, and as many for open streams.
inline constexpr size_t kHttpHookThreadsMax = 16;

}  // namespace quern

#endif  // QUERN_HTTP_LIMITS_H_
