// The headers (headers.h) that the HTTP port sets on a call, and that C++ callers may set, too.
//
//   // system.Host<Wallet>({.keep_replies = 1h});
//   quern::HeaderScope key({{quern::kIdempotencyKeyHeader, "order-17"}});
//   auto left = wallet.Ask(Pay{100});  // a second call with this key gets the same reply
//
// A call with an idempotency key runs at most once per grain, type of message and caller, for the time
// GrainOptions::keep_replies. The reply, or the handler's error, is stored in the same write as the changes
// of the handler: its saves do not wait, as State::SaveSoon() describes. After a save, Publish() returns at
// once with empty counts, unless it is durable, and its message follows the write.
//
// A retry repeats no ask or tell of the handler (docs/use/http.md). Each is noted in the grain's record before
// it leaves, unless it has kQuernRead, and gets a key that is derived from the handler's own. After a crash or a
// timeout the handler runs again only if kinds with keep_replies deduplicate all of them. A derived key is not
// among the headers that a handler sees, and saves wait under it. A call with a key also fails with:
//
//   ALREADY_EXISTS      The key was used for a message with other values.
//   DEADLINE_EXCEEDED   With Reason::kResumable a retry runs the handler again; with Reason::kFinal it does not.
//   FAILED_PRECONDITION  The node of the grain runs a version of Quern that ignores keys.
//   INVALID_ARGUMENT    The kind keeps no replies, the grain has no State, or the handler takes a Deferred.
//   RESOURCE_EXHAUSTED  The store keeps no rows, and the replies of the grain fill kStoredRepliesBytesMax.
//   UNKNOWN             The first call has had effects, but no reply is stored: its handler threw, its
//                       node crashed after a save or a call that cannot be repeated, or the reply was too large.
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

// The replies of one grain for derived keys, unless its store keeps rows. Beyond that it forgets the oldest.
inline constexpr size_t kDerivedRepliesBytesMax = 128 << 10;
// A handler that has made more calls under one key does not run again after a timeout.
inline constexpr size_t kResumableCallsMax = 1024;
// Likewise after a crash. Each of these calls may cost a write.
inline constexpr size_t kNotedCallsMax = 32;

}  // namespace quern

#endif  // QUERN_RUNTIME_CALL_HEADERS_H_
