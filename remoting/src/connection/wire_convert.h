// Checks of names and sizes, and conversions of deadlines and statuses to and from the wire. Pure
// functions.

#ifndef QUERN_REMOTING_SRC_CONNECTION_WIRE_CONVERT_H_
#define QUERN_REMOTING_SRC_CONNECTION_WIRE_CONVERT_H_

#include <string_view>

#include "quern/remoting/network.h"
#include "quern/wire/v1/wire.pb.h"

namespace quern::remoting {

// Return INVALID_ARGUMENT if a peer would refuse the message because of its target, type name, call
// chain or size.
Status CheckUserMessage(const UserMessage& message, size_t body_bytes_max);
Status CheckSystemBody(const SystemBody& body);

// Returns the error for a body above WireOptions::message_bytes_max.
Status TooLarge(std::string_view what, size_t bytes, size_t bytes_max);

// Returns the reply that replaces one that `why` keeps from being sent.
UserReply UnsentReply(const Status& why);

// Returns true for 1 to `bytes_max` bytes of UTF-8 without control characters.
bool IsName(std::string_view name, size_t bytes_max);

// Returns the microseconds from `now` until `deadline`, at least 1; 0 for kNever.
uint64_t RemainingMicros(Time deadline, Time now);

// The inverse of RemainingMicros(). Clamped to limits::kDeadlineMax.
Time DeadlineFromMicros(uint64_t micros, Time now);

void ToWire(const Status& status, wire::v1::WireStatus* out);

// Returns the status, which is never OK. An unknown code becomes UNKNOWN.
Status StatusFromWire(const wire::v1::WireStatus& wire);

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_CONNECTION_WIRE_CONVERT_H_
