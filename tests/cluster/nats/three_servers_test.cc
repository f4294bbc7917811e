// Runs the conformance suite and the linearizability checker on a JetStream cluster of three servers.
// `./dev faults` runs this program; it is no part of `./dev test`.

#include "three_servers.h"

#include <signal.h>

#include <iostream>

#include "quern/testing/control_plane_conformance.h"

namespace quern::cluster {
namespace {

using testing::ControlPlaneConformance;
using testing::ControlPlaneHarness;

class CurrentServer : public ::testing::Environment {
  void SetUp() override {
    if (!ThreeServers::AreAvailable()) GTEST_SKIP() << "replicas need nats-server 2.12 or later";
  }
};
const auto* const kCurrentServer = ::testing::AddGlobalTestEnvironment(new CurrentServer);

class ThreeServersHarness : public ControlPlaneHarness {
 public:
  static std::unique_ptr<ControlPlaneHarness> Make() {
    return std::make_unique<ThreeServersHarness>();
  }

  std::unique_ptr<ControlPlane> Connect() override { return servers_.Connect(); }
  void Interrupt() override {
    for (size_t i = 0; i < 3; ++i) servers_.Signal(i, SIGKILL);
    for (size_t i = 0; i < 3; ++i) servers_.Stop(i);
    for (size_t i = 0; i < 3; ++i) servers_.Start(i);
    servers_.Connect();  // returns when all buckets have a leader
  }

 private:
  ThreeServers servers_;
};

INSTANTIATE_TEST_SUITE_P(ThreeServers, ControlPlaneConformance,
                         ::testing::Values(testing::ControlPlaneProvider{
                             .name = "ThreeServers", .make = &ThreeServersHarness::Make}));

// Each server is killed and each hangs, so the leader is hit by both.
TEST(ThreeServersTest, WritesAreLinearizableThroughKillsHangsAndALostQuorum) {
  ThreeServers servers;
  const std::unique_ptr<ControlPlane> planes[] = {servers.Connect(), servers.Connect(),
                                                  servers.Connect()};
  testing::CasWorkload workload({planes[0].get(), planes[1].get(), planes[2].get()},
                                {.clients_per_plane = 2});
  const auto kill = [&](size_t i) {
    servers.Signal(i, SIGKILL);
    servers.Stop(i);
  };
  ASSERT_TRUE(workload.AwaitApplied(50));

  for (size_t i = 0; i < 3; ++i) {
    kill(i);
    ASSERT_TRUE(workload.AwaitApplied(50));
    servers.Start(i);
    ASSERT_TRUE(workload.AwaitApplied(50));
  }
  for (size_t i = 0; i < 3; ++i) {
    servers.Signal(i, SIGSTOP);
    ASSERT_TRUE(workload.AwaitApplied(50));
    kill(i);
    servers.Start(i);
  }
  kill(0);
  kill(1);
  servers.Start(0);
  ASSERT_TRUE(workload.AwaitApplied(50));

  const std::vector<testing::CasOperation> history = workload.Stop();
  std::cout << history.size() << " operations, "
            << std::ranges::count(history, CasOutcome::kUnknown, &testing::CasOperation::outcome)
            << " of them with an unknown outcome\n";
  EXPECT_EQ(testing::CheckLinearizable(history), absl::OkStatus());
  for (const auto& plane : planes) EXPECT_FALSE(plane->store_recreated());
}

}  // namespace
}  // namespace quern::cluster
