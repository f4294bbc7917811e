// Ticks, outboxes and producers continue after a fault without a further call of the program.

#include "quern/channel/internal/parking.h"
#include "quern/delivery.h"
#include "quern/runtime/internal/imported_work.h"
#include "quern/testing/test_cluster.h"
#include "with_rows.h"

namespace quern::schedule_test::unattended {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using testing::IsOk;
using testing::StatusIs;
using testing::TestCluster;

std::vector<int64_t> Booked(System& system, const std::string& book = "main") {
  return system.Grain<BookApi>(book).Ask(GetSales{}).value()["t"];
}

// Leaves a till with a waiting message in `store`, as an import does.
void ImportTill(StoreWithRows& store) {
  store.has_rows = false;
  FaultyStore source;
  testing::StepSystem system({.system = {.logger = &NullLogger(), .state_store = &source}});
  ASSERT_THAT(system.Host<Till>(), IsOk());
  ASSERT_THAT(HostSchedules(system), IsOk());
  ASSERT_THAT(system.Grain<TillApi>("t").Ask(Sell{}), IsOk());
  const std::vector<GrainId> tills = {{"till", "t"}};
  store.Put(tills[0], source.records.at("till/t"));
  ASSERT_THAT(internal::NoteImportedWork(store, tills, 1s), IsOk());
}

TEST(OwnStoreImportTest, AnOutboxIsSentInOneProcess) {
  StoreWithRows own;
  ImportTill(own);
  testing::StepSystem system;
  ASSERT_THAT(system.Host<Till>({.state_store = &own}), IsOk());
  ASSERT_THAT(system.Host<Book>(), IsOk());
  ASSERT_THAT(HostSchedules(system), IsOk());

  system.RunFor(20s);

  EXPECT_EQ(Booked(system), UpTo(1));
  EXPECT_EQ(own.records.size(), 1);
}

TEST(OwnStoreImportTest, AnOutboxIsSentAlthoughNoHostOfSchedulesKnowsItsStore) {
  StoreWithRows own;
  ImportTill(own);
  const HostedKind tills = [&](System& system) { return system.Host<Till>({.state_store = &own}); };
  const auto configure = [&](int node, ClusterNodeOptions& options) {
    options.kinds.push_back(node == 0 ? SchedulesKind() : tills);
  };
  TestCluster cluster({.nodes = 2, .kinds = {KindOf<Book>()}, .configure = configure});

  cluster.RunFor(20s);

  EXPECT_EQ(Booked(cluster.system(0)), UpTo(1));
}

TEST(OwnStoreImportTest, AWakeUpInARowFiresAlthoughNoHostOfSchedulesKnowsItsStore) {
  StoreWithRows own;
  {
    testing::StepSystem system({.system = {.logger = &NullLogger(), .state_store = &own}});
    ASSERT_THAT(system.Host<Till>(), IsOk());
    ASSERT_THAT(HostSchedules(system), IsOk());
    ASSERT_THAT(system.Grain<TillApi>("t").Ask(Sell{}), IsOk());
  }
  const HostedKind tills = [&](System& system) { return system.Host<Till>({.state_store = &own}); };
  const auto configure = [&](int node, ClusterNodeOptions& options) {
    options.kinds.push_back(node == 0 ? SchedulesKind() : tills);
  };
  TestCluster cluster({.nodes = 2, .kinds = {KindOf<Book>()}, .configure = configure});

  cluster.RunFor(40s);

  EXPECT_EQ(Booked(cluster.system(0)), UpTo(1));
}

// Runs a function of the test for each tick.
struct Ringer : Grain<ScheduledApi> {
  explicit Ringer(std::function<Status(const ScheduleTick&)> its_handle)
      : handle(std::move(its_handle)) {}
  Status On(const ScheduleTick& tick) const { return handle(tick); }

  std::function<Status(const ScheduleTick&)> handle;
};

class OwedTicksTest : public OneProcess {
 protected:
  OwedTicksTest() { Start(); }
  ~OwedTicksTest() override { Crash(); }

  void Host() override {
    ASSERT_THAT(system_->Host<Ringer>({}, std::bind_front(&OwedTicksTest::Handle, this)), IsOk());
    ASSERT_THAT(system_->Host<Diary>(), IsOk());
    ASSERT_THAT(HostSchedules(*system_), IsOk());
  }

  // A tick with data sets its successor first.
  Status Handle(const ScheduleTick& tick) {
    if (!tick.data.empty()) {
      if (Status set = SetSchedule(ringer(), "x", successor_); !set.ok()) return set;
    }
    if (fails_) return absl::InternalError("no bank");
    done_.push_back((tick.due - kStart) / 1min);
    return absl::OkStatus();
  }

  Ref<ScheduledApi> ringer() { return system_->Grain<ScheduledApi>("a"); }

  void PauseFor(Duration time) {
    ASSERT_THAT(PauseSchedule(ringer(), "x"), IsOk());
    Start(system_->clock().WallNow() + time);
    ASSERT_THAT(ResumeSchedule(ringer(), "x"), IsOk());
  }

  When successor_ = When::At(kStart + 7min);
  bool fails_ = true;
  std::vector<int64_t> done_;  // in minutes since kStart
};

TEST_F(OwedTicksTest, ATickThatFailsAfterItHasSetItsSuccessorComesAgainEvenAfterACrash) {
  for (const When& successor : {When::At(kStart + 7min), When::After(5min)}) {
    StartOnAnEmptyStore();
    successor_ = successor;
    fails_ = true;
    ASSERT_THAT(SetSchedule(ringer(), "x", When::After(1min), {.data = "first"}), IsOk());
    system_->RunFor(2min);
    EXPECT_EQ(ListSchedules(ringer()).value().at(0).next, kStart + 1min);

    Start(kStart + 2min);
    fails_ = false;
    system_->RunFor(20min);

    EXPECT_THAT(std::exchange(done_, {}), ElementsAre(1, 7));
    EXPECT_EQ(Metric(metric_names::kSchedules), 0);
  }
}

TEST_F(OwedTicksTest, AReplacementByAnotherCallerDropsTheTick) {
  ASSERT_THAT(SetSchedule(ringer(), "x", When::After(1min), {.data = "first"}), IsOk());
  system_->RunFor(2min);

  ASSERT_THAT(SetSchedule(ringer(), "x", When::After(1min)), IsOk());
  fails_ = false;
  system_->RunFor(20min);

  EXPECT_THAT(done_, ElementsAre(3));
}

TEST_F(OwedTicksTest, DeliverAllLeavesOutOnlyTheTicksWithinPauses) {
  ASSERT_THAT(SetSchedule(ringer(), "x", When::Every(1min), {.missed = MissedTicks::kDeliverAll}),
              IsOk());
  system_->RunFor(150s);
  PauseFor(2min);
  system_->RunFor(1min);
  PauseFor(3min);

  fails_ = false;
  system_->RunFor(2min);

  EXPECT_THAT(done_, ElementsAre(1, 2, 5, 9, 10));
}

TEST_F(OwedTicksTest, TooManyPausesLoseNoTick) {
  ASSERT_THAT(SetSchedule(ringer(), "x", When::Every(1min), {.missed = MissedTicks::kDeliverAll}),
              IsOk());
  system_->RunFor(1s);
  for (int pause = 0; pause < 17; ++pause) {
    system_->RunFor(1min);
    PauseFor(1min);
  }

  fails_ = false;
  system_->RunFor(30s);

  EXPECT_THAT(done_,
              ElementsAre(1, 3, 5, 7, 9, 11, 13, 15, 17, 19, 21, 23, 25, 27, 29, 31, 32, 33));
}

TEST_F(OwedTicksTest, AnAtBeforeAnEarlierTickIsAppliedOnce) {
  const auto diary = system_->Grain<DiaryApi>("d");
  ASSERT_THAT(SetSchedule(diary, "x", When::At(kStart + 1min)), IsOk());
  system_->RunFor(5min);

  for (const WallTime time : {kStart + 1min, kStart, kStart, kStart + 1min}) {
    ASSERT_THAT(SetSchedule(diary, "x", When::At(time)), IsOk());
    system_->RunFor(1s);
  }

  EXPECT_EQ(Metric(metric_names::kTicksConfirmed), 5);
  EXPECT_THAT(diary.Ask(GetDues{}).value()["x"], ElementsAre(kStart + 1min, kStart));
}

struct SilentBook : Grain<BookApi> {
  void On(const Batch<Sold>&, Deferred<Confirmation> reply) { held.push_back(std::move(reply)); }
  Sales On(const GetSales&) { return {}; }

  std::vector<Deferred<Confirmation>> held;
};

void ExpectAFullOutboxIsReported(testing::StepSystem& system) {
  ASSERT_THAT(system.Host<Till>(), IsOk());
  ASSERT_THAT(HostSchedules(system), IsOk());
  const auto till = system.Grain<TillApi>("t");
  ASSERT_THAT(till.Ask(Sell{std::vector<std::string>(kWindowDefault, "main")}), IsOk());
  for (int round = 0; round < 10; ++round) {
    ASSERT_THAT(till.Ask(Sell{}), StatusIs(absl::StatusCode::kResourceExhausted));
    system.RunFor(2s);
    ASSERT_EQ(system.Metrics().Value(metric_names::kOutboxesStalled), round < 4 ? 0 : 1) << round;
  }
}

TEST(FailureTimeTest, AFullOutboxWhoseGrainKeepsFailingIsReportedUntilItDrains) {
  testing::StepSystem system({.system = {.logger = &NullLogger()}});
  ExpectAFullOutboxIsReported(system);

  ASSERT_THAT(system.Host<Book>(), IsOk());
  system.RunFor(12s);

  EXPECT_EQ(system.Metrics().Value(metric_names::kOutboxesStalled), 0);
}

TEST(FailureTimeTest, AFullOutboxWhoseReceiverNeverAnswersIsReported) {
  testing::StepSystem system({.system = {.logger = &NullLogger()}});
  ASSERT_THAT(system.Host<SilentBook>(), IsOk());

  ExpectAFullOutboxIsReported(system);
}

struct RefusingBook : Grain<BookApi> {
  Confirmation On(const Batch<Sold>& batch) {
    return marks.Apply(batch, [](const Sold&) { return absl::InternalError("no ink"); });
  }
  Sales On(const GetSales&) { return {}; }

  Marks marks;
};
struct ParkingTill : Till {
  ParkingTill() { count.ParkAfter(1min); }
};
using Producer = ReliableProducer<Sold>;

TEST(FailureTimeTest, AnOutboxAProducerAndAScheduleParkAlthoughTheirNodeKeepsRestarting) {
  const HostedKind ringers = [](System& system) {
    return system.Host<Ringer>({}, [](const ScheduleTick&) { return absl::InternalError("no"); });
  };
  TestCluster cluster(
      {.nodes = 1,
       .kinds = {SchedulesKind(), KindOf<ParkingTill>(), KindOf<RefusingBook>(), ringers}});
  const auto open = [&] {
    System& system = cluster.system(0);
    return Producer::Open(system, system.Grain<BookApi>("main"),
                          {.name = "p", .durable = true, .park_after = 1min})
        .value();
  };
  ASSERT_THAT(open().Send({}), IsOk());
  ASSERT_THAT(cluster.system(0).Grain<TillApi>("t").Ask(Sell{}), IsOk());
  ASSERT_THAT(SetSchedule(cluster.system(0).Grain<ScheduledApi>("a"), "x", When::After(0s),
                          {.park_after = 1min}),
              IsOk());
  std::vector<size_t> parked;

  for (int round = 0; round < 3; ++round) {
    cluster.RunFor(25s);
    cluster.Restart(0);
    ASSERT_THAT(cluster.Settle(), IsOk());
    open();
    cluster.RunFor(1s);
    auto& parking = cluster.system(0).Service<durable::Parking>();
    parked.push_back(parking.List(std::string(durable::kParkedQueue), 1, 10, 5s).value().size());
  }

  EXPECT_EQ(parked.front(), 0);
  EXPECT_EQ(parked.back(), 3);
}

class QueueConsumerTest : public ::testing::Test {
 protected:
  StatusOr<Producer> Open(const std::string& book) {
    return Producer::Open(system_, system_.Grain<BookApi>(book),
                          {.name = "p", .durable = true, .linger = 0s});
  }

  testing::StepSystem system_{{.system = {.logger = &NullLogger()}}};
};

TEST_F(QueueConsumerTest, AnotherGrainIsRefusedUntilTheQueueIsEmpty) {
  ASSERT_THAT(Open("main")->Send({"t", 1}), IsOk());

  EXPECT_THAT(Open("other").status(),
              StatusIs(absl::StatusCode::kFailedPrecondition, HasSubstr("messages for book/main")));

  ASSERT_THAT(system_.Host<Book>(), IsOk());
  EXPECT_THAT(Open("main")->Close(1s), IsOk());
  EXPECT_EQ(Booked(system_), UpTo(1));
  EXPECT_THAT(Open("other").status(), IsOk());
}

TEST_F(QueueConsumerTest, ARefusedProducerDoesNotFenceTheFirst) {
  const Producer first = Open("main").value();
  ASSERT_THAT(first.Send({"t", 1}), IsOk());

  ASSERT_THAT(Open("other").status(), StatusIs(absl::StatusCode::kFailedPrecondition));

  EXPECT_THAT(first.Send({"t", 2}), IsOk());
}

TEST(QueueInADatabaseTest, ARefusedProducerDoesNotFenceThatOfAnotherNode) {
  const auto configure = [](int, ClusterNodeOptions& node) { node.state_store = "postgres://"; };
  TestCluster cluster({.nodes = 2, .configure = configure});
  const auto open = [&](int node, const std::string& book) {
    System& system = cluster.system(node);
    return Producer::Open(system, system.Grain<BookApi>(book), {.name = "p", .durable = true});
  };
  const Producer first = open(0, "main").value();
  ASSERT_THAT(first.Send({"t", 1}), IsOk());

  ASSERT_THAT(open(1, "other").status(), StatusIs(absl::StatusCode::kFailedPrecondition));

  EXPECT_THAT(first.Send({"t", 2}), IsOk());
}

TEST_F(QueueConsumerTest, ARedirectIsStored) {
  for (const char* next : {"main", "other"}) {
    {
      const Producer first = Open("main").value();
      ASSERT_THAT(first.Send({"t", 1}), IsOk());
      ASSERT_THAT(first.Redirect(system_.Grain<BookApi>("other")), IsOk());
      system_.RunFor(1ms);
    }

    EXPECT_FALSE(Open("third").ok());
    EXPECT_THAT(Open(next).status(), IsOk());
  }
}

// A till without a State, which sends through a producer.
struct ProducingTill : Grain<TillApi> {
  explicit ProducingTill(System* its_system) : system(its_system) {}

  Status OnActivate() override {
    sales =
        Producer::Open(*system, system->Grain<BookApi>("main"), {.name = key(), .durable = true});
    return sales.status();
  }
  StatusOr<int64_t> On(const Sell&) {
    const Status sent = sales->Send({key(), ++count}).status();
    return sent.ok() ? StatusOr<int64_t>(count) : sent;
  }
  int64_t On(const GetCount&) const { return count; }

  System* system;
  StatusOr<Producer> sales;
  int64_t count = 0;
};

Status HostProducingTills(System& system) { return system.Host<ProducingTill>({}, &system); }

class ProducerWakeUpTest : public OneProcess {
 protected:
  ProducerWakeUpTest() { Start(); }
  ~ProducerWakeUpTest() override { Crash(); }

  void Host() override {
    ASSERT_THAT(HostProducingTills(*system_), IsOk());
    ASSERT_THAT(HostSchedules(*system_), IsOk());
  }

  Status SellOne() { return system_->Grain<TillApi>("t").Ask(Sell{}).status(); }

  void ExpectDelivery(int64_t count) {
    ASSERT_THAT(system_->Host<Book>(), IsOk());
    system_->RunFor(1min);
    EXPECT_EQ(Booked(*system_), UpTo(count));
    EXPECT_EQ(Metric(metric_names::kSchedules), 0);
  }
};

TEST_F(ProducerWakeUpTest, MessagesArriveWithoutACallAfterTwoCrashes) {
  ASSERT_THAT(SellOne(), IsOk());
  ExpectDelivery(1);
  store_->away = "book";
  ASSERT_THAT(SellOne(), IsOk());
  ASSERT_THAT(SellOne(), IsOk());
  EXPECT_EQ(store_->writes["quern.schedules.page"], 3);  // set, ended, set

  Start();
  system_->RunFor(1h);
  Start();

  ExpectDelivery(3);
}

TEST_F(ProducerWakeUpTest, AProducerSendsWhileSchedulesFail) {
  ASSERT_THAT(system_->Host<Book>(), IsOk());
  store_->away = "quern.schedules";

  EXPECT_THAT(SellOne(), IsOk());

  EXPECT_EQ(Booked(*system_), UpTo(1));
}

TEST_F(ProducerWakeUpTest, AnUnconfirmedSendSucceedsOnlyOnceTheEntryIsStored) {
  store_->away = "quern.schedules";
  EXPECT_THAT(SellOne(), StatusIs(absl::StatusCode::kDeadlineExceeded));
  store_->away.reset();
  system_->RunFor(20s);
  ASSERT_THAT(SellOne(), IsOk());

  Start();

  ExpectDelivery(2);
}

TEST_F(ProducerWakeUpTest, MessagesArriveAfterAWriteWithAnUnknownOutcome) {
  ASSERT_THAT(SellOne(), IsOk());
  store_->writes_left = 1;
  ASSERT_FALSE(SellOne().ok());

  store_->away.reset();

  ExpectDelivery(2);
}

TEST(ProducerInAClusterTest, MessagesArriveWithoutACallAfterItsNodeWasKilled) {
  const auto configure = [](int node, ClusterNodeOptions& options) {
    if (node == 2) options.kinds.push_back(KindOf<Book>());
  };
  TestCluster cluster(
      {.nodes = 2, .kinds = {SchedulesKind(), HostProducingTills}, .configure = configure});
  ASSERT_THAT(cluster.system(0).Grain<TillApi>("t").Ask(Sell{}), IsOk());

  cluster.Crash(cluster.NodeOf({"till", "t"}).value());
  const int added = cluster.Add();
  cluster.RunFor(1min);

  EXPECT_EQ(Booked(cluster.system(added)), UpTo(1));
}

TEST(ProducerInAClusterTest, ASendDoesNotWaitForSchedulesThatNoNodeHosts) {
  TestCluster cluster({.nodes = 2, .kinds = {KindOf<Book>(), HostProducingTills}});

  EXPECT_THAT(cluster.system(0).Grain<TillApi>("t").Ask(Sell{}, 200ms), IsOk());

  cluster.RunFor(5s);
  EXPECT_EQ(Booked(cluster.system(0)), UpTo(1));
  EXPECT_EQ(cluster.system(0).dead_letters() + cluster.system(1).dead_letters(), 0);
}

}  // namespace quern::schedule_test::unattended
