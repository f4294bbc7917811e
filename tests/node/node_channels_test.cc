// The channels and topics of ClusterNodes: real connections in one process.

#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "../runtime/temp_folder.h"
#include "control_plane/embedded_cluster.h"
#include "quern/channels.h"
#include "quern/cluster_node.h"
#include "quern/gossip/gossip.h"
#include "quern/topics.h"

namespace quern {
namespace {

using namespace std::literals;
using ::testing::HasSubstr;

constexpr Duration kPatience = 30s;
constexpr DeliveryMode kDurable = DeliveryMode::kDurable;

class NodeChannelsTest : public ::testing::Test {
 protected:
  NodeChannelsTest() {
    options_.cluster = ::testing::UnitTest::GetInstance()->current_test_info()->name();
    options_.system.logger = &NullLogger();
    options_.system.workers = 1;
  }

  std::unique_ptr<ClusterNode> Start(const std::string& name) {
    options_.node = name;
    return ClusterNode::Start(options_).value();
  }

  // Sends a job from a node that then stops, and receives it on one that starts afterwards.
  void ExpectAJobToOutliveItsNode() {
    {
      const auto a = Start("a");
      const auto sender = a->system().Send<int>("jobs", {.delivery = kDurable}).value();
      ASSERT_TRUE(sender.Send(7, kPatience).Wait().accepted());
    }
    const auto b = Start("b");
    const auto jobs = b->system().Receive<int>("jobs", {.delivery = kDurable}).value();
    EXPECT_EQ(jobs.Receive(kPatience).value_or(0), 7);
  }

  ClusterNodeOptions options_;
};

TEST_F(NodeChannelsTest, AChannelAndATopicReachAnotherNodeAlsoAfterAnEviction) {
  options_.lease = 2s;
  const auto a = Start("a");
  const auto b = Start("b");
  const auto orders = b->system().Receive<int>("orders").value();
  const auto prices = b->system().topics().Subscribe<int>("prices.*").value();
  const auto sender = a->system().Send<int>("orders").value();
  const auto expect_both = [&](int number) {
    EXPECT_EQ(sender.Send(number, kPatience).Wait().node(), "b");
    EXPECT_EQ(orders.Receive(kPatience).value_or(0), number);
    ASSERT_EQ(a->system().topics().WaitForSubscribers<int>("prices.tea", 1, kPatience), Status());
    ASSERT_EQ(a->system().topics().Publish("prices.tea", number).status(), Status());
    EXPECT_EQ(prices.Receive(kPatience).value().value, number);
  };
  expect_both(1);
  auto events = a->gossip()->Subscribe();
  const auto cluster = *internal::EmbeddedCluster::Find(options_.cluster);

  cluster->store().CutOff("b", true);
  while (events.Next(kPatience).value().kind != gossip::Event::kRemoved) {
  }
  cluster->store().CutOff("b", false);

  expect_both(2);
}

TEST_F(NodeChannelsTest, TheNodesOfAnEmbeddedClusterShareAStoreInMemory) {
  const auto stays = Start("stays");

  ExpectAJobToOutliveItsNode();
}

TEST_F(NodeChannelsTest, AJobOutlivesAllNodesInJetStream) {
  const TempFolder folder;
  options_.control_plane = "local:" + folder.path();
  if (absl::IsFailedPrecondition(ClusterNode::Start(options_).status())) {
    GTEST_SKIP() << "built without NATS";
  }

  ExpectAJobToOutliveItsNode();
}

TEST_F(NodeChannelsTest, ANodeWithADataFolderKeepsNoDurableJobsInMemory) {
  const TempFolder folder;
  options_.data = folder.path();
  const auto node = ClusterNode::Start(options_);
  if (absl::IsFailedPrecondition(node.status())) GTEST_SKIP() << "built without SQLite";

  const auto sender = (*node)->system().Send<int>("jobs", {.delivery = kDurable});

  EXPECT_THAT(sender.status().ToString(), HasSubstr("NATS control plane"));
}

}  // namespace
}  // namespace quern
