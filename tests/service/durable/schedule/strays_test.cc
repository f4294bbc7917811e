// Changes reach schedules that are not in the home of their receiver, in simulated datacenters.

#include <map>
#include <optional>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "grains.h"
#include "quern/named_actors.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/memory_state_store.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"
#include "schedule/schedule_table.h"

namespace quern::schedule_test::strays {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::Field;
using ::testing::HasSubstr;
using testing::IsOk;
using testing::IsOkAndHolds;
using testing::StatusIs;

constexpr auto kUnavailable = absl::StatusCode::kUnavailable;

struct JobApi : Protocol<void(ScheduleTick)> {
  static constexpr std::string_view kKind = "job";
  using Arguments = int;
};
struct Job : Actor<JobApi> {
  explicit Job(int /*unused*/) {}
  void On(const ScheduleTick&) const {}
};

struct SetOne {};
struct Setter : Actor<Protocol<void(SetOne)>> {
  Status On(const SetOne&, Context& context) const {
    return SetSchedule(Named<JobApi>(context.system(), "main"), "x", When::Every(1h));
  }
};

class StraySchedulesTest : public ::testing::Test {
 protected:
  static constexpr int kWest = 0;
  static constexpr int kEast = 1;
  static constexpr int kNorth = 2;

  void Start() {
    const auto configure = [this](int /*node*/, ClusterNodeOptions& options) {
      options.system.logger = &NullLogger();
      options.home = rule_;
      if (has_own_stores_) options.system.state_store = &stores_[options.datacenter];
      if (scope_.has_value())
        options.kinds.push_back(KindOf<Diary>({.placement = {.scope = *scope_}}));
    };
    cluster_.emplace(testing::TestClusterOptions{.nodes = 1,
                                                 .kinds = {NamedKindOf<Job>(), SchedulesKind()},
                                                 .configure = configure,
                                                 .datacenters = {"west", "east", "north"}});
    cluster_->RunFor(3s);
  }

  void RestartWith(GrainScope scope) {
    scope_ = scope;
    for (const int node : {kWest, kEast, kNorth}) cluster_->Crash(node);
    for (const int node : {kWest, kEast, kNorth}) cluster_->Restart(node);
    ASSERT_THAT(cluster_->Settle(), IsOk());
    cluster_->RunFor(1min);
  }

  System& at(int node) { return cluster_->system(node); }
  Ref<JobApi> job(int node) { return Named<JobApi>(at(node), "main"); }
  Ref<DiaryApi> diary(int node) { return at(node).Grain<DiaryApi>("d"); }

  int CountSchedules(const std::vector<int>& nodes = {kWest, kEast, kNorth}) {
    int count = 0;
    for (const int node : nodes) {
      EXPECT_THAT(ForEachSchedule(at(node), [&](const ScheduleInfo&) { return ++count > 0; }),
                  IsOk());
    }
    return count;
  }

  datacenter::HomeRule rule_;
  std::optional<GrainScope> scope_ = GrainScope::kAutomatic;
  bool has_own_stores_ = false;
  std::map<std::string, MemoryStateStore> stores_;
  std::optional<testing::TestCluster> cluster_;
};

TEST_F(StraySchedulesTest, AllDatacentersChangeTheScheduleOfANamedActorBeforeItsSpawn) {
  Start();
  ASSERT_THAT(SetSchedule(job(kWest), "x", When::After(1h)), IsOk());

  EXPECT_THAT(SetSchedule(job(kEast), "x", When::After(2h)), IsOk());
  EXPECT_THAT(PauseSchedule(job(kNorth), "x"), IsOk());
  EXPECT_EQ(CountSchedules(), 1);
  EXPECT_THAT(ListSchedules(job(kEast)),
              IsOkAndHolds(ElementsAre(Field(&ScheduleInfo::paused, true))));
  EXPECT_THAT(CancelSchedule(job(kEast), "x"), IsOk());

  EXPECT_EQ(CountSchedules(), 0);
}

TEST_F(StraySchedulesTest, AScheduleThatAllDatacentersSetAtOnceExistsOnce) {
  Start();
  std::vector<Pending<void>> calls;

  for (const int node : {kWest, kEast, kNorth})
    calls.push_back(at(node).Spawn<Setter>("setter").value().AskAsync(SetOne{}));
  for (Pending<void>& call : calls) EXPECT_THAT(call.Await(), IsOk());

  EXPECT_EQ(CountSchedules(), 1);
}

TEST_F(StraySchedulesTest, ACancellationRightAfterTheSpawnFindsTheScheduleThatHasNotMoved) {
  Start();
  ASSERT_THAT(SetSchedule(job(kWest), "x", When::After(1h)), IsOk());
  ASSERT_THAT(SpawnSingleton<JobApi>(at(kEast), "main"), IsOk());

  EXPECT_THAT(CancelSchedule(job(kNorth), "x"), IsOk());

  EXPECT_EQ(CountSchedules(), 0);
}

TEST_F(StraySchedulesTest, OnlyTheKindsOfItsStraysWaitForALostDatacenter) {
  Start();
  ASSERT_THAT(SetSchedule(job(kWest), "x", When::After(1h)), IsOk());
  ASSERT_THAT(SpawnSingleton<JobApi>(at(kEast), "main"), IsOk());
  cluster_->Crash(kWest);
  cluster_->Restart(kEast);
  cluster_->RunFor(2min);

  EXPECT_THAT(CancelSchedule(job(kEast), "x"), StatusIs(kUnavailable, HasSubstr("west may hold")));
  EXPECT_THAT(SetSchedule(diary(kEast), "x", When::After(1h)), IsOk());
  ASSERT_THAT(cluster_->DrainDatacenter("west"), IsOk());
  cluster_->RunFor(10s);
  EXPECT_THAT(SetSchedule(job(kEast), "x", When::After(1h)), IsOk());
}

TEST_F(StraySchedulesTest, WithStoresOfTheProgramAScheduleExistsOnceAndLeavesADrainedDatacenter) {
  has_own_stores_ = true;
  Start();
  ASSERT_THAT(SetSchedule(diary(kWest), "x", When::After(1h)), IsOk());
  ASSERT_THAT(SetSchedule(diary(kNorth), "x", When::After(2h)), IsOk());
  ASSERT_EQ(CountSchedules(), 1);

  ASSERT_THAT(cluster_->DrainDatacenter("west"), IsOk());
  cluster_->RunFor(15s);
  EXPECT_EQ(CountSchedules({kEast, kNorth}), 1);
  EXPECT_THAT(CancelSchedule(diary(kNorth), "x"), IsOk());

  EXPECT_EQ(CountSchedules(), 0);
}

TEST_F(StraySchedulesTest, SchedulesOfAKindThatHasStoppedBeingGlobalCanBeChanged) {
  for (const GrainScope scope : {GrainScope::kAutomatic, GrainScope::kDatacenter}) {
    rule_ = [](const GrainId& id) { return id.kind == "diary" ? "west" : ""; };
    scope_ = GrainScope::kGlobal;
    Start();
    ASSERT_THAT(SetSchedule(diary(kWest), "x", When::After(1h)), IsOk());
    RestartWith(scope);

    EXPECT_THAT(SetSchedule(diary(kWest), "x", When::After(2h)), IsOk());
    EXPECT_EQ(CountSchedules(), 1);
    EXPECT_THAT(CancelSchedule(diary(scope == GrainScope::kAutomatic ? kEast : kWest), "x"),
                IsOk());

    EXPECT_EQ(CountSchedules(), 0);
    cluster_.reset();
  }
}

TEST_F(StraySchedulesTest, AKindWithoutAHostIsRefusedWhereItsSchedulesAreNot) {
  scope_.reset();
  Start();
  ASSERT_THAT(SetSchedule(diary(kWest), "x", When::After(1h)), IsOk());

  EXPECT_THAT(CancelSchedule(diary(kEast), "x"),
              StatusIs(kUnavailable, HasSubstr("host that kind")));
  EXPECT_THAT(SetSchedule(diary(kEast), "x", When::After(1h)), StatusIs(kUnavailable));
  EXPECT_THAT(CancelSchedule(diary(kWest), "x"), IsOk());

  EXPECT_EQ(CountSchedules(), 0);
}

TEST_F(StraySchedulesTest, TwoSchedulesOfOneNameBecomeOneWithoutACall) {
  has_own_stores_ = true;
  scope_ = GrainScope::kDatacenter;
  Start();
  for (const int node : {kWest, kEast, kNorth})
    ASSERT_THAT(SetSchedule(diary(node), "x", When::After(1h)), IsOk());
  ASSERT_EQ(CountSchedules(), 3);

  RestartWith(GrainScope::kAutomatic);
  cluster_->RunFor(1min);

  EXPECT_EQ(CountSchedules(), 1);
}

TEST(StrayMergeTest, AScheduleThatWasSetDuringAnUpgradeReplacesItsTwin) {
  const schedule::ScheduleId id{"diary", "d", "x"};
  const WallTime now(1000h);
  schedule::ScheduleTable older;
  schedule::ScheduleTable newer;
  const auto every = [](Duration period) {
    return schedule::Definition{.timing = When::Every(period).timing(), .timeout = 1'000'000'000};
  };
  ASSERT_THAT(older.Set(id, every(1h), now), IsOk());
  ASSERT_THAT(newer.Set(id, every(2h), now), IsOk());
  newer.NoteSetTime(id, now);

  ASSERT_THAT(older.Adopt(newer.PageOf(id.receiver()), now), IsOk());

  EXPECT_EQ(older.PageOf(id.receiver()).entries.at(0).definition, every(2h));
}

}  // namespace quern::schedule_test::strays
