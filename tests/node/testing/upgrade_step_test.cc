// Only `final_level` changes the format of a database, and only when no node is older.

#include <map>
#include <optional>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "../../runtime/collecting_logger.h"
#include "../../runtime/test_database.h"
#include "quern/cluster/embedded_control_plane.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/runtime/metrics.h"
#include "quern/runtime/state.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/step_system.h"
#include "quern/testing/test_cluster.h"
#include "quern/testing/virtual_time.h"

namespace quern::testing::upgrade_step_test {

using namespace std::chrono_literals;
using ::testing::Contains;
using ::testing::HasSubstr;

struct Visit {};
struct PageApi : Protocol<void(Visit)> {
  static constexpr std::string_view kKind = "page";
};
struct Page : Grain<PageApi> {
  Status On(const Visit&) { return visits.Save(); }
  State<int64_t> visits{this};
};

struct InfoLog : CollectingLogger {
  bool IsOn(LogLevel level) const override { return level >= LogLevel::kInfo; }
};

class UpgradeStepTest : public ::testing::Test {
 protected:
  UpgradeStepTest() { database_.is_older = of_kind_.is_older = true; }

  StepSystem& StartSystem(int level) {
    StepOptions options;
    options.system.state_store = &database_;
    options.system.logger = &log_;
    options.system.final_level = level;
    EXPECT_THAT(system_.emplace(options).Host<Page>(), IsOk());
    return *system_;
  }

  // Starts two nodes, each with its entry in `levels_`.
  TestCluster& StartCluster(const std::vector<std::string>& datacenters = {}) {
    const auto configure = [this](int number, ClusterNodeOptions& node) {
      node.final_level = levels_[number];
      node.system.state_store = &database_;
      node.system.logger = &log_;
    };
    return cluster_.emplace(TestClusterOptions{.nodes = datacenters.empty() ? 2 : 1,
                                               .kinds = {KindOf<Page>({.state_store = &of_kind_})},
                                               .configure = configure,
                                               .datacenters = datacenters});
  }

  void Restart(int node, int level) {
    levels_[node] = level;
    ASSERT_THAT(cluster_->Stop(node), IsOk());
    cluster_->Restart(node);
    ASSERT_THAT(cluster_->Settle(), IsOk());
    cluster_->RunFor(20s);
  }

  // Lets the view say that all present members speak only level 4.
  void MakeMembersOlder() {
    VirtualTime time;
    const auto executor = time.NewExecutor();
    const auto plane = cluster_->store().Connect("operator", *executor);
    plane->List(cluster::Table::kControl, "test", 1s, [&](auto listed) {
      for (const cluster::Record& record : listed.value()) {
        cluster::v1::View view;
        if (!record.key.ends_with(".view.main") || !view.ParseFromString(record.value)) continue;
        for (auto& member : *view.mutable_members()) {
          member.set_protocol_min(0);
          member.set_protocol_max(4);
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

  static double OlderStores(System& system) {
    return system.Metrics().Value("quern_state_stores_older_format");
  }

  test::TestDatabase database_;
  test::TestDatabase of_kind_;
  InfoLog log_;
  std::map<int, int> levels_;
  std::optional<StepSystem> system_;
  std::optional<TestCluster> cluster_;
};

TEST_F(UpgradeStepTest, ASystemBelowLevelFiveKeepsTheFormatAndAdvisesOnce) {
  StepSystem& system = StartSystem(4);

  for (const char* key : {"a", "b"}) EXPECT_THAT(system.Grain<PageApi>(key).Ask(Visit{}), IsOk());

  EXPECT_EQ(OlderStores(system), 1);
  EXPECT_THAT(log_.lines(), Contains(HasSubstr("(QUERN_FINAL_LEVEL) to 5")).Times(1));
}

TEST_F(UpgradeStepTest, TheFirstClaimsOfASystemWaitForTheStep) {
  database_.holds_upgrade = true;
  StepSystem& system = StartSystem(5);
  for (const char* key : {"a", "b"}) system.Grain<PageApi>(key).Tell(Visit{});
  system.RunFor(1s);

  database_.finish_upgrade();

  EXPECT_THAT(system.Grain<PageApi>("a").Ask(Visit{}, 10ms), IsOk());
  EXPECT_EQ(database_.older_claims, 0);
  EXPECT_EQ(OlderStores(system), 0);
}

TEST_F(UpgradeStepTest, AStepThatHangsFailsNoCallAndMayEndAfterTheSystem) {
  database_.holds_upgrade = true;
  database_.upgrade_failure = absl::UnavailableError("late");

  EXPECT_THAT(StartSystem(5).Grain<PageApi>("a").Ask(Visit{}), IsOk());

  system_.reset();
  database_.finish_upgrade();
  EXPECT_THAT(log_.lines(), Contains(HasSubstr("late")).Times(0));
}

TEST_F(UpgradeStepTest, AFailedStepIsReportedOnceAndRetriedWithoutCalls) {
  database_.upgrade_failure = absl::PermissionDeniedError("run CREATE TABLE");
  StepSystem& system = StartSystem(5);
  EXPECT_THAT(system.Grain<PageApi>("a").Ask(Visit{}), IsOk());
  system.RunFor(2min);
  EXPECT_EQ(OlderStores(system), 1);

  database_.upgrade_failure = {};
  system.RunFor(31s);

  EXPECT_EQ(OlderStores(system), 0);
  EXPECT_THAT(log_.lines(), Contains(HasSubstr("run CREATE TABLE")).Times(1));
}

TEST_F(UpgradeStepTest, WrongOptionsAreRefusedByName) {
  for (const int level : {-1, 6}) {
    EXPECT_THAT(SystemOptions{.final_level = level}.Validate().ToString(),
                HasSubstr("final_level"));
  }
  ClusterNodeOptions node;
  node.cluster = "shop";
  node.control_plane = "embedded";
  node.system.final_level = 5;
  EXPECT_THAT(ClusterNode::Start(node).status().ToString(),
              HasSubstr("instead of system.final_level"));
}

TEST_F(UpgradeStepTest, NeitherANewClusterNorLevelFourIsTheStep) {
  levels_[0] = 4;
  TestCluster& cluster = StartCluster();

  EXPECT_THAT(cluster.system(0).Grain<PageApi>("a").Ask(Visit{}), IsOk());
  cluster.RunFor(1min);

  EXPECT_TRUE(database_.is_older && of_kind_.is_older);
}

TEST_F(UpgradeStepTest, ANodeThatAnOlderMemberKeepsOutUpgradesNoStore) {
  TestCluster& cluster = StartCluster();
  MakeMembersOlder();
  levels_[0] = 5;
  ASSERT_THAT(cluster.Stop(0), IsOk());

  cluster.Restart(0);
  EXPECT_THAT(cluster.Settle().ToString(), HasSubstr("speaks the protocol levels 0 to 4"));
  EXPECT_TRUE(database_.is_older && of_kind_.is_older);

  ASSERT_THAT(cluster.Stop(1), IsOk());
  cluster.Restart(0);
  ASSERT_THAT(cluster.Settle(), IsOk());
  cluster.RunFor(5s);
  EXPECT_FALSE(database_.is_older || of_kind_.is_older);
}

TEST_F(UpgradeStepTest, EvenNewDatacentersMustAllSetTheLevel) {
  TestCluster& cluster = StartCluster({"eu", "us"});

  Restart(0, 5);
  EXPECT_TRUE(database_.is_older && of_kind_.is_older);
  EXPECT_EQ(cluster.Datacenters(0).at(0).final_level, 4);

  Restart(1, 5);
  EXPECT_FALSE(database_.is_older || of_kind_.is_older);
}

}  // namespace quern::testing::upgrade_step_test
