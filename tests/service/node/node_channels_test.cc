// The channels and topics of ClusterNodes: real connections in one process.

#include <string>
#include <thread>

#include <absl/strings/match.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "../../runtime/temp_folder.h"
#include "control_plane/embedded_cluster.h"
#include "quern/channels.h"
#include "quern/cluster_node.h"
#include "quern/gossip/gossip.h"
#include "quern/topics.h"

namespace quern::node_channels_test {
namespace {

using namespace std::literals;
using ::testing::HasSubstr;

constexpr Duration kPatience = 30s;
constexpr DeliveryMode kDurable = DeliveryMode::kDurable;

bool IsLeftOut(const Status& started) {
  return absl::StrContains(started.message(), "built without");
}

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

struct WorkerApi : Protocol<void(int)> {};

constexpr size_t kParts = 300;  // these round trips take longer than a node needs to leave

// Sends the result of a job when `go` has a value, and ignores all errors.
struct Worker : Actor<WorkerApi> {
  Worker(Sender<int> on_begin, Receiver<int> on_go, Sender<int> on_result)
      : begun(std::move(on_begin)), go(std::move(on_go)), results(std::move(on_result)) {}

  void On(const int& job) const {
    begun.Send(job);
    if (!go.Receive().ok()) return;
    for (size_t part = 0; part < kParts; ++part) results.Send(job).Wait();
  }

  const Sender<int> begun;
  const Receiver<int> go;
  const Sender<int> results;
};

class StoppingWorkerTest : public NodeChannelsTest {
 protected:
  // Starts the node "worker", and returns when it is handling the first of two jobs.
  void StartWorker() {
    const auto sender = stays_->system().Send<int>("jobs", {.delivery = kDurable}).value();
    for (const int job : {1, 2}) ASSERT_TRUE(sender.Send(job, kPatience).Wait().accepted());
    worker_ = Start("worker");
    System& system = worker_->system();
    const auto actor = system.Spawn<Worker>("worker", begun_.sender(), go_.receiver(),
                                            system.Send<int>("results").value());
    feed_ = Jobs(system).ReceiveInto(actor.value()).value();
    ASSERT_EQ(begun_.Receive(kPatience).value_or(0), 1);
  }
  static Receiver<int> Jobs(System& system) {
    return system.Receive<int>("jobs", {.delivery = kDurable, .tries_max = 1}).value();
  }

  const std::unique_ptr<ClusterNode> stays_ = Start("stays");
  const Receiver<int> results_ =
      stays_->system().Receive<int>("results", {.buffer = kParts}).value();
  const Channel<int> begun_{1};
  const Channel<int> go_{1};
  std::unique_ptr<ClusterNode> worker_;
  Feed feed_;
};

TEST_F(StoppingWorkerTest, ItsResultArrivesBeforeItsNodeLeavesAndTheNextJobStaysQueued) {
  StartWorker();
  std::jthread finishes([&] {
    worker_->system().WaitUntilStopping().IgnoreError();
    go_.Send(0);
  });

  EXPECT_EQ(worker_->Stop(), Status());

  EXPECT_EQ(results_.size(), kParts);
  EXPECT_EQ(Jobs(stays_->system()).Receive(kPatience).value_or(0), 2);
}

TEST_F(StoppingWorkerTest, ALongJobGetsTheHandlerTimeoutOfTheStop) {
  options_.stop_handler_timeout = 25s;
  StartWorker();
  std::jthread finishes([&] {
    worker_->system().WaitUntilStopping().IgnoreError();
    EXPECT_TRUE(absl::IsDeadlineExceeded(feed_.Wait(kFeedFinishTimeout + 2s)));
    go_.Send(0);
  });

  EXPECT_EQ(worker_->Stop(), Status());

  EXPECT_EQ(results_.size(), kParts);
}

TEST_F(StoppingWorkerTest, AJobWhoseHandlerIsCancelledIsNotAcknowledged) {
  options_.system.stop_timeout = 4s;
  StartWorker();

  EXPECT_EQ(worker_->Stop(), Status());

  const auto jobs = Jobs(stays_->system());
  const int first = jobs.Receive(kPatience).value_or(0);
  EXPECT_EQ(first + jobs.Receive(kPatience).value_or(0), 1 + 2);
}

TEST_F(NodeChannelsTest, TheNodesOfAnEmbeddedClusterShareAStoreInMemory) {
  const auto stays = Start("stays");

  ExpectAJobToOutliveItsNode();
}

TEST_F(NodeChannelsTest, AJobOutlivesAllNodesInJetStream) {
  const TempFolder folder;
  options_.control_plane = "local:" + folder.path();
  if (const Status tried = ClusterNode::Start(options_).status(); IsLeftOut(tried)) {
    GTEST_SKIP() << tried;
  }

  ExpectAJobToOutliveItsNode();
}

TEST_F(NodeChannelsTest, ANodeWithADataFolderKeepsNoDurableJobsInMemory) {
  const TempFolder folder;
  options_.data = folder.path();
  const auto node = ClusterNode::Start(options_);
  if (IsLeftOut(node.status())) GTEST_SKIP() << node.status();

  const auto sender = (*node)->system().Send<int>("jobs", {.delivery = kDurable});

  EXPECT_THAT(sender.status().ToString(), HasSubstr("NATS control plane"));
}

}  // namespace
}  // namespace quern::node_channels_test
