// The request that shows whether a gateway is there. Pure functions.

#ifndef QUERN_DATACENTER_SRC_REGISTRY_GATEWAY_PING_H_
#define QUERN_DATACENTER_SRC_REGISTRY_GATEWAY_PING_H_

#include "quern/cluster/protocol_message.h"
#include "quern/datacenter/v1/relay.pb.h"

namespace quern::datacenter {

inline remoting::SystemBody GatewayPing() { return cluster::Pack(v1::GatewayPing()); }

// Returns true if this result of a ping came from a gateway that serves. One of an older version does
// not know the request, and refuses it.
inline bool IsPingAnswer(const Status& status) {
  return status.ok() || absl::IsPermissionDenied(status) || absl::IsUnimplemented(status);
}

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_REGISTRY_GATEWAY_PING_H_
