// Routers over actors of another datacenter.

#include <gtest/gtest.h>

#include <vector>

#include "quern/quern.h"
#include "quern/runtime/router.h"
#include "quern/testing/test_cluster.h"

namespace quern::testing::foreign_routee_test {

using namespace std::chrono_literals;

struct EchoApi : Protocol<int(int)> {
  static constexpr std::string_view kKind = "echo";
};
struct Echo : Actor<EchoApi> {
  int On(const int& number) const { return number; }
};

TEST(ForeignRouteeTest, TheNamesakeOnARestartedNodeIsFoundWithinTenSeconds) {
  TestCluster cluster({.nodes = 2, .datacenters = {"eu", "us"}});
  ASSERT_TRUE(cluster.system(3).Spawn<Echo>("echo").ok());
  const std::vector routees{cluster.system(0).Find<EchoApi>("//us/node-3/echo").value()};
  const auto router = cluster.system(0).RouteOver("router", RouterOptions{}, routees).value();

  for (const bool crashes : {true, false}) {
    cluster.RunFor(1s);
    crashes ? cluster.Crash(3) : cluster.Stop(3).IgnoreError();
    cluster.Restart(3);
    ASSERT_EQ(cluster.Settle(), absl::OkStatus());
    ASSERT_TRUE(cluster.system(3).Spawn<Echo>("echo").ok());
    const Time deadline = cluster.clock().Now() + 10s;

    while (!router.Ask(1, 500ms).ok() && cluster.clock().Now() < deadline) cluster.RunFor(500ms);

    ASSERT_TRUE(cluster.clock().Now() < deadline) << "crashes: " << crashes;
  }
}

}  // namespace quern::testing::foreign_routee_test
