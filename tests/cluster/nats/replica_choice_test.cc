#include "quern/cluster/internal/replica_choice.h"

#include <string>

#include <gmock/gmock.h>

#include "../nats_test_server.h"
#include "collected_log.h"
#include "quern/testing/fake_clock.h"

namespace quern::cluster {
namespace replica_choice_test {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

constexpr int kNoPeers = ReplicaChoice::kNoPeers;

class ReplicaChoiceTest : public ::testing::Test {
 protected:
  ReplicaChoice Choice(int asked, size_t running, size_t silent = 0,
                       const std::string& version = "2.15.2") {
    const NatsServers servers{{running, {"s", "host:4222", version}}, silent};
    return {{asked, 5s, [servers] { return servers; }}, clock_, log_};
  }

  testing::FakeClock clock_;
  CollectedLog log_;
};

TEST_F(ReplicaChoiceTest, ANumberOfTheUserIsNeverChanged) {
  EXPECT_EQ(Choice(1, 3).First(), 1);
  ReplicaChoice three = Choice(3, 1);

  EXPECT_EQ(three.First(), 3);
  EXPECT_EQ(three.After("s", 3, 10074), std::nullopt);
}

TEST_F(ReplicaChoiceTest, ASingleServerOrAnAccountWithoutReplicasGetsOne) {
  ReplicaChoice choice = Choice(0, 1);

  EXPECT_EQ(choice.First(), 3);
  EXPECT_EQ(choice.After("s", 3, 10074), 1);
  EXPECT_EQ(choice.After("s", 3, 10120), 1);
  EXPECT_EQ(choice.After("s", 1, 10120), std::nullopt);
  EXPECT_EQ(choice.After("s", 3, 10047), std::nullopt);
}

TEST_F(ReplicaChoiceTest, AClusterWithoutAtomicReplicasGetsOne) {
  EXPECT_EQ(Choice(0, 3, 0, "2.9.10").First(), 1);
}

TEST_F(ReplicaChoiceTest, AThirdServerInTheUrlIsAwaitedWithoutALimit) {
  ReplicaChoice choice = Choice(0, 2, 1);
  ASSERT_EQ(choice.First(), 3);

  EXPECT_EQ(choice.After("s", 3, kNoPeers), std::nullopt);
  clock_.AdvanceBy(1h);
  EXPECT_EQ(choice.After("s", 3, kNoPeers), std::nullopt);
}

TEST_F(ReplicaChoiceTest, AClusterOfTwoGetsTwoAfterTheGraceAndAWarning) {
  ReplicaChoice choice = Choice(0, 2);
  ASSERT_EQ(choice.First(), 3);

  EXPECT_EQ(choice.After("s", 3, kNoPeers), std::nullopt);
  clock_.AdvanceBy(5s);
  EXPECT_EQ(choice.After("s", 3, kNoPeers), 2);
  EXPECT_EQ(choice.After("s", 2, kNoPeers), std::nullopt);
  EXPECT_EQ(log_.Text(), "");
  EXPECT_EQ(choice.After("s", 2, 0), std::nullopt);
  EXPECT_THAT(log_.Text(), HasSubstr("quern replicas"));
}

TEST_F(ReplicaChoiceTest, TheGraceBeginsAnewAfterAStreamHasGotThree) {
  ReplicaChoice choice = Choice(0, 2);
  choice.After("s", choice.First(), kNoPeers);
  choice.After("s", 3, 0);

  clock_.AdvanceBy(1h);

  EXPECT_EQ(choice.After("t", 3, kNoPeers), std::nullopt);
}

TEST(NatsServersTest, AServerCountsOnceAndASilentAddressCountsAsLate) {
  const NatsTestServer server;
  NatsTestServer late;
  const std::string port = server.url().substr(server.url().rfind(':'));
  const std::string url = server.url() + ",localhost" + port + "," + late.url();
  late.server().Stop();

  const NatsServers servers = NatsServers::Survey(url);

  EXPECT_EQ(servers.running.size(), 1u);
  EXPECT_EQ(servers.Expected(), 2u);
}

TEST(NatsServersTest, VersionsBeforeTheSyncOfCompactionsMayLoseWrites) {
  EXPECT_TRUE((NatsServers::Server{"s", "host:4222", "2.14.5"}.MayLoseWrites()));
  EXPECT_FALSE((NatsServers::Server{"s", "host:4222", "2.15.2"}.MayLoseWrites()));
}

}  // namespace replica_choice_test
}  // namespace quern::cluster
