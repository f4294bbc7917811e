// A large All() is stored in a format that the last release cannot read, so it waits until an upgrade is final.

#include <map>
#include <optional>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/cluster/embedded_control_plane.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"
#include "quern/testing/virtual_time.h"
#include "quern/workflow.h"

namespace quern::testing::upgrade_step_test {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

struct Mail {
  int count = 0;
};
struct MailingApi : WorkflowApi<int(Mail)> {
  static constexpr std::string_view kKind = "mailing";
};
struct Mailing : Workflow<MailingApi> {
  StatusOr<int> Run(const Mail& mail, Flow& flow) {
    const auto send = [](size_t, const Attempt&) { return Status(); };
    return static_cast<int>(flow.All("send", mail.count, send).size());
  }
};

class UpgradeStepTest : public ::testing::Test {
 protected:
  // Starts two nodes, each with its entry in `levels_`.
  void Start(const std::vector<std::string>& datacenters = {}) {
    const auto configure = [this](int number, ClusterNodeOptions& node) {
      node.final_level = levels_[number];
    };
    WorkflowOptions options;
    options.grain.placement.scope = GrainScope::kDatacenter;
    cluster_.emplace(TestClusterOptions{.nodes = datacenters.empty() ? 2 : 1,
                                        .kinds = {WorkflowKind<Mailing>(options), SchedulesKind()},
                                        .configure = configure,
                                        .datacenters = datacenters});
  }

  void Restart(int node, int level) {
    levels_[node] = level;
    ASSERT_THAT(cluster_->Stop(node), IsOk());
    cluster_->Restart(node);
    ASSERT_THAT(cluster_->Settle(), IsOk());
  }

  // Lets the view say that all present members speak only up to that level.
  void MakeMembersSpeak(uint32_t level) {
    VirtualTime time;
    const auto executor = time.NewExecutor();
    const auto plane = cluster_->store().Connect("operator", *executor);
    plane->List(cluster::Table::kControl, "test", 1s, [&](auto listed) {
      for (const cluster::Record& record : listed.value()) {
        cluster::v1::View view;
        if (!record.key.ends_with(".view.main") || !view.ParseFromString(record.value)) continue;
        for (auto& member : *view.mutable_members()) {
          member.set_protocol_min(0);
          member.set_protocol_max(level);
        }
        plane->Update(cluster::Table::kControl, record.key, view.SerializeAsString(),
                      record.revision, 1s, [](const cluster::CasResult&) {});
      }
    });
    for (int call = 0; call < 2; ++call) {
      cluster_->RunFor(10ms);
      time.RunFor(10ms);
    }
  }

  Ref<MailingApi> MailingOf(int count) {
    return cluster_->system(0).Grain<MailingApi>(std::to_string(count));
  }

  // Starts the mailing unless that has happened, and returns what has become of it.
  WorkflowInfo Outcome(int count) {
    EXPECT_THAT(MailingOf(count).Ask(Mail{count}), IsOk());
    cluster_->RunFor(2min);
    return MailingOf(count).Ask(DescribeWorkflow{}).value();
  }

  std::map<int, int> levels_;
  std::optional<TestCluster> cluster_;
};

TEST_F(UpgradeStepTest, ANewClusterNeedsNoStep) {
  Start();

  EXPECT_EQ(Outcome(100).phase, WorkflowPhase::kSucceeded);
}

TEST_F(UpgradeStepTest, NewDatacentersNeedNoStep) {
  Start({"eu", "us"});

  EXPECT_EQ(Outcome(100).phase, WorkflowPhase::kSucceeded);
  EXPECT_EQ(cluster_->Datacenters(0).at(0).final_level, 6);
}

TEST_F(UpgradeStepTest, AfterAnUpgradeALargeAllWaitsForTheStep) {
  Start();
  MakeMembersSpeak(5);
  for (const int node : {0, 1}) Restart(node, 5);

  EXPECT_EQ(Outcome(64).phase, WorkflowPhase::kSucceeded);
  EXPECT_THAT(Outcome(100).error, HasSubstr("QUERN_FINAL_LEVEL=6"));

  for (const int node : {0, 1}) Restart(node, 6);

  EXPECT_EQ(Outcome(100).phase, WorkflowPhase::kSucceeded);
}

TEST_F(UpgradeStepTest, AMemberFromBeforeTheLastReleaseKeepsANodeOut) {
  Start();
  MakeMembersSpeak(4);
  ASSERT_THAT(cluster_->Stop(0), IsOk());

  cluster_->Restart(0);

  EXPECT_THAT(cluster_->Settle().ToString(), HasSubstr("speaks the protocol levels 0 to 4"));
}

TEST_F(UpgradeStepTest, WrongOptionsAreRefusedByName) {
  ClusterNodeOptions node;
  node.cluster = "shop";
  node.control_plane = "embedded";
  node.final_level = 7;
  EXPECT_THAT(ClusterNode::Start(node).status().ToString(), HasSubstr("final_level"));
  node.final_level = 0;
  node.system.final_level = 6;
  EXPECT_THAT(ClusterNode::Start(node).status().ToString(),
              HasSubstr("instead of system.final_level"));
}

}  // namespace quern::testing::upgrade_step_test
