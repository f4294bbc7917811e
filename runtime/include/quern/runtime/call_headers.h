// The headers (headers.h) that the HTTP port sets on a call, and that C++ callers may set, too.
//
//   // system.Host<Wallet>({.keep_replies = 1h});
//   quern::HeaderScope key({{quern::kIdempotencyKeyHeader, "order-17"}});
//   auto left = wallet.Ask(Pay{100});  // a second call with this key gets the same reply
//
// A call with an idempotency key runs at most once per grain, type of message and caller, for the time
// GrainOptions::keep_replies. The reply, or the handler's error, is stored in the same write as the changes
// of the handler: its saves do not wait, as State::SaveSoon() describes. The key is not passed on to the
// calls that the handler makes, and those that precede its first save run again after a crash; use an
// outbox for them. After a save, Publish() returns at once with empty counts, unless it is durable, and its
// message follows the write. Such a call also fails with:
//
//   ALREADY_EXISTS      The key was used for a message with other values.
//   INVALID_ARGUMENT    The kind keeps no replies, the grain has no State, or the handler takes a Deferred.
//   RESOURCE_EXHAUSTED  The store keeps no rows, and the replies of the grain fill kStoredRepliesBytesMax.
//   UNKNOWN             The first call has had effects, but no reply is stored: its handler threw, it
//                       waited after a save and its node crashed, or the reply was too large.
//
// Constants only.

#ifndef QUERN_RUNTIME_CALL_HEADERS_H_
#define QUERN_RUNTIME_CALL_HEADERS_H_

#include <cstddef>
#include <string_view>

namespace quern {

inline constexpr std::string_view kIdempotencyKeyHeader = "quern-idempotency-key";

// The name that HttpOptions::authenticate has returned. Clients of the HTTP port cannot set it.
inline constexpr std::string_view kCallerHeader = "quern-caller";

// The stored replies of one grain, unless its store keeps rows (docs/use/state-stores.md).
// Each takes about 45 bytes, and four thirds of its own size.
inline constexpr size_t kStoredRepliesBytesMax = 512 << 10;
inline constexpr size_t kStoredReplyBytesMax = 64 << 10;

}  // namespace quern

#endif  // QUERN_RUNTIME_CALL_HEADERS_H_
