// The message Credits of wire.proto, by which a receiver reports what it has received and handled.
// Pure functions.

#ifndef QUERN_REMOTING_SRC_FLOW_CREDITS_H_
#define QUERN_REMOTING_SRC_FLOW_CREDITS_H_

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "connection/frame_writer.h"

namespace quern::remoting {

// A number of messages of one flow, and their cost. A flow is the messages of one node to one actor
// or grain.
struct FlowAmount {
  uint64_t flow = 0;
  uint64_t messages = 0;
  uint64_t bytes = 0;
};

// Appends an amount, or adds it to the last one if that has the same flow.
inline void Accumulate(const FlowAmount& amount, std::vector<FlowAmount>* amounts) {
  if (amounts->empty() || amounts->back().flow != amount.flow) return amounts->push_back(amount);
  amounts->back().messages += amount.messages;
  amounts->back().bytes += amount.bytes;
}

// Calls `use` for each amount, and some time before that `prefetch` for its flow.
void ForEachAmount(std::span<const FlowAmount> amounts, const auto& prefetch, const auto& use) {
  constexpr size_t kAhead = 8;
  for (size_t i = 0; i < amounts.size(); ++i) {
    if (i + kAhead < amounts.size()) prefetch(amounts[i + kAhead].flow);
    use(amounts[i]);
  }
}

struct Credits {
  uint64_t received = 0;
  uint64_t window_bytes = 0;
  std::vector<FlowAmount> handled{};
};

// Writes one frame, or several for a long list.
void WriteCredits(const Credits& credits, FrameWriter& writer);

// Overwrites `out`. Returns false if `body` is malformed.
bool ReadCredits(std::string_view body, Credits* out);

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_FLOW_CREDITS_H_
