// The example of the etcd provider. It is compiled, and not run.

#include <chrono>
#include <string>

#include "quern/cluster/etcd_control_plane.h"

namespace quern::cluster::etcd_example {

using namespace std::chrono_literals;

void Report(const CasResult&) {}

Status Connect(const std::string& key, const std::string& bytes) {
  auto plane = EtcdControlPlane::Connect({.url = "etcds://a:2379,b:2379", .cluster = "flights"});
  if (!plane.ok()) return plane.status();
  (*plane)->Create(Table::kLease, key, bytes, 1s, [](CasResult r) { Report(r); });
  return absl::OkStatus();
}

}  // namespace quern::cluster::etcd_example
