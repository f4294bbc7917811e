// Stateless workers on a cluster.

#include <gtest/gtest.h>

#include "quern/quern.h"
#include "quern/runtime/network_port.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"

namespace quern::stateless_test {

using namespace std::chrono_literals;
using testing::IsOk, testing::TestCluster;

struct EchoApi : Protocol<int64_t(int64_t)> {
  static constexpr std::string_view kKind = "echo";
};
struct Echo : Grain<EchoApi> {
  int64_t On(const int64_t& n) { return n; }
};

// Only the second node has the role of the kind.
class StatelessOnAClusterTest : public ::testing::Test {
 protected:
  static HostedKind Kind() {
    GrainOptions options{.placement = {.role = "worker"}};
    options.stateless_workers = 2;
    return KindOf<Echo>(options);
  }
  Status AskFrom(int node) {
    return cluster_.system(node).Grain<EchoApi>("e").Ask(int64_t{1}).status();
  }

  TestCluster cluster_{
      {.nodes = 2, .kinds = {Kind()}, .configure = [](int node, ClusterNodeOptions& options) {
         if (node == 1) options.roles = {"worker"};
       }}};
};

TEST_F(StatelessOnAClusterTest, ANodeWithoutTheRoleRunsNone) {
  ASSERT_THAT(AskFrom(0), IsOk());

  EXPECT_EQ(cluster_.system(0).CountGrains(), 0);
  EXPECT_EQ(cluster_.system(1).CountGrains(), 1);
}

TEST_F(StatelessOnAClusterTest, DeactivateEndsThoseOfLocalAndOfRemoteCallers) {
  for (const int node : {0, 1}) ASSERT_THAT(AskFrom(node), IsOk());
  System& host = cluster_.system(1);

  host.network_port().Deactivate({"echo", "e"}, absl::OkStatus());
  cluster_.RunFor(1s);

  EXPECT_EQ(host.CountGrains(), 0);
}

}  // namespace quern::stateless_test
