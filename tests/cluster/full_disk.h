// How versions of nats-server differ when their disk is full.

#ifndef QUERN_TESTS_CLUSTER_FULL_DISK_H_
#define QUERN_TESTS_CLUSTER_FULL_DISK_H_

#include <chrono>
#include <cstdint>
#include <string>

#include "nats_server_info.h"

namespace quern::cluster {

// Returns true if the server accepts no write until its restart: 2.9 disables JetStream, and 2.14
// remembers the error. Debian 13's 2.10 continues by itself.
inline bool NeedsRestartAfterAFullDisk(uint16_t port) {
  const std::string version =
      ReadServerInfo("127.0.0.1:" + std::to_string(port), std::chrono::seconds(20)).value().version;
  return !IsVersionFrom(version, 2, 10, 0) || IsVersionFrom(version, 2, 14, 0);
}

}  // namespace quern::cluster

#endif  // QUERN_TESTS_CLUSTER_FULL_DISK_H_
