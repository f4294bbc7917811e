// The check that protects JsonCodec from deep recursion. Users never include this header.

#ifndef QUERN_GOSSIP_INTERNAL_JSON_DEPTH_H_
#define QUERN_GOSSIP_INTERNAL_JSON_DEPTH_H_

#include <string_view>

#include "quern/gossip/message_limits.h"

namespace quern::gossip {

// Returns true if `text` has more than limits::kJsonDepthMax brackets open at some point.
bool IsJsonTooDeep(std::string_view text);

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_INTERNAL_JSON_DEPTH_H_
