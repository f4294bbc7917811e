// The request by which a router learns the name of an actor on another node, "//NODE/path". Unlike
// the address, the name stays the same when the node joins again or restarts.
//
// The own node answers from its view, with the name in FoundActor::actor. For a connected node of
// another datacenter that is "//DATACENTER/NODE/path". A MessageRouter that does
// not know this request refuses it, because it names no node.

#ifndef QUERN_RUNTIME_INTERNAL_NAME_REQUEST_H_
#define QUERN_RUNTIME_INTERNAL_NAME_REQUEST_H_

#include <string>
#include <string_view>

#include "quern/runtime/remote_actor.h"

namespace quern::internal {

inline constexpr std::string_view kNameRequestMark = "///";  // the address follows

inline ActorRequest NameRequest(const std::string& address) {
  return {.order = ActorRequest::Order::kFind, .actor = std::string(kNameRequestMark) + address};
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_NAME_REQUEST_H_
