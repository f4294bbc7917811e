// The examples in the headers of the NATS provider. They only compile, because no server runs here.

#include <chrono>
#include <string>

#include "quern/cluster/local_nats_server.h"
#include "quern/cluster/nats_control_plane.h"
#include "quern/cluster/nats_members.h"
#include "quern/cluster/nats_server.h"

namespace quern::cluster::examples {

using namespace std::chrono_literals;

void Report(const CasResult&) {}

Status Connect(const std::string& key, const std::string& bytes) {
  auto plane = NatsControlPlane::Connect({.url = "nats://127.0.0.1:4222", .cluster = "flights"});
  if (!plane.ok()) return plane.status();
  (*plane)->Create(Table::kLease, key, bytes, 1s, [](CasResult r) { Report(r); });
  return absl::OkStatus();
}

Status StartServer() {
  auto server = NatsServer::Start({.data_folder = "/tmp/demo/us-west"});
  if (!server.ok()) return server.status();
  auto plane = NatsControlPlane::Connect({.url = (*server)->url(), .cluster = "us-west"});
  return plane.status();
}

Status ShareServer() {
  auto server = LocalNatsServer::Start({.data_folder = "/var/tmp/shop"});
  if (!server.ok()) return server.status();
  auto plane = NatsControlPlane::Connect({.url = (*server)->url(), .cluster = "shop"});
  return plane.status();
}

Status RunOneOfThreeServers() {
  auto members = NatsMembers::Start({.cluster = "shop",
                                     .members = "web-1,web-2,web-3",
                                     .node = "web-1",
                                     .data = "/var/lib/shop",
                                     .key_file = "shop.keys"});
  if (!members.ok()) return members.status();
  auto plane = NatsControlPlane::Connect({.url = (*members)->url(),
                                          .cluster = "shop",
                                          .replicas = NatsMembers::kCount,
                                          .security = (*members)->security()});
  return plane.status();
}

}  // namespace quern::cluster::examples
