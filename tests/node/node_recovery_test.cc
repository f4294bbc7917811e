// Nodes on one real nats-server that loses its data.

#include <memory>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "../cluster/nats/collected_log.h"
#include "../runtime/temp_folder.h"
#include "quern/cluster/nats_server.h"
#include "quern/cluster_node.h"
#include "quern/quern.h"

namespace quern {
namespace {

using namespace std::chrono_literals;

// Counts its calls, and answers "COUNT in incarnation NUMBER".
struct TallyApi : Protocol<std::string(int64_t)> {
  static constexpr std::string_view kKind = "tally";
};
struct Tally : Grain<TallyApi> {
  StatusOr<std::string> On(const int64_t& more) {
    *count += more;
    return count.SaveThen(std::to_string(*count) + " in incarnation " +
                          std::to_string(epoch().incarnation));
  }
  State<int64_t> count{this};
};

class NodeRecoveryTest : public ::testing::Test {
 protected:
  ClusterNodeOptions Options() {
    ClusterNodeOptions options{
        .cluster = "shop", .control_plane = server_->url(), .kinds = {KindOf<Tally>()}};
    options.lease = 3s;
    options.system.logger = &log_;
    return options;
  }

  void ReplaceTheServerByAnEmptyOne() {
    const uint16_t port = server_->port();
    server_.reset();
    server_ = cluster::NatsServer::Start({.data_folder = folder_.path() + "/empty", .port = port})
                  .value();
  }

  // Asks again while the ask is guaranteed not to have run, because a loaded machine may fence the node.
  static std::string Add(ClusterNode& node) {
    StatusOr<std::string> answer = absl::UnavailableError("not asked");
    for (const Time end = SystemClock().Now() + 60s;
         absl::IsUnavailable(answer.status()) && SystemClock().Now() < end;) {
      answer = node.Grain<TallyApi>("a").Ask(int64_t{1}, 30s);
    }
    return answer.ok() ? *answer : answer.status().ToString();
  }

  const TempFolder folder_;
  cluster::CollectedLog log_;
  std::unique_ptr<cluster::NatsServer> server_ =
      cluster::NatsServer::Start({.data_folder = folder_.path() + "/first"}).value();
};

TEST_F(NodeRecoveryTest, AClusterContinuesOnAServerThatLostItsData) {
  const auto node = ClusterNode::Start(Options()).value();
  ASSERT_EQ(Add(*node), "1 in incarnation 1");

  ReplaceTheServerByAnEmptyOne();

  ASSERT_TRUE(log_.Await("joined the cluster again")) << log_.Text();
  EXPECT_EQ(Add(*node), "1 in incarnation 2");
}

TEST_F(NodeRecoveryTest, ANodeThatExitsLeavesTheRecoveryToTheNextOne) {
  ClusterNodeOptions exiting = Options();
  exiting.after_eviction = AfterEviction::kExit;
  exiting.lease = 5s;  // it has so long to close the store
  auto node = ClusterNode::Start(exiting).value();

  ReplaceTheServerByAnEmptyOne();
  const Status ended = node->RunUntilSignal();
  node.reset();
  node = ClusterNode::Start(Options()).value();

  EXPECT_EQ(ended.code(), absl::StatusCode::kAborted) << ended;
  EXPECT_EQ(Add(*node), "1 in incarnation 2") << log_.Text();
}

}  // namespace
}  // namespace quern
