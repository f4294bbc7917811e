// The command line and configuration of each nats-server that Quern starts. Pure functions.

#ifndef QUERN_CLUSTER_SRC_SERVER_CONFIGURATION_H_
#define QUERN_CLUSTER_SRC_SERVER_CONFIGURATION_H_

#include <cstdint>
#include <string>
#include <vector>

#include "quern/cluster/nats_server.h"

namespace quern::cluster {

// Returns the program and its arguments. An empty `name` stands for "quern".
std::vector<std::string> ServerCommand(const std::string& program, const std::string& host,
                                       uint16_t port, const std::string& folder,
                                       const std::string& name);

// Returns the block `jetstream`. Servers before 2.10 refuse it with `sync_always`.
std::string JetStreamConfiguration(uint64_t capacity_bytes, bool sync_always);

// Returns the block `authorization`, or "" for an empty token.
std::string TokenConfiguration(const std::string& token);

// Returns the token of that block in a whole configuration, or "".
std::string TokenIn(const std::string& configuration);

// Returns "nats://TOKEN@HOST:PORT", also without a token.
std::string ServerUrl(const std::string& host, uint16_t port, const std::string& token);

// Returns the name and the blocks `tls`, `accounts` and `cluster` for a server that takes clients on `port`.
// The other servers must have the same token.
std::string ClusterConfiguration(const NatsServerCluster& cluster, const std::string& name,
                                 uint16_t port, const std::string& token);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_SERVER_CONFIGURATION_H_
