// A consumer fails on one message until it is repaired, and handles all others.

#include "quern/channel/internal/parking.h"

#include <functional>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/channel/metric_names.h"
#include "quern/channels.h"
#include "quern/delivery.h"
#include "quern/outbox.h"
#include "quern/runtime/metrics.h"
#include "quern/schedules.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"
#include "quern/topics.h"

namespace quern::testing::parking_test {

using namespace std::chrono_literals;
using Code = absl::StatusCode;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

constexpr int64_t kPoison = 2;
constexpr Duration kParkAfter = 30s;

struct Table {
  void Write(int64_t row) {
    if (row == kPoison && !is_repaired) throw std::runtime_error("no column for it");
    rows.push_back(row);
  }

  bool is_repaired = false;
  std::vector<int64_t> rows;
};

struct Line {
  int64_t number = 0;
};
struct ClerkApi : Protocol<void(Line), Confirmation(Batch<Line>), void(ScheduleTick)> {
  static constexpr std::string_view kKind = "clerk";
};
struct Clerk : Grain<ClerkApi> {
  explicit Clerk(Table* into) : table(into) {}
  void On(const Line& line) const { table->Write(line.number); }
  StatusOr<Confirmation> On(const Batch<Line>& batch) {
    return marks.SaveThen(marks->Apply(batch, [this](const Line& line) {
      if (line.number == kPoison && !table->is_repaired) {
        return absl::InvalidArgumentError("no column for it");
      }
      table->Write(line.number);
      return absl::OkStatus();
    }));
  }
  // The data of a schedule are the due time of its first tick, in seconds.
  Status On(const ScheduleTick& tick) {
    const int64_t row = (tick.due.time_since_epoch() / 1s - std::stoll(tick.data)) + 1;
    const auto write = [&] {
      if (row <= 3) table->Write(row);
    };
    return marks.Update([&](Marks& changed) { return tick.ApplyOnce(changed, write); });
  }

  Table* table;
  State<Marks> marks{this};
};

struct AuditApi : Protocol<void(TopicMessage<Line>)> {
  static constexpr std::string_view kKind = "audit";
};
struct Audit : Grain<AuditApi> {
  explicit Audit(Table* into) : table(into) {}
  void On(const TopicMessage<Line>& message) const {
    if (message.topic == "lines.new") table->Write(message.value.number);
  }

  Table* table;
};

struct ShopApi : Protocol<void(Line)> {
  static constexpr std::string_view kKind = "shop";
};
struct Shop : Grain<ShopApi> {
  Shop() { sent.ParkAfter(kParkAfter); }
  Status On(const Line& line, Context& context) {
    if (line.number != 0) sent.Send(context.Grain<ClerkApi>("main"), line);
    return sent.Save();
  }
  StateWithOutbox<int64_t, Line> sent{this};
};

class ParkingTest : public ::testing::Test {
 protected:
  System& system() { return cluster_.system(0); }
  durable::Parking& parking() { return system().Service<durable::Parking>(); }
  Ref<ClerkApi> clerk(std::string_view key = "main") { return system().Grain<ClerkApi>(key); }
  double Blocked() { return system().Metrics().Value(metric_names::kDeliveryBlocked); }
  std::vector<durable::ParkedEntry> Parked() { return parking().List(queue_, 1, 10, 1s).value(); }
  Status Replay() { return parking().Replay(queue_, 1, 5s); }

  void Restart() {
    cluster_.Restart(0);
    cluster_.RunFor(1min);
  }

  ReliableProducer<Line> Produce(const ProducerOptions& options) {
    auto producer = ReliableProducer<Line>::Open(system(), clerk(), options).value();
    for (int i = 1; i <= 3; ++i) EXPECT_THAT(producer.Send(Line{i}).status(), IsOk());
    return producer;
  }

  WorkPool<Line> Submit(const WorkPoolOptions& options) {
    auto pool = WorkPool<Line>::Open(system(), options).value();
    EXPECT_THAT(pool.AddWorker(clerk()), IsOk());
    for (int i = 1; i <= 3; ++i) EXPECT_THAT(pool.Submit(Line{i}), IsOk());
    return pool;
  }

  void Publish() {
    for (int i = 1; i <= 3; ++i) {
      ASSERT_THAT(system().topics().Publish("lines.new", Line{i}, {.durable = true}), IsOk());
    }
  }

  // Expects that the poison holds up the third message at first, and is then parked.
  void ExpectOvertaking(const std::string& source) {
    cluster_.RunFor(kParkAfter - 5s);
    EXPECT_THAT(table_.rows, ElementsAre(1));
    cluster_.RunFor(15s);
    ExpectParked(source);
  }

  void ExpectParked(const std::string& source) {
    EXPECT_THAT(table_.rows, ElementsAre(1, 3));
    EXPECT_EQ(system().Metrics().Value(metric_names::kParkedMessages, queue_), 1);
    EXPECT_EQ(Blocked(), 0);
    const std::vector<durable::ParkedEntry> parked = Parked();
    ASSERT_THAT(parked, SizeIs(1));
    EXPECT_EQ(parked[0].source, source);
    EXPECT_THAT(parked[0].why, HasSubstr("no column for it"));
    EXPECT_GT(parked[0].tries, 3);
  }

  // Expects that a replay succeeds only after the repair, and only once.
  void ExpectReplay() {
    EXPECT_THAT(Replay().ToString(), HasSubstr("no column for it"));
    EXPECT_THAT(Parked(), SizeIs(1));
    table_.is_repaired = true;
    EXPECT_THAT(Replay(), IsOk());
    EXPECT_THAT(Replay(), StatusIs(Code::kNotFound));
    cluster_.RunFor(1min);
    EXPECT_THAT(table_.rows, ElementsAre(1, 3, kPoison));
    EXPECT_EQ(system().Metrics().Value(metric_names::kParkedMessages, queue_), 0);
  }

  // Crashes the node as soon as the store has the poison, which is before its source knows that. The
  // receiver accepts it from then on, so a source that sent it again would apply it before the replay.
  void CrashWhileParking(const std::function<void()>& reopen) {
    cluster_.RunFor(kParkAfter - 5s);
    ASSERT_TRUE(cluster_.RunUntil(
        [&] { return system().Metrics().Value(metric_names::kParkedMessages, queue_) == 1; }));
    cluster_.Crash(0);
    table_.is_repaired = true;
    Restart();
    reopen();
    cluster_.RunFor(2min);
    EXPECT_THAT(Replay(), IsOk());
    EXPECT_THAT(table_.rows, ElementsAre(1, 3, kPoison));
  }

  const std::string queue_{durable::kParkedQueue};
  Table table_;
  TestCluster cluster_{{.nodes = 1,
                        .kinds = {KindOf<Clerk>({}, &table_), KindOf<Audit>({}, &table_),
                                  KindOf<Shop>(), SchedulesKind()}}};
};

TEST_F(ParkingTest, OrderedSendersBlockAndAlertByDefault) {
  const auto producer = Produce({});
  ASSERT_THAT(system().topics().Subscribe<Line>("lines.*", clerk("b"), {.name = "b"}), IsOk());
  Publish();

  cluster_.RunFor(20min);
  EXPECT_THAT(table_.rows, ElementsAre(1, 1));
  EXPECT_THAT(Parked(), IsEmpty());
  EXPECT_EQ(Blocked(), 2);

  table_.is_repaired = true;
  cluster_.RunFor(10s);
  EXPECT_THAT(table_.rows, SizeIs(6));
  EXPECT_EQ(Blocked(), 0);
}

TEST_F(ParkingTest, AProducerParksAndItsMessageIsReplayedAfterItHasClosed) {
  const auto producer = Produce({.park_after = kParkAfter});

  ExpectOvertaking("producer to clerk/main");

  EXPECT_THAT(producer.Close(1s).ToString(), HasSubstr("message 2 was parked"));
  EXPECT_EQ(producer.stats().parked, 1);
  ExpectReplay();
}

TEST_F(ParkingTest, ADurableProducerDoesNotSendAParkedMessageAfterACrash) {
  const ProducerOptions options{.name = "p", .durable = true, .park_after = kParkAfter};
  const auto first = Produce(options);
  ExpectOvertaking("producer \"p\" to clerk/main");

  Restart();
  EXPECT_FALSE(Parked().at(0).replayable);
  EXPECT_THAT(Replay().ToString(), HasSubstr("is not open on this node"));
  const auto second = ReliableProducer<Line>::Open(system(), clerk(), options).value();

  ExpectReplay();
}

TEST_F(ParkingTest, AnOutboxParksAndItsMessageIsReplayedAfterACrash) {
  for (int i = 1; i <= 3; ++i) ASSERT_THAT(system().Grain<ShopApi>("a").Ask(Line{i}), IsOk());
  ExpectOvertaking("outbox of shop/a to clerk/main");

  Restart();
  ASSERT_THAT(system().Grain<ShopApi>("another").Ask(Line{0}), IsOk());

  ExpectReplay();
}

TEST_F(ParkingTest, AScheduleParksATickAndItsReplayPassesTheMarks) {
  const WallTime first = system().clock().WallNow() + 1s;
  const ScheduleOptions options{.data = std::to_string(first.time_since_epoch() / 1s),
                                .missed = MissedTicks::kDeliverAll,
                                .park_after = kParkAfter};
  ASSERT_THAT(SetSchedule(clerk(), "report", When::Every(1s, first), options), IsOk());
  cluster_.RunFor(kParkAfter - 5s);
  EXPECT_THAT(table_.rows, ElementsAre(1));

  cluster_.RunFor(2min);

  ExpectParked("schedule \"report\" of clerk/main");
  Restart();
  ExpectReplay();
}

TEST_F(ParkingTest, AMessageThatAnOutboxParksDuringACrashIsAppliedOnce) {
  for (int i = 1; i <= 3; ++i) ASSERT_THAT(system().Grain<ShopApi>("a").Ask(Line{i}), IsOk());

  CrashWhileParking([] {});
}

TEST_F(ParkingTest, AMessageThatAProducerParksDuringACrashIsAppliedOnce) {
  const auto first = Produce({.name = "p", .durable = true, .park_after = kParkAfter});
  std::optional<ReliableProducer<Line>> second;

  CrashWhileParking([&] {
    second =
        ReliableProducer<Line>::Open(system(), clerk(), {.name = "p", .durable = true}).value();
  });
}

TEST_F(ParkingTest, ATickThatIsParkedDuringACrashIsAppliedOnce) {
  const WallTime first = system().clock().WallNow() + 1s;
  const ScheduleOptions options{.data = std::to_string(first.time_since_epoch() / 1s),
                                .missed = MissedTicks::kDeliverAll,
                                .park_after = kParkAfter};
  ASSERT_THAT(SetSchedule(clerk(), "report", When::Every(1s, first), options), IsOk());

  CrashWhileParking([] {});
}

TEST_F(ParkingTest, AFullOutboxParksAtOnceSoThatItsGrainCanSave) {
  const auto shop = system().Grain<ShopApi>("a");
  ASSERT_THAT(shop.Ask(Line{kPoison}), IsOk());
  for (size_t i = 1; i < kWindowDefault; ++i) ASSERT_THAT(shop.Ask(Line{1}), IsOk());
  ASSERT_THAT(Parked(), IsEmpty());

  // The first save may end before the pause of the lane does.
  EXPECT_TRUE(shop.Ask(Line{3}).ok() || shop.Ask(Line{3}).ok());

  cluster_.RunFor(5s);
  EXPECT_THAT(Parked(), SizeIs(1));
  EXPECT_THAT(table_.rows, SizeIs(kWindowDefault));
}

TEST_F(ParkingTest, TheBacklogOfADurableChannelIsAMetric) {
  const auto jobs = system().Send<Line>("jobs", {.delivery = DeliveryMode::kDurable}).value();
  for (int i = 1; i <= 3; ++i) ASSERT_TRUE(jobs.Send(Line{i}).Wait().accepted());

  (void)system().Metrics();
  cluster_.RunFor(1s);

  EXPECT_EQ(system().Metrics().Value(metric_names::kDurableJobs, "jobs"), 3);
}

TEST_F(ParkingTest, ARestartedNodeCountsParkedMessagesWithoutOpeningTheirQueue) {
  const auto producer = Produce({.park_after = kParkAfter});
  cluster_.RunFor(2 * kParkAfter);
  Restart();

  (void)system().Metrics();
  cluster_.RunFor(1s);

  EXPECT_EQ(system().Metrics().Value(metric_names::kParkedMessages, queue_), 1);
}

TEST_F(ParkingTest, ADurableSubscriptionParksAndDoesNotRepeatTheMessageAfterACrash) {
  const auto subscribe = [&] {
    return system().topics().Subscribe<Line>("lines.*", system().Grain<AuditApi>("a"),
                                             {.name = "audit", .park_after = kParkAfter});
  };
  ASSERT_THAT(subscribe(), IsOk());
  Publish();
  ExpectOvertaking("subscription of audit/a to lines.*");
  EXPECT_EQ(system().topics().Stats().lost, 0);

  Restart();
  ASSERT_THAT(subscribe(), IsOk());

  ExpectReplay();
}

TEST_F(ParkingTest, APoolParksByDefaultAndHasRoomAgain) {
  const auto pool = Submit({.capacity = 2});

  cluster_.RunFor(kJobParkAfterDefault - 5s);
  EXPECT_EQ(Blocked(), 1);
  cluster_.RunFor(10s);

  ExpectParked("work pool of clerk/main");
  EXPECT_THAT(pool.Flush(1s).ToString(), HasSubstr("a job was parked"));
  EXPECT_EQ(pool.stats().waiting + pool.stats().running, 0);
  ExpectReplay();
}

TEST_F(ParkingTest, AJobReturnsOnlyToAPoolWithItsNameOrItsWorker) {
  const auto first = Submit({.name = "lines", .park_after = kParkAfter});
  cluster_.RunFor(1min);
  Restart();

  const auto other = WorkPool<Line>::Open(system()).value();
  ASSERT_THAT(other.AddWorker(clerk()), IsOk());
  EXPECT_THAT(Replay().ToString(), HasSubstr("is not open on this node"));
  const auto second = WorkPool<Line>::Open(system(), {.name = "lines"}).value();
  ASSERT_THAT(second.AddWorker(clerk("new")), IsOk());

  ExpectReplay();
}

TEST_F(ParkingTest, WithoutAStoreAPoolPushesBackAndAProducerBlocks) {
  system().Service<SystemChannels>().SetDurableStore(nullptr);
  const auto producer = Produce({.park_after = kParkAfter});
  const auto pool = WorkPool<Line>::Open(system(), {.capacity = 1}).value();
  ASSERT_THAT(pool.AddWorker(clerk("b")), IsOk());
  ASSERT_THAT(pool.Submit(Line{kPoison}), IsOk());

  cluster_.RunFor(2 * kJobParkAfterDefault);
  const Status full = pool.Submit(Line{4}, 0s);
  EXPECT_THAT(full, StatusIs(Code::kResourceExhausted));
  EXPECT_THAT(full.ToString(), HasSubstr("no column for it"));
  EXPECT_EQ(Blocked(), 2);

  table_.is_repaired = true;
  EXPECT_THAT(pool.Flush(10s), IsOk());
  EXPECT_THAT(producer.Flush(10s), IsOk());
  EXPECT_THAT(table_.rows, SizeIs(4));
}

struct LocalApi : Protocol<void(std::function<void()>)> {};
struct LocalJob {
  Ref<LocalApi> reply_to;
};

TEST_F(ParkingTest, APoolWhoseJobsCannotBeStoredOpensUnlessItIsToPark) {
  EXPECT_THAT(WorkPool<LocalJob>::Open(system()).value().Submit({}), IsOk());
  EXPECT_THAT(WorkPool<LocalJob>::Open(system(), {.park_after = 1s}).status(),
              StatusIs(Code::kInvalidArgument));
}

TEST_F(ParkingTest, AReceiverWithoutAHostCausesNoParking) {
  const auto away = system().Grain<ClerkApi>("main", "unhosted");
  const auto producer = ReliableProducer<Line>::Open(system(), away, {.park_after = 0s}).value();
  ASSERT_THAT(producer.Send(Line{1}).status(), IsOk());

  cluster_.RunFor(1min);

  EXPECT_THAT(Parked(), IsEmpty());
  EXPECT_EQ(Blocked(), 1);
}

TEST_F(ParkingTest, ADiscardedMessageIsGone) {
  const auto producer = Produce({.park_after = 0s});
  cluster_.RunFor(1s);

  EXPECT_THAT(parking().Discard(queue_, 0), StatusIs(Code::kNotFound));
  EXPECT_THAT(parking().Discard("unknown", 1), StatusIs(Code::kNotFound));
  EXPECT_THAT(parking().Discard(queue_, 1), IsOk());

  EXPECT_THAT(Parked(), IsEmpty());
  EXPECT_THAT(table_.rows, ElementsAre(1, 3));
}

TEST_F(ParkingTest, OptionsThatCannotParkAreRefused) {
  const auto refused = StatusIs(Code::kInvalidArgument);
  SystemTopics& topics = system().topics();

  EXPECT_THAT(
      ReliableProducer<Line>::Open(system(), clerk(), {.tries = 3, .park_after = 1s}).status(),
      refused);
  EXPECT_THAT(ReliableProducer<Line>::Open(system(), clerk(), {.park_after = -1s}).status(),
              refused);
  EXPECT_THAT(WorkPool<Line>::Open(system(), {.tries = 3, .park_after = 1s}).status(), refused);
  EXPECT_THAT(topics.Subscribe<Line>("t", clerk(), {.park_after = 1s}), refused);
  EXPECT_THAT(topics.Subscribe<Line>("t", {.name = "n", .park_after = 1s}).status(), refused);
}

}  // namespace quern::testing::parking_test
