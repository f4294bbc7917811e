// The configuration of a nats-server that is one of a cluster. A pure function.

#ifndef QUERN_CLUSTER_SRC_CLUSTER_CONFIGURATION_H_
#define QUERN_CLUSTER_SRC_CLUSTER_CONFIGURATION_H_

#include <cstdint>
#include <string>

#include "quern/cluster/nats_server.h"

namespace quern::cluster {

// Returns the name and the blocks `tls`, `accounts` and `cluster` for a server that takes clients on `port`.
std::string ClusterConfiguration(const NatsServerCluster& cluster, const std::string& name,
                                 uint16_t port);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_CLUSTER_CONFIGURATION_H_
