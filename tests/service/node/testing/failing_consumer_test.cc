// A consumer throws for a minute, as while its database is unavailable. All options are the defaults.

#include <algorithm>
#include <memory>
#include <set>
#include <stdexcept>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/channel/internal/parking.h"
#include "quern/channel/system_channels.h"
#include "quern/channels.h"
#include "quern/delivery/marks.h"
#include "quern/delivery/reliable_producer.h"
#include "quern/delivery/work_pool.h"
#include "quern/named_actors.h"
#include "quern/outbox.h"
#include "quern/schedules.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"
#include "quern/topics.h"

namespace quern::testing::failing_consumer_test {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::UnorderedElementsAre;

struct Database {
  void Write(int64_t row) {
    if (!is_up) throw std::runtime_error("the database is unavailable");
    rows.push_back(row);
  }

  bool is_up = false;
  std::vector<int64_t> rows;
};

struct Row {
  int64_t number = 0;
};
struct Sealed {  // it cannot be copied
  std::unique_ptr<int64_t> number = nullptr;
};

}  // namespace quern::testing::failing_consumer_test

template <>
struct quern::Codec<quern::testing::failing_consumer_test::Sealed> {
  using Sealed = testing::failing_consumer_test::Sealed;
  static constexpr std::string_view kName = "test.Sealed";

  static void Encode(const Sealed& value, std::string* out) {
    *out += std::to_string(*value.number);
  }
  static Status Decode(std::string_view bytes, Sealed* value) {
    value->number = std::make_unique<int64_t>(std::stoll(std::string(bytes)));
    return absl::OkStatus();
  }
};

namespace quern::testing::failing_consumer_test {

struct WriterApi : Protocol<void(Row), void(Sealed), void(ScheduleTick), Confirmation(Batch<Row>)> {
  static constexpr std::string_view kKind = "writer";
};
struct Writer : Grain<WriterApi> {
  explicit Writer(Database* into) : database(into) {}
  void On(const Row& row) const { database->Write(row.number); }
  void On(Sealed sealed) const { database->Write(*sealed.number); }
  void On(const ScheduleTick& tick) const { database->Write(std::stoll(tick.data)); }
  StatusOr<Confirmation> On(const Batch<Row>& batch) {
    return marks.Update([&](Marks& own) {
      return own.Apply(batch, [this](const Row& row) { database->Write(row.number); });
    });
  }

  Database* database;
  State<Marks> marks{this};
};

struct SourceApi : Protocol<void(Row)> {
  static constexpr std::string_view kKind = "source";
};
struct Source : Grain<SourceApi> {
  Status On(const Row& row, Context& context) {
    return sent.Update([&](int64_t& count) {
      ++count;
      sent.Send(context.Grain<WriterApi>("main"), row);
      return row.number < 0 ? absl::InvalidArgumentError("refused") : Status();
    });
  }
  StateWithOutbox<int64_t, Row> sent{this};
};

class FailingConsumerTest : public ::testing::Test {
 protected:
  // Returns the rows that were written after the outage.
  const std::vector<int64_t>& RowsAfterTheOutage() {
    cluster_.RunFor(1min);
    database_.is_up = true;
    cluster_.RunFor(1min);
    return database_.rows;
  }

  Database database_;
  TestCluster cluster_{
      {.nodes = 1, .kinds = {KindOf<Writer>({}, &database_), KindOf<Source>(), SchedulesKind()}}};
  System& system_ = cluster_.system(0);
  const Ref<WriterApi> writer_ = system_.Grain<WriterApi>("main");
};

TEST_F(FailingConsumerTest, AProducerLosesNothing) {
  const auto producer = ReliableProducer<Row>::Open(system_, writer_).value();

  for (int i = 1; i <= 3; ++i) ASSERT_THAT(producer.Send(Row{i}).status(), IsOk());

  EXPECT_THAT(RowsAfterTheOutage(), ElementsAre(1, 2, 3));
}

TEST_F(FailingConsumerTest, AnOutboxLosesNothingAndSendsNothingOfARefusedUpdate) {
  const auto source = system_.Grain<SourceApi>("a");

  for (const int number : {1, -1, 2, 3}) EXPECT_EQ(source.Ask(Row{number}).ok(), number > 0);

  EXPECT_THAT(RowsAfterTheOutage(), ElementsAre(1, 2, 3));
}

TEST_F(FailingConsumerTest, APoolLosesNothing) {
  const auto pool = WorkPool<Row>::Open(system_).value();
  ASSERT_THAT(pool.AddWorker(writer_), IsOk());

  for (int i = 1; i <= 3; ++i) ASSERT_THAT(pool.Submit(Row{i}), IsOk());

  EXPECT_THAT(RowsAfterTheOutage(), UnorderedElementsAre(1, 2, 3));
}

TEST_F(FailingConsumerTest, ADurableTopicLosesNothing) {
  ASSERT_THAT(system_.topics().Subscribe<Row>("rows", writer_, {.name = "writer"}), IsOk());

  for (int i = 1; i <= 3; ++i) {
    ASSERT_THAT(system_.topics().Publish("rows", Row{i}, {.durable = true}).status(), IsOk());
  }

  EXPECT_THAT(RowsAfterTheOutage(), ElementsAre(1, 2, 3));
}

TEST_F(FailingConsumerTest, ADurableTopicLosesNoValueThatCannotBeCopied) {
  ASSERT_THAT(system_.topics().Subscribe<Sealed>("rows", writer_, {.name = "writer"}), IsOk());

  for (int i = 1; i <= 3; ++i) {
    const Sealed value{std::make_unique<int64_t>(i)};
    ASSERT_THAT(system_.topics().Publish("rows", value, {.durable = true}).status(), IsOk());
  }

  EXPECT_THAT(RowsAfterTheOutage(), ElementsAre(1, 2, 3));
}

TEST_F(FailingConsumerTest, ASubscriptionIsUnfinishedUntilItHasReadItsTopics) {
  auto& parking = system_.Service<durable::Parking>();
  const auto unread = [&] {
    EXPECT_THAT(parking.CountUnfinished(1s), IsOk());
    return parking.NamesWithUnread();
  };
  ASSERT_THAT(system_.topics().Subscribe<Row>("rows", writer_, {.name = "writer"}), IsOk());
  ASSERT_THAT(system_.topics().Publish("other", Row{1}, {.durable = true}).status(), IsOk());
  EXPECT_THAT(unread(), ElementsAre());

  ASSERT_THAT(system_.topics().Publish("rows", Row{1}, {.durable = true}).status(), IsOk());

  EXPECT_THAT(unread(), ElementsAre("writer"));
  ASSERT_THAT(RowsAfterTheOutage(), ElementsAre(1));
  EXPECT_THAT(unread(), ElementsAre());
}

TEST_F(FailingConsumerTest, ASubscriptionIsUnfinishedInALogWithAnotherName) {
  auto& parking = system_.Service<durable::Parking>();
  const auto store = system_.Service<SystemChannels>().durable_store();
  ASSERT_THAT(system_.topics().SetDurableStore(store, {.name = "archive"}), IsOk());
  ASSERT_THAT(system_.topics().Subscribe<Row>("rows", writer_, {.name = "writer"}), IsOk());

  ASSERT_THAT(system_.topics().Publish("rows", Row{1}, {.durable = true}).status(), IsOk());

  EXPECT_THAT(parking.CountUnfinished(1s), IsOk());
  EXPECT_THAT(parking.NamesWithUnread(), ElementsAre("writer"));
}

TEST_F(FailingConsumerTest, ADurableChannelParksItsJobsAndLosesNothing) {
  constexpr DeliveryMode kDurable = DeliveryMode::kDurable;
  const auto feed =
      system_.Receive<Row>("rows", {.delivery = kDurable}).value().ReceiveInto(writer_).value();
  const auto rows = system_.Send<Row>("rows", {.delivery = kDurable}).value();
  for (int i = 1; i <= 3; ++i) ASSERT_TRUE(rows.Send(Row{i}).Wait().accepted());
  ASSERT_THAT(RowsAfterTheOutage(), ElementsAre());

  auto& parking = system_.Service<durable::Parking>();
  const auto parked = parking.List("rows", 1, 10, 1s).value();
  for (const auto& job : parked) EXPECT_THAT(parking.Replay("rows", job.sequence, 1s), IsOk());
  cluster_.RunFor(1s);

  EXPECT_THAT(database_.rows, UnorderedElementsAre(1, 2, 3));
  EXPECT_EQ(parking.Count(1s).at("rows"), 0);
}

TEST_F(FailingConsumerTest, AScheduleLosesNothing) {
  for (const std::string row : {"1", "2", "3"}) {
    ASSERT_THAT(SetSchedule(writer_, row, When::After(1s), {.data = row}), IsOk());
  }

  EXPECT_THAT(RowsAfterTheOutage(), UnorderedElementsAre(1, 2, 3));
}

TEST_F(FailingConsumerTest, AnAtLeastOnceChannelLosesNothing) {
  const auto feed =
      system_.Receive<Row>("rows", {.buffer = 8}).value().ReceiveInto(writer_).value();
  const auto rows = system_.Send<Row>("rows", {.delivery = DeliveryMode::kAtLeastOnce}).value();

  for (int i = 1; i <= 3; ++i) ASSERT_TRUE(rows.Send(Row{i}).Wait().accepted());

  EXPECT_THAT(RowsAfterTheOutage(), ElementsAre(1, 2, 3));
}

struct PollerApi : Protocol<void(Row)> {
  static constexpr std::string_view kKind = "poller";
  using Arguments = bool;
};
// Needs the database for each row, and with its argument also to start.
struct Poller : Actor<PollerApi> {
  static inline Database* database = nullptr;

  explicit Poller(bool connects) {
    if (connects) database->Write(0);
  }
  void On(const Row& row) const { database->Write(row.number); }
};

TEST(FailingSingletonTest, ItRunsAgainWhenItsDatabaseIsBack) {
  for (const bool connects : {true, false}) {
    Database database;
    Poller::database = &database;
    TestCluster cluster({.nodes = 2, .kinds = {NamedKindOf<Poller>()}});
    const auto poller = SpawnSingleton<PollerApi>(cluster.system(0), "main", connects).value();

    for (int i = 0; i < 600; ++i) {
      if (!connects) poller.Tell(Row{1});
      cluster.RunFor(1s);
    }
    database.is_up = true;

    EXPECT_THAT(poller.Ask(Row{2}, 1min), IsOk());
  }
}

}  // namespace quern::testing::failing_consumer_test
