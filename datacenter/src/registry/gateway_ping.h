// The request that shows whether a gateway is there. A pure function.

#ifndef QUERN_DATACENTER_SRC_REGISTRY_GATEWAY_PING_H_
#define QUERN_DATACENTER_SRC_REGISTRY_GATEWAY_PING_H_

#include "quern/cluster/protocol_message.h"
#include "quern/datacenter/v1/relay.pb.h"

namespace quern::datacenter {

inline remoting::SystemBody GatewayPing() { return cluster::Pack(v1::GatewayPing()); }

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_REGISTRY_GATEWAY_PING_H_
