// The schedules and wake-up entries of global grains follow their home, in simulated datacenters.

#include <optional>
#include <set>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "grains.h"
#include "quern/cluster/limits.h"
#include "quern/datacenter/v1/datacenter.pb.h"
#include "quern/runtime/fiber_group.h"
#include "quern/runtime/future.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/random.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"

namespace quern::schedule_test::homes {

using namespace std::chrono_literals;
using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::Field;
using ::testing::IsEmpty;
using testing::IsOk;
using testing::IsOkAndHolds;
using ::testing::SizeIs;
using testing::StatusIs;

// Refuses all batches while `*open` is false.
struct ClosableBook : Book {
  explicit ClosableBook(const bool* is_open) : open(is_open) {}
  using Book::On;
  StatusOr<Confirmation> On(const Batch<Sold>& batch) {
    if (!*open) return absl::UnavailableError("the book is closed");
    return Book::On(batch);
  }

  const bool* open;
};

// Sets a reminder at the end of a slow handler.
struct Arm {
  Duration delay{};
};
struct AlarmApi : Protocol<void(Arm), void(ScheduleTick)> {
  static constexpr std::string_view kKind = "alarm";
};
struct Alarm : Grain<AlarmApi> {
  Status On(const Arm& arm) {
    const Status slept = SleepFor(arm.delay);
    return slept.ok() ? SetSchedule(Self(), "ring", When::After(1h)) : slept;
  }
  void On(const ScheduleTick&) const {}
};

constexpr int kGrains = 24;
constexpr int kChanges = 100;

// Sets reminders of diaries one after the other, and notes the results.
struct SetAll {};
struct Setter : Actor<Protocol<void(SetAll)>> {
  explicit Setter(std::vector<Status>* all) : results(all) {}
  void On(const SetAll&, Context& context) const {
    for (int i = 0; i < kChanges; ++i) {
      const auto diary = context.Grain<DiaryApi>(std::to_string(i % kGrains));
      results->push_back(SetSchedule(diary, "x", When::After(1h)));
    }
  }

  std::vector<Status>* results;
};

class HomeSchedulesTest : public ::testing::Test {
 protected:
  static constexpr int kWest = 0;
  static constexpr int kEast = 2;

  void Start(uint64_t seed = 1) {
    const auto configure = [this](int /*node*/, ClusterNodeOptions& options) {
      options.system.logger = &NullLogger();
      options.home = rule_;
      if (hosts_.contains(options.datacenter)) options.kinds.push_back(SchedulesKind());
      if (accept_.contains(options.datacenter)) options.final_level = cluster::kHomeSchedulesLevel;
    };
    cluster_.emplace(testing::TestClusterOptions{
        .seed = seed,
        .nodes = 2,
        .kinds = {KindOf<Diary>(), KindOf<Till>(), KindOf<Alarm>(),
                  KindOf<ClosableBook>({}, &open_),
                  KindOf<Diary>(
                      {.kind = "local", .placement = {.scope = GrainScope::kDatacenter}})},
        .configure = configure,
        .datacenters = {"west", "east"}});
  }

  System& at(int node) { return cluster_->system(node); }
  Ref<DiaryApi> diary(int node, int key = 0) {
    return at(node).Grain<DiaryApi>(std::to_string(key));
  }
  std::vector<WallTime> DuesOf(int key, const std::string& name) {
    return diary(kEast, key).Ask(GetDues{}).value()[name];
  }

  // Leaves a sale of each till in its outbox in the west. The book is in the east.
  void SellToAClosedBook() {
    ASSERT_THAT(at(kEast).Grain<BookApi>("main").Ask(GetSales{}), IsOk());
    open_ = false;
    for (int key = 0; key < kGrains; ++key) {
      ASSERT_THAT(at(kWest).Grain<TillApi>(std::to_string(key)).Ask(Sell{}), IsOk());
    }
  }
  void ExpectEachSaleOnce() {
    const Sales sales = at(kEast).Grain<BookApi>("main").Ask(GetSales{}).value();
    EXPECT_THAT(sales, SizeIs(kGrains));
    EXPECT_THAT(sales, Each(Field(&Sales::value_type::second, ElementsAre(1))));
  }

  int CountSchedules(int node) {
    int count = 0;
    EXPECT_THAT(ForEachSchedule(at(node), [&](const ScheduleInfo&) { return ++count > 0; }),
                IsOk());
    return count;
  }

  void AwaitHolder(const std::string& holder) {
    ASSERT_TRUE(cluster_->RunUntil([&] { return cluster_->FindHome("west")->holder == holder; }));
    cluster_->RunFor(3s);
  }

  void LoseWest() {
    cluster_->CrashDatacenter("west");
    AwaitHolder("east");
  }

  // Causes one of several faults, and ends it after up to 40 s.
  void SufferAFault(Random& random) {
    const uint64_t fault = random.Below(4);
    const int node = static_cast<int>(random.Below(4));
    if (fault == 0) cluster_->Crash(node);
    if (fault == 1) cluster_->IsolateDatacenter(cluster_->DatacenterOf(node));
    if (fault == 2) cluster_->StallGlobalStore();
    if (fault == 3) cluster_->DrainDatacenter("west").IgnoreError();
    cluster_->RunFor(static_cast<int>(random.Below(40'000)) * 1ms);
    cluster_->Heal();
    if (fault == 0) cluster_->Restart(node);
    ASSERT_THAT(cluster_->Settle(), IsOk());
    ASSERT_THAT(cluster_->UndrainDatacenter("west"), IsOk());
  }

  bool open_ = true;
  datacenter::HomeRule rule_;
  std::set<std::string> hosts_ = {"west", "east"};
  std::set<std::string> accept_;
  std::optional<testing::TestCluster> cluster_;
};

TEST_F(HomeSchedulesTest, RemindersOfALostDatacenterTickOnceWithoutACall) {
  Start();
  for (int key = 0; key < kGrains; ++key) {
    ASSERT_THAT(SetSchedule(diary(kWest, key), "x", When::After(key * 1s)), IsOk());
  }

  LoseWest();
  cluster_->RunFor(1min);

  for (int key = 0; key < kGrains; ++key) EXPECT_THAT(DuesOf(key, "x"), SizeIs(1)) << key;
  EXPECT_EQ(CountSchedules(kEast), 0);
}

TEST_F(HomeSchedulesTest, OutboxesOfALostDatacenterDeliverOnceWithoutACall) {
  Start();
  SellToAClosedBook();

  cluster_->CrashDatacenter("west");
  open_ = true;
  cluster_->RunFor(2min);

  ExpectEachSaleOnce();
}

TEST_F(HomeSchedulesTest, SchedulesAreListedPausedAndCancelledAfterAFailover) {
  Start();
  ASSERT_THAT(SetSchedule(diary(kWest), "cancelled", When::Every(2min)), IsOk());
  ASSERT_THAT(SetSchedule(diary(kWest), "paused", When::Every(2min)), IsOk());
  LoseWest();

  EXPECT_THAT(ListSchedules(diary(kEast)), IsOkAndHolds(SizeIs(2)));
  EXPECT_THAT(CancelSchedule(diary(kEast), "cancelled"), IsOk());
  EXPECT_THAT(PauseSchedule(diary(kEast), "paused"), IsOk());
  EXPECT_THAT(PauseSchedule(diary(kEast), "none"), StatusIs(absl::StatusCode::kNotFound));
  cluster_->RestartDatacenter("west");
  AwaitHolder("west");
  cluster_->RunFor(3min);

  EXPECT_THAT(diary(kWest).Ask(GetDues{}), IsOkAndHolds(IsEmpty()));
  EXPECT_THAT(ListSchedules(diary(kWest)),
              IsOkAndHolds(ElementsAre(Field(&ScheduleInfo::paused, true))));
}

TEST_F(HomeSchedulesTest, AScheduleThatIsSetAgainElsewhereKeepsItsBacklog) {
  Start();
  const ScheduleOptions all{.missed = MissedTicks::kDeliverAll};
  ASSERT_THAT(SetSchedule(diary(kWest), "x", When::Every(2s), all), IsOk());
  cluster_->RunFor(10s);

  LoseWest();
  ASSERT_THAT(SetSchedule(diary(kEast), "x", When::Every(2s), all), IsOk());
  cluster_->RunFor(30s);

  const std::vector<WallTime> dues = DuesOf(0, "x");
  ASSERT_GE(dues.size(), 28);
  for (size_t i = 1; i < dues.size(); ++i) EXPECT_EQ(dues[i] - dues[i - 1], 2s) << i;
}

TEST_F(HomeSchedulesTest, ADrainMovesSchedulesAndFailsNoHandlerThatSetsOne) {
  Start();
  std::vector<Status> results;
  for (int key = 0; key < kGrains; ++key) {
    const auto alarm = at(kWest).Grain<AlarmApi>(std::to_string(key));
    ASSERT_THAT(alarm.Ask(Arm{}), IsOk());
  }
  for (int key = 0; key < kGrains; ++key) {
    AskThen(at(kWest).Grain<AlarmApi>(std::to_string(key)), Arm{key * 150ms}, 1min,
            [&results](const Status& armed) { results.push_back(armed); });
  }

  ASSERT_THAT(cluster_->DrainDatacenter("west"), IsOk());
  AwaitHolder("east");

  EXPECT_THAT(results, SizeIs(kGrains));
  EXPECT_THAT(results, Each(IsOk()));
  EXPECT_EQ(CountSchedules(kWest), 0);
  EXPECT_EQ(CountSchedules(kEast), kGrains);
}

TEST_F(HomeSchedulesTest, ARollingRestartFailsNoChange) {
  for (uint64_t seed = 1; seed <= 3; ++seed) {
    Start(seed);
    std::vector<Status> results;
    for (int key = 0; key < kGrains; ++key) {
      ASSERT_THAT(diary(key % 2 == 0 ? kWest : kEast, key).Ask(GetDues{}), IsOk());
    }
    const auto setter = at(kWest).Spawn<Setter>("setter", &results).value();

    for (int round = 0; round < 2; ++round) {
      setter.Tell(SetAll{});
      cluster_->RunFor(300ms);
      ASSERT_THAT(cluster_->Stop(kWest + 1), IsOk());
      cluster_->Restart(kWest + 1);
      cluster_->RunFor(30s);
    }

    EXPECT_THAT(results, SizeIs(2 * kChanges));
    EXPECT_THAT(results, Each(IsOk()));
    cluster_.reset();
  }
}

TEST_F(HomeSchedulesTest, RandomFaultsAndALossApplyEachTickAndMessageOnce) {
  for (uint64_t seed = 1; seed <= 4 && !HasFailure(); ++seed) {
    Start(seed);
    const std::unique_ptr<Random> random = SeededRandom(seed);
    SellToAClosedBook();
    for (int key = 0; key < 4; ++key) {
      ASSERT_THAT(SetSchedule(diary(kWest, key), "x", When::Every(3s),
                              {.missed = MissedTicks::kDeliverAll}),
                  IsOk());
    }

    for (int round = 0; round < 3; ++round) SufferAFault(*random);
    cluster_->CrashDatacenter("west");
    open_ = true;
    cluster_->RunFor(3min);

    ExpectEachSaleOnce();
    for (int key = 0; key < 4; ++key) {
      const std::vector<WallTime> dues = DuesOf(key, "x");
      ASSERT_THAT(dues, ::testing::Not(IsEmpty()));
      EXPECT_LT(cluster_->clock().WallNow() - dues.back(), 4s);
      for (size_t i = 1; i < dues.size(); ++i) EXPECT_EQ(dues[i] - dues[i - 1], 3s) << i;
    }
    cluster_.reset();
  }
}

TEST_F(HomeSchedulesTest, AHomeRuleDoesNotCatchTheShardsOfHomes) {
  rule_ = [](const GrainId& id) { return id.kind == "diary" ? "" : "west"; };
  Start();
  ASSERT_THAT(SetSchedule(diary(kWest), "x", When::After(10s)), IsOk());

  LoseWest();
  cluster_->RunFor(30s);

  EXPECT_THAT(DuesOf(0, "x"), SizeIs(1));
}

TEST_F(HomeSchedulesTest, AHomeThatHostsNoSchedulesGetsThemOnceItDoes) {
  hosts_ = {"east"};
  Start();
  ASSERT_THAT(diary(kWest).Ask(GetDues{}), IsOk());
  ASSERT_THAT(SetSchedule(diary(kEast), "x", When::After(1h)), IsOk());
  ASSERT_EQ(CountSchedules(kEast), 1);

  hosts_.insert("west");
  cluster_->Add("west");
  cluster_->RunFor(1min);

  EXPECT_EQ(CountSchedules(kEast), 0);
  EXPECT_EQ(CountSchedules(kWest), 1);
}

// The datacenters begin with the records of a version that knows no final level.
class HomeSchedulesUpgradeTest : public HomeSchedulesTest {
 protected:
  HomeSchedulesUpgradeTest() {
    const std::set<std::string> hosts = std::exchange(hosts_, {});
    Start();
    for (const std::string& name : hosts) cluster_->CrashDatacenter(name);
    cluster_->RunFor(1s);
    RemoveLevels();
    hosts_ = hosts;
    for (const std::string& name : hosts) cluster_->RestartDatacenter(name);
    EXPECT_THAT(cluster_->Settle(), IsOk());
    cluster_->RunFor(10s);
  }

  void RemoveLevels() {
    cluster::ControlPlane& plane = cluster_->global_plane();
    int written = 0;
    const auto rewrite = [&](const StatusOr<std::vector<cluster::Record>>& records) {
      for (const cluster::Record& record : records.value()) {
        datacenter::v1::Datacenter stored;
        if (record.key.find(".datacenter.") == std::string::npos) continue;
        ASSERT_TRUE(stored.ParseFromString(record.value));
        stored.clear_accepted_level();
        stored.clear_final_level();
        plane.Update(cluster::Table::kControl, record.key, stored.SerializeAsString(),
                     record.revision, 1s, [&](const cluster::CasResult&) { ++written; });
      }
    };
    plane.List(cluster::Table::kControl, "test", 1s, rewrite);
    ASSERT_TRUE(cluster_->RunUntil([&] { return written == 2; }));
  }

  // Restarts the nodes of a datacenter one by one, with the option.
  void Accept(const std::string& datacenter) {
    accept_.insert(datacenter);
    for (const int node : cluster_->NodesIn(datacenter)) {
      ASSERT_THAT(cluster_->Stop(node), IsOk());
      cluster_->Restart(node);
      ASSERT_THAT(cluster_->Settle(), IsOk());
    }
  }

  size_t CountShardsOfHomes() {
    size_t count = 0;
    for (int node = 0; node < cluster_->size(); ++node) {
      if (cluster_->IsRunning(node)) count += at(node).CountGrains("quern.schedules.home");
    }
    return count;
  }
};

TEST_F(HomeSchedulesUpgradeTest, NothingMovesUntilAllDatacentersHaveAcceptedTheLevel) {
  ASSERT_THAT(diary(kWest).Ask(GetDues{}), IsOk());
  ASSERT_THAT(SetSchedule(diary(kEast), "x", When::After(1h)), IsOk());

  Accept("east");
  cluster_->RunFor(1min);

  EXPECT_EQ(CountShardsOfHomes(), 0);
  EXPECT_EQ(CountSchedules(kEast), 1);
  EXPECT_THAT(ListSchedules(diary(kWest)), IsOkAndHolds(SizeIs(1)));
}

TEST_F(HomeSchedulesUpgradeTest, AScheduleExistsOnceBeforeItIsFinal) {
  ASSERT_THAT(SetSchedule(diary(kEast), "x", When::After(1h)), IsOk());

  ASSERT_THAT(SetSchedule(diary(kWest), "x", When::After(2h)), IsOk());
  EXPECT_EQ(CountSchedules(kWest) + CountSchedules(kEast), 1);
  EXPECT_THAT(CancelSchedule(diary(kWest), "x"), IsOk());

  EXPECT_EQ(CountSchedules(kWest) + CountSchedules(kEast), 0);
}

TEST_F(HomeSchedulesUpgradeTest, AChangeWaitsForADatacenterThatWasDownWhenItBecameFinal) {
  ASSERT_THAT(diary(kEast).Ask(GetDues{}), IsOk());
  ASSERT_THAT(SetSchedule(diary(kWest), "x", When::After(1h)), IsOk());
  Accept("west");
  cluster_->RunFor(10s);
  cluster_->CrashDatacenter("west");
  accept_.insert("east");
  cluster_->RestartDatacenter("east");
  cluster_->RunFor(2min);
  ASSERT_GT(CountShardsOfHomes(), 0);

  EXPECT_THAT(CancelSchedule(diary(kEast), "x"), StatusIs(absl::StatusCode::kUnavailable));
  EXPECT_THAT(SetSchedule(at(kEast).Grain<AlarmApi>("0"), "x", When::After(1h)), IsOk());
  cluster_->RestartDatacenter("west");
  cluster_->RunFor(1min);
  EXPECT_THAT(CancelSchedule(diary(kEast), "x"), IsOk());

  EXPECT_THAT(ListSchedules(diary(kWest)), IsOkAndHolds(IsEmpty()));
}

TEST_F(HomeSchedulesUpgradeTest, ALossOfTheGlobalRecordsDoesNotMakeItFinal) {
  cluster_->RestoreGlobalStore();
  cluster_->RunFor(2min);

  EXPECT_THAT(cluster_->Datacenters(kWest), SizeIs(2));
  EXPECT_THAT(cluster_->Datacenters(kWest),
              Each(Field(&datacenter::DatacenterInfo::final_level, 0)));
}

TEST_F(HomeSchedulesUpgradeTest, StoredSchedulesAndWakeUpsMoveWhenItIsFinal) {
  SellToAClosedBook();
  const int many = 2 * kSchedulesPerPage + 1;
  for (int i = 0; i < many; ++i) {
    ASSERT_THAT(SetSchedule(diary(kWest), std::to_string(i), When::After(1h), {.data = "d"}),
                IsOk());
  }
  ASSERT_THAT(PauseSchedule(diary(kWest), "0"), IsOk());
  ASSERT_THAT(SetSchedule(diary(kWest, 1), "x", When::After(3min)), IsOk());
  const std::vector<ScheduleInfo> before = ListSchedules(diary(kWest)).value();

  Accept("west");
  Accept("east");
  cluster_->RunFor(20s);
  cluster_->CrashDatacenter("west");
  open_ = true;
  cluster_->RunFor(3min);

  ExpectEachSaleOnce();
  EXPECT_THAT(DuesOf(1, "x"), SizeIs(1));
  const std::vector<ScheduleInfo> after = ListSchedules(diary(kEast)).value();
  ASSERT_THAT(after, SizeIs(many));
  for (size_t i = 0; i < after.size(); ++i) {
    EXPECT_EQ(std::tie(after[i].name, after[i].next, after[i].paused, after[i].options.data),
              std::tie(before[i].name, before[i].next, before[i].paused, before[i].options.data));
  }
}

TEST_F(HomeSchedulesUpgradeTest, ACancellationDoesNotOvertakeTheMove) {
  Accept("west");
  for (int key = 0; key < kGrains; ++key) {
    ASSERT_THAT(SetSchedule(diary(kWest, key), "x", When::After(1h)), IsOk());
  }
  accept_.insert("east");
  cluster_->RestartDatacenter("east");
  ASSERT_TRUE(cluster_->RunUntil([&] { return cluster_->Datacenters(kWest)[0].final_level > 0; }));

  for (int key = 0; key < kGrains; ++key)
    EXPECT_THAT(CancelSchedule(diary(kWest, key), "x"), IsOk());
  cluster_->RunFor(1min);

  EXPECT_EQ(CountShardsOfHomes(), 2 * kScheduleShards);
  EXPECT_EQ(CountSchedules(kWest), 0);
}

TEST_F(HomeSchedulesUpgradeTest, ARetiredDatacenterDoesNotHoldItUp) {
  ASSERT_THAT(diary(kWest).Ask(GetDues{}), IsOk());
  LoseWest();
  Accept("east");
  cluster_->RunFor(1min);
  ASSERT_EQ(CountShardsOfHomes(), 0);

  ASSERT_THAT(cluster_->DrainDatacenter("west"), IsOk());
  cluster_->RunFor(1min);

  EXPECT_EQ(CountShardsOfHomes(), 2 * kScheduleShards);
}

}  // namespace quern::schedule_test::homes
