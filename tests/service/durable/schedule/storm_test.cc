// Schedules and outboxes on simulated clusters, under faults that a seed chooses.

#include <optional>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "../../../runtime/test_size.h"
#include "grains.h"
#include "quern/runtime/internal/grain_access.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/metrics.h"
#include "quern/runtime/network_port.h"
#include "quern/runtime/random.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/step_system.h"
#include "quern/testing/test_cluster.h"

namespace quern::schedule_test {
namespace {

using namespace std::chrono_literals;
using testing::IsOk;
using testing::TestCluster;

constexpr int kNodes = 3;
constexpr uint64_t kSeeds = Rounds(25, 5);

class ScheduleStormTest : public ::testing::Test {
 protected:
  void Start(uint64_t seed) {
    cluster_.reset();
    random_ = SeededRandom(seed);
    cluster_.emplace(testing::TestClusterOptions{
        .seed = seed, .nodes = kNodes, .configure = [this](int node, ClusterNodeOptions& options) {
          options.system.logger = &NullLogger();
          options.kinds = {KindOf<Diary>(), KindOf<Book>(), KindOf<Till>()};
          if (node != without_schedules_) options.kinds.push_back(host_);
        }});
    cluster_->store().SetLatency(0ms, seed % 2 * 5ms);
  }

  // Returns a node that runs and is not paused, and has joined if it can.
  System& Caller() {
    int node = static_cast<int>(random_->Below(kNodes));
    if (!cluster_->IsRunning(node)) cluster_->Restart(node);
    cluster_->Resume(node);
    cluster_->RunUntil([&] { return internal::HasRouter(cluster_->system(node)); }, 30s);
    return cluster_->system(node);
  }

  void Harm() {
    const int node = static_cast<int>(random_->Below(kNodes));
    if (!cluster_->IsRunning(node)) return cluster_->Restart(node);
    switch (random_->Below(9)) {
      case 0:
        return cluster_->Crash(node);
      case 1:
        return cluster_->Pause(node);
      case 2:
        return cluster_->Isolate(node);
      case 3:
        return cluster_->Partition({node});
      case 4:
        return cluster_->Stop(node).IgnoreError();
      case 5:
        return cluster_->store().NextMutations(
            TestCluster::NameOf(node), static_cast<cluster::EmbeddedFate>(1 + random_->Below(4)),
            3);
      case 6:
        return CrashAll();
      default:
        return Mend();
    }
  }

  void CrashAll() {
    for (int node = 0; node < kNodes; ++node) cluster_->Crash(node);
  }

  void Mend() {
    cluster_->Heal();
    for (int node = 0; node < kNodes; ++node) {
      cluster_->IsRunning(node) ? cluster_->Resume(node) : cluster_->Restart(node);
    }
  }

  void LetSomeTimePass() {
    cluster_->RunFor(random_->Below(2) == 0 ? random_->Below(10'000) * 1us
                                            : random_->Below(25'000) * 1ms);
  }

  void Recover() {
    Mend();
    ASSERT_THAT(cluster_->Settle(5min), IsOk());
    cluster_->RunFor(kTickTimeoutDefault + 2 * kTickRetryMax);
  }

  double Sum(std::string_view metric) {
    double sum = 0;
    for (int node = 0; node < kNodes; ++node) sum += cluster_->system(node).Metrics().Value(metric);
    return sum;
  }

  Ref<DiaryApi> diary(int number, int node = 0) {
    return cluster_->system(node).Grain<DiaryApi>(std::to_string(number));
  }

  HostedKind host_ = SchedulesKind();
  int without_schedules_ = -1;
  std::unique_ptr<Random> random_;
  std::optional<TestCluster> cluster_;
};

TEST_F(ScheduleStormTest, AScheduleThatAllNodesSetTicksOnceInTheCluster) {
  without_schedules_ = 2;
  Start(1);

  for (int node = 0; node < kNodes; ++node) {
    ASSERT_THAT(SetSchedule(diary(0, node), "job", When::Every(10s)), IsOk());
    cluster_->RunFor(1s);
  }
  cluster_->RunFor(100s);

  EXPECT_EQ(Sum(metric_names::kTicksConfirmed), 10);
  EXPECT_EQ(Sum(metric_names::kTicksFailed), 0);
  EXPECT_EQ(cluster_->system(2).CountGrains("quern.schedules"), 0);
}

TEST_F(ScheduleStormTest, ARollingRestartLosesNoTick) {
  Start(1);
  for (int i = 0; i < 20; ++i) ASSERT_THAT(SetSchedule(diary(i), "job", When::Every(5s)), IsOk());

  for (int node = 0; node < kNodes; ++node) {
    ASSERT_THAT(cluster_->Stop(node), IsOk());
    cluster_->Restart(node);
    cluster_->RunFor(20500ms);
  }

  for (int i = 0; i < 20; ++i) {
    EXPECT_THAT(diary(i).Ask(GetDues{}).value()["job"], ::testing::SizeIs(12));
  }
}

TEST_F(ScheduleStormTest, HostSchedulesOnANodeEndsUpWithOneActivationPerShard) {
  host_ = HostSchedules;
  Start(1);
  cluster_->RunFor(30s);

  ASSERT_THAT(SetSchedule(diary(0), "job", When::Every(10s)), IsOk());
  cluster_->RunFor(35s);

  size_t shards = 0;
  for (int node = 0; node < kNodes; ++node) {
    shards += cluster_->system(node).CountGrains("quern.schedules");
  }
  EXPECT_EQ(shards, kScheduleShards);
  EXPECT_EQ(Sum(metric_names::kTicksConfirmed), 3);
}

TEST(ScheduleJoinTest, ANodeThatHasNotJoinedRunsNoShard) {
  testing::StepSystem system({.system = {.logger = &NullLogger()}});
  system.network_port().SetServingUntil(kNever - Duration(1));  // marks it as that of a node
  ASSERT_THAT(SchedulesKind()(system), IsOk());
  system.network_port().SetServingUntil(kNever);  // as in a node that is assembled by hand

  const Status set = SetSchedule(system.Grain<DiaryApi>("d"), "job", When::Every(10s));
  system.RunFor(1min);

  EXPECT_THAT(set, testing::StatusIs(absl::StatusCode::kUnavailable,
                                     ::testing::HasSubstr("has not joined")));
  EXPECT_EQ(system.CountGrains(), 0);
}

TEST_F(ScheduleStormTest, NoTickIsLostOrAppliedTwice) {
  constexpr int kDiaries = 6;
  int reminders = 0;
  for (uint64_t seed = 1; seed <= kSeeds && !HasFailure(); ++seed) {
    Start(seed);
    const WallTime first = cluster_->clock().WallNow() + 3s;
    for (int i = 0; i < kDiaries; ++i) {
      ASSERT_THAT(SetSchedule(diary(i), "all", When::Every(3s, first),
                              {.missed = MissedTicks::kDeliverAll}),
                  IsOk());
    }
    std::map<int, WallTime> promised;  // by round
    for (int round = 0; round < 12; ++round) {
      const auto to = Caller().Grain<DiaryApi>(std::to_string(round % kDiaries));
      const WallTime due = cluster_->clock().WallNow() + random_->Below(20'000) * 1ms;
      if (SetSchedule(to, std::to_string(round), When::At(due)).ok()) promised[round] = due;
      Harm();
      LetSomeTimePass();
    }
    Recover();

    for (int i = 0; i < kDiaries; ++i) {
      const int64_t ticks = (cluster_->clock().WallNow() - first) / 3s;
      const std::vector<WallTime> all = diary(i).Ask(GetDues{}).value()["all"];
      ASSERT_GE(std::ssize(all), ticks);
      for (int64_t n = 0; n < std::ssize(all); ++n) ASSERT_EQ(all[n], first + n * 3s);
    }
    for (const auto& [round, due] : promised) {
      EXPECT_THAT(diary(round % kDiaries).Ask(GetDues{}).value()[std::to_string(round)],
                  ::testing::ElementsAre(due));
      ++reminders;
    }
    EXPECT_EQ(Sum(metric_names::kSchedules), kDiaries);
  }
  EXPECT_GT(reminders, Rounds(100, 20));
}

TEST_F(ScheduleStormTest, NoMessageIsStrandedOrAppliedTwice) {
  constexpr int kTills = 8;
  int64_t sales = 0;
  for (uint64_t seed = 1; seed <= kSeeds && !HasFailure(); ++seed) {
    Start(seed);
    for (int round = 0; round < 12; ++round) {
      System& caller = Caller();
      for (int i = 0; i < 10; ++i) {
        caller.Grain<TillApi>(std::to_string(random_->Below(kTills))).Tell(Sell{{"a", "b"}});
      }
      cluster_->RunFor(random_->Below(30'000) * 1us);
      Harm();
      LetSomeTimePass();
    }
    Recover();

    System& system = cluster_->system(0);
    Sales a = system.Grain<BookApi>("a").Ask(GetSales{}).value();  // before any call of a till
    Sales b = system.Grain<BookApi>("b").Ask(GetSales{}).value();
    for (int i = 0; i < kTills; ++i) {
      const std::string till = std::to_string(i);
      const int64_t count = system.Grain<TillApi>(till).Ask(GetCount{}).value();
      EXPECT_EQ(a[till], UpTo(count)) << till;
      EXPECT_EQ(b[till], UpTo(count)) << till;
      sales += count;
    }
    EXPECT_EQ(Sum(metric_names::kSchedules), 0);
  }
  EXPECT_GT(sales, Rounds(500, 100));
}

}  // namespace
}  // namespace quern::schedule_test
