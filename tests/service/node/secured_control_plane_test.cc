// A ClusterNode on a NATS server that requires TLS, a client certificate and a password.

#include <cstdint>
#include <fstream>
#include <string>

#include <gtest/gtest.h>

#include "../../cluster/nats/configured_nats_server.h"
#include "../../cluster/nats/nats_test_authority.h"
#include "quern/cluster_node.h"
#include "quern/quern.h"

namespace quern {
namespace {

struct SumApi : Protocol<int64_t(int64_t)> {
  static constexpr std::string_view kKind = "sum";
};
struct Sum : Grain<SumApi> {
  StatusOr<int64_t> On(const int64_t& n) { return sum.SaveThen(*sum += n); }
  State<int64_t> sum{this};
};

// These are the connections for records, leases, grain state and the global control plane.
TEST(SecuredControlPlaneTest, ANodeUsesItsFilesForAllConnections) {
  const TempFolder folder;
  cluster::NatsTestAuthority authority(folder.path(), "authority");
  const auto client = authority.Issue({.name = "client"});
  const auto certificate = authority.Issue({.name = "server", .hosts = "IP:127.0.0.1"});
  cluster::ConfiguredNatsServer server(cluster::TlsSettings(certificate, authority.file()) +
                                       "authorization { user: quern, password: hush }\n");
  std::ofstream(folder.path() + "/password") << "quern:hush\n";
  ClusterNodeOptions options{.cluster = "shop", .kinds = {KindOf<Sum>()}, .datacenter = "west"};
  options.control_plane = "tls://127.0.0.1:" + std::to_string(server.port());
  options.global_control_plane = options.control_plane;
  options.control_plane_ca_file = authority.file();
  options.control_plane_certificate_file = client.file;
  options.control_plane_private_key_file = client.key_file;
  options.control_plane_credentials_file = folder.path() + "/password";

  const auto node = ClusterNode::Start(options);

  ASSERT_TRUE(node.ok()) << node.status();
  EXPECT_EQ((*node)->Grain<SumApi>("home").Ask(int64_t{2}).value(), 2);
}

}  // namespace
}  // namespace quern
