// The options of one end of a byte stream, and the limits of all streams. Plain values.

#ifndef QUERN_REMOTING_STREAM_OPTIONS_H_
#define QUERN_REMOTING_STREAM_OPTIONS_H_

#include <chrono>
#include <cstddef>
#include <optional>

#include "quern/runtime/clock.h"

namespace quern::remoting {

struct StreamOptions {
  // Whether this end compresses what it writes. Unset: a listener does as the opener does, and an
  // opener does as its node does with messages (WireOptions::compression).
  std::optional<bool> compress{};
  // The bytes that this end holds unread before the writer has to wait, 1 KiB to 64 MiB. A stream
  // carries at most one window per round trip, so distant peers need a larger one.
  size_t window_bytes = 1 << 20;
  // The largest encoded message of Send() and Receive(), at most 1 GiB.
  size_t message_bytes_max = 4 << 20;
  Duration open_timeout = std::chrono::seconds(10);
};

namespace limits {

inline constexpr size_t kStreamWindowBytesMin = 1 << 10;
inline constexpr size_t kStreamWindowBytesMax = 64 << 20;
inline constexpr size_t kStreamMessageBytesMax = 1 << 30;
inline constexpr size_t kStreamNameBytesMax = 255;     // of a listener or a message type
inline constexpr size_t kStreamReasonBytesMax = 1024;  // of Abort(); a longer one is cut
inline constexpr size_t kStreamsMax = 1024;            // opened by a node, and as many accepted
inline constexpr size_t kStreamBacklogMax = 128;       // per listener, waiting for Accept()

inline constexpr size_t kStreamDataBytesMax = 64 << 10;  // in one frame
inline constexpr size_t kStreamQueuedBytesMax = 512
                                                << 10;  // written, and not yet given to the link
inline constexpr size_t kStreamUnsentBytesMax = 128 << 10;  // a link that holds this gets no more

inline constexpr size_t kPooledLinksMax = 8;  // per peer
inline constexpr Duration kPooledLinkIdleMax = std::chrono::seconds(30);
inline constexpr Duration kPooledLinkSilenceMax = std::chrono::seconds(1);  // then an open dials

}  // namespace limits

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_STREAM_OPTIONS_H_
