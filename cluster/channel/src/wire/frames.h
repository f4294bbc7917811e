// The things that both sides of a flow share: the way out for frames, and conversions of their fields.

#ifndef QUERN_CHANNEL_SRC_WIRE_FRAMES_H_
#define QUERN_CHANNEL_SRC_WIRE_FRAMES_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "quern/channel/close_reason.h"
#include "quern/channel/v1/channel.pb.h"
#include "quern/gossip/member.h"
#include "quern/runtime/random.h"
#include "wire/credit_pool.h"
#include "wire/wire.h"

namespace quern::channel {

using gossip::MemberId;

// The surroundings of the state machines of one member.
struct FlowContext {
  // Sends a frame, which may be lost. It never calls back.
  std::function<void(const MemberId& to, const v1::Frame& frame)> send;
  Random& random;
  MemberId self;
  size_t chunk_bytes;
  WireSnapshot counters{};
  v1::Frame data{};  // kept for its allocations
};

// Returns the name of a member for receipts: its name, or its address if it has none.
NodeName NameOf(const gossip::Member& member);

// Returns the INVALID_ARGUMENT for a channel that `node` has opened with `other_type`.
Status OtherType(const NetworkEnd& end, std::string_view node, std::string_view other_type);

void Write(const Status& status, v1::Error* error);
Status Read(const v1::Error& error);
void Write(const CloseReason& reason, v1::Error* error);
// Returns the reason in a Close or a State of `node`, if there is one.
std::optional<CloseReason> CloseReasonIn(const v1::Frame& frame, const std::string& node);
void Write(const Demand& demand, v1::Demand* field);
Demand Read(const v1::Demand& demand);

inline int64_t Microseconds(Time time) {
  return std::chrono::floor<std::chrono::microseconds>(time.time_since_epoch()).count();
}

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_WIRE_FRAMES_H_
