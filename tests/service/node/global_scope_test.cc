// Topics and global locks on real nodes of two datacenters, over loopback.

#include <map>
#include <memory>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/cluster_node.h"
#include "quern/election.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/system.h"
#include "quern/testing/status_matchers.h"
#include "quern/topics.h"

namespace quern {
namespace {

using namespace std::chrono_literals;
using testing::IsOk, testing::StatusIs;

constexpr Duration kScopePatience = 30s;

class GlobalScopeTest : public ::testing::Test {
 protected:
  // Starts "eu-1", "us-2" and so on. The first of a datacenter is its bridge.
  void Start(std::initializer_list<std::string> names) {
    for (const std::string& name : names) {
      ClusterNodeOptions options;
      options.cluster = ::testing::UnitTest::GetInstance()->current_test_info()->name();
      options.node = name;
      options.datacenter = name.substr(0, 2);
      options.global_control_plane = "embedded";
      options.system.logger = &NullLogger();
      options.system.workers = 1;
      nodes_[name] = ClusterNode::Start(std::move(options)).value();
    }
  }

  System& system(const std::string& name) { return nodes_.at(name)->system(); }
  Subscriber<int64_t> Listen(const std::string& name) {
    return system(name).topics().Subscribe<int64_t>("count.>", {.buffer = 100'000}).value();
  }

  std::map<std::string, std::unique_ptr<ClusterNode>> nodes_;
};

TEST_F(GlobalScopeTest, SubscribersOfAnotherDatacenterGetEachMessageInOrderThroughOneStream) {
  Start({"eu-1", "eu-2", "us-1", "us-2", "us-3"});
  const std::vector subscribers{Listen("us-1"), Listen("us-2"), Listen("us-3")};
  Topics& topics = system("eu-2").topics();
  ASSERT_THAT(topics.WaitForSubscribers<int64_t>("count.up", 3, kScopePatience), IsOk());

  for (int64_t i = 0; i < 5'000; ++i) ASSERT_EQ(topics.Publish("count.up", i).value().members, 1);

  for (const Subscriber<int64_t>& subscriber : subscribers) {
    for (int64_t i = 0; i < 5'000; ++i) {
      const auto message = subscriber.Receive(kScopePatience);
      ASSERT_THAT(message, IsOk());
      ASSERT_EQ(message->value, i);
      ASSERT_EQ(message->node, "eu/eu-2");
    }
  }
  const TopicStats at_bridge = system("eu-1").topics().Stats();
  ASSERT_EQ(at_bridge.members.size(), 1);
  EXPECT_EQ(at_bridge.members[0].node, "us/");
}

TEST_F(GlobalScopeTest, MessagesFlowAgainAfterEachBridgeHasStopped) {
  Start({"eu-1", "eu-2", "eu-3", "us-1", "us-2", "us-3"});
  const Subscriber<int64_t> subscriber = Listen("us-3");
  int64_t sent = 0;
  int64_t last = 0;
  // Publishes until a message arrives that was sent during this call.
  const auto flows = [&] {
    const int64_t before = sent;
    for (const Time end = SystemClock().Now() + kScopePatience;
         last <= before && SystemClock().Now() < end;) {
      EXPECT_THAT(system("eu-3").topics().Publish("count.up", ++sent), IsOk());
      const auto message = subscriber.Receive(50ms);
      if (!message.ok()) continue;
      EXPECT_GT(message->value, std::exchange(last, message->value));
    }
    return last > before;
  };
  ASSERT_TRUE(flows());

  for (const char* bridge : {"eu-1", "us-1", "us-2", "eu-2"}) {
    nodes_.erase(bridge);

    ASSERT_TRUE(flows()) << "after " << bridge;
  }
}

TEST_F(GlobalScopeTest, AnElectionPassesToAnotherDatacenterWhenTheLeadersNodeStops) {
  Start({"eu-1", "us-1"});
  const Election eu(system("eu-1"), "compactor", LockScope::kGlobal);
  const Election us(system("us-1"), "compactor", LockScope::kGlobal);
  LockGuard term = eu.Campaign({.timeout = kScopePatience}).value();
  EXPECT_THAT(us.Campaign({.timeout = 0s}), StatusIs(absl::StatusCode::kAborted));
  EXPECT_EQ(us.HealthyLeader(kScopePatience).value().datacenter, "eu");

  nodes_.erase("eu-1");

  EXPECT_FALSE(term.held());
  EXPECT_GT(us.Campaign({.timeout = 0s}).value().token(), term.token());
}

}  // namespace
}  // namespace quern
