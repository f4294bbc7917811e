// The schedules of grains with a fixed home are held by that datacenter, in simulated datacenters.

#include <optional>
#include <set>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "grains.h"
#include "quern/runtime/logger.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"

namespace quern::schedule_test::fixed_homes {

using namespace std::chrono_literals;
using ::testing::IsEmpty;
using testing::IsOk;
using testing::IsOkAndHolds;
using ::testing::SizeIs;
using testing::StatusIs;

class FixedHomeSchedulesTest : public ::testing::Test {
 protected:
  static constexpr int kWest = 0;
  static constexpr int kEast = 2;

  void Start() {
    const auto configure = [this](int /*node*/, ClusterNodeOptions& options) {
      options.system.logger = &NullLogger();
      options.home = rule_;
      if (hosts_.contains(options.datacenter)) options.kinds.push_back(SchedulesKind());
      if (!hosts_global_) return;
      options.kinds.push_back(
          KindOf<Diary>({.kind = "global", .placement = {.scope = GrainScope::kGlobal}}));
    };
    cluster_.emplace(testing::TestClusterOptions{
        .nodes = 2,
        .kinds = {KindOf<Diary>(),
                  KindOf<Diary>(
                      {.kind = "local", .placement = {.scope = GrainScope::kDatacenter}})},
        .configure = configure,
        .datacenters = datacenters_});
  }

  System& at(int node) { return cluster_->system(node); }
  Ref<DiaryApi> diary(int node) { return at(node).Grain<DiaryApi>("d"); }
  std::vector<WallTime> DuesOf(const std::string& name) {
    return diary(kEast).Ask(GetDues{}).value()[name];
  }

  int CountSchedules(int node) {
    int count = 0;
    EXPECT_THAT(ForEachSchedule(at(node), [&](const ScheduleInfo&) { return ++count > 0; }),
                IsOk());
    return count;
  }

  datacenter::HomeRule rule_ = [](const GrainId& id) {
    return id.kind == "diary" || id.kind == "local" || id.kind == "global" ? "west" : "";
  };
  std::vector<std::string> datacenters_ = {"west", "east"};
  std::set<std::string> hosts_ = {"west", "east"};
  bool hosts_global_ = true;
  std::optional<testing::TestCluster> cluster_;
};

TEST_F(FixedHomeSchedulesTest, AScheduleExistsOnceAndAllDatacentersChangeIt) {
  Start();
  for (const int node : {kWest, kEast}) {
    ASSERT_THAT(SetSchedule(diary(node), "x", When::Every(10s)), IsOk());
    ASSERT_THAT(SetSchedule(diary(node), "paused", When::Every(10s)), IsOk());
    cluster_->RunFor(2s);
  }

  EXPECT_THAT(PauseSchedule(diary(kEast), "paused"), IsOk());
  cluster_->RunFor(31s);
  EXPECT_THAT(ListSchedules(diary(kEast)), IsOkAndHolds(SizeIs(2)));
  EXPECT_THAT(CancelSchedule(diary(kEast), "x"), IsOk());
  cluster_->RunFor(1min);

  EXPECT_THAT(DuesOf("x"), SizeIs(3));
  EXPECT_THAT(DuesOf("paused"), IsEmpty());
  EXPECT_EQ(CountSchedules(kWest), 1);
  EXPECT_EQ(CountSchedules(kEast), 0);
}

TEST_F(FixedHomeSchedulesTest, AChangeFailsWhileTheHomeIsDownAndTheScheduleStaysThere) {
  Start();
  ASSERT_THAT(SetSchedule(diary(kEast), "x", When::After(3min)), IsOk());
  cluster_->CrashDatacenter("west");
  cluster_->RunFor(1min);

  EXPECT_THAT(CancelSchedule(diary(kEast), "x"), StatusIs(absl::StatusCode::kUnavailable));
  EXPECT_EQ(CountSchedules(kEast), 0);
  cluster_->RestartDatacenter("west");
  cluster_->RunFor(4min);

  EXPECT_THAT(DuesOf("x"), SizeIs(1));
}

TEST_F(FixedHomeSchedulesTest, AScheduleThatIsStoredElsewhereMovesWithoutACall) {
  hosts_ = {"east"};
  Start();
  ASSERT_THAT(SetSchedule(diary(kEast), "x", When::After(1h)), IsOk());
  ASSERT_EQ(CountSchedules(kEast), 1);

  hosts_.insert("west");
  const int host = cluster_->Add("west");
  cluster_->RunFor(1min);

  EXPECT_EQ(CountSchedules(kEast), 0);
  EXPECT_THAT(ListSchedules(diary(host)), IsOkAndHolds(SizeIs(1)));
}

TEST_F(FixedHomeSchedulesTest, AHomeWithoutHostsIsRefusedIfSeveralOtherDatacentersHaveSome) {
  datacenters_.emplace_back("north");
  hosts_ = {"east", "north"};
  Start();

  EXPECT_THAT(SetSchedule(diary(kEast), "x", When::After(1h)),
              StatusIs(absl::StatusCode::kFailedPrecondition));
  EXPECT_THAT(SetSchedule(at(kEast).Grain<DiaryApi>("g", "global"), "x", When::After(1h)),
              StatusIs(absl::StatusCode::kFailedPrecondition));
}

TEST_F(FixedHomeSchedulesTest, CallsFindTheSchedulesOfAGlobalKindThatHasLostItsHosts) {
  Start();
  const auto global = [this](int node) { return at(node).Grain<DiaryApi>("g", "global"); };
  for (const char* name : {"x", "y"})
    ASSERT_THAT(SetSchedule(global(kWest), name, When::After(1h)), IsOk());
  hosts_global_ = false;
  for (int node = 0; node < cluster_->size(); ++node) {
    ASSERT_THAT(cluster_->Stop(node), IsOk());
    cluster_->Restart(node);
    ASSERT_THAT(cluster_->Settle(), IsOk());
  }
  cluster_->RunFor(1min);

  EXPECT_THAT(SetSchedule(global(kEast), "x", When::After(2h)), IsOk());
  EXPECT_THAT(ListSchedules(global(kEast)), IsOkAndHolds(SizeIs(2)));
  EXPECT_EQ(CountSchedules(kWest), 2);
  EXPECT_THAT(CancelSchedule(global(kEast), "x"), IsOk());
  EXPECT_THAT(CancelSchedule(global(kWest), "y"), IsOk());

  EXPECT_EQ(CountSchedules(kWest) + CountSchedules(kEast), 0);
}

TEST_F(FixedHomeSchedulesTest, ShardsThatTheRuleTiesToOneDatacenterKeepAllSchedules) {
  rule_ = [](const GrainId& id) { return id.kind == "diary" ? "west" : "east"; };
  Start();

  ASSERT_THAT(SetSchedule(diary(kWest), "x", When::After(1h)), IsOk());

  EXPECT_THAT(ListSchedules(diary(kEast)), IsOkAndHolds(SizeIs(1)));
}

TEST_F(FixedHomeSchedulesTest, SchedulesOfGrainsWithoutAHomeStayWhereTheyWereSet) {
  Start();

  ASSERT_THAT(SetSchedule(at(kEast).Grain<DiaryApi>("l", "local"), "x", When::After(1h)), IsOk());
  ASSERT_THAT(SetSchedule(at(kEast).Grain<DiaryApi>("u", "unknown"), "x", When::After(1h)), IsOk());
  cluster_->RunFor(1min);

  EXPECT_EQ(CountSchedules(kWest), 0);
  EXPECT_EQ(CountSchedules(kEast), 2);
}

}  // namespace quern::schedule_test::fixed_homes
