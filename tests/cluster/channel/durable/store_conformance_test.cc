// The contract of DurableStore, for each provider. Cases are long, because each starts a server.

#include <optional>
#include <set>

#include "quern/channel/topic_name.h"
#include "store_world.h"

namespace quern::durable {
namespace {

using namespace std::chrono_literals;
using enum Settlement::Kind;

class DurableStoreTest : public ::testing::TestWithParam<std::string>, public StoreWorld {
 protected:
  DurableStoreTest() {
    if (GetParam() == "memory") {
      UseMemory();
    } else {
      UseJetStream(server_.emplace().url());
    }
  }
  ~DurableStoreTest() override { store_.reset(); }

  std::optional<cluster::NatsTestServer> server_;
};

INSTANTIATE_TEST_SUITE_P(Providers, DurableStoreTest, ::testing::Values("memory", "jetstream"),
                         [](const auto& provider) { return provider.param; });

TEST_P(DurableStoreTest, AJobGoesToOneTakerUntilItIsDoneAndAnIdIsStoredOnce) {
  EXPECT_EQ(Enqueue("a", "order 7\r\n")->sequence, 1);
  const DurableWrite again = Enqueue("a again", "order 7\r\n").value();
  EXPECT_TRUE(again.duplicate);
  EXPECT_EQ(again.sequence, 1);
  EXPECT_FALSE(Enqueue("b")->duplicate);
  EXPECT_FALSE(Enqueue("b")->duplicate);

  const StoredRecord first = Take().at(0);
  EXPECT_EQ(first.record.id + first.record.type + first.record.bytes, "order 7\r\nTa");
  EXPECT_EQ(first.tries, 1);
  EXPECT_THAT(Values(Take(10)), ElementsAre("b", "b"));
  EXPECT_THAT(Take(10, 30ms), IsEmpty());
  EXPECT_EQ(Depth().jobs, 3);

  EXPECT_THAT(Settle(first), IsOk());
  EXPECT_THAT(Settle(first), IsOk());
  EXPECT_EQ(Depth().jobs, 2);
  EXPECT_TRUE(Enqueue("a once more", "order 7\r\n")->duplicate);
}

TEST_P(DurableStoreTest, AJobThatIsNotSettledComesAgainAndThenBecomesADeadLetter) {
  queue_.visibility = 150ms;
  queue_.tries_max = 2;
  ASSERT_THAT(Enqueue("slow"), IsOk());
  const Time start = store_->clock().Now();

  EXPECT_EQ(Take().at(0).tries, 1);
  EXPECT_EQ(Take().at(0).tries, 2);
  EXPECT_GE(store_->clock().Now() - start, queue_.visibility);
  while (Depth().jobs > 0) ASSERT_THAT(Take(1, 100ms), IsEmpty());

  const Records dead = DeadLetters();
  ASSERT_THAT(Values(dead), ElementsAre("slow"));
  EXPECT_EQ(dead[0].tries, 2);
  EXPECT_THAT(dead[0].reason, HasSubstr("visibility"));
}

TEST_P(DurableStoreTest, AnExtensionPostponesTheNextTryAndALateAckCounts) {
  queue_.visibility = 400ms;
  ASSERT_THAT(Enqueue("long"), IsOk());
  const StoredRecord job = Take().at(0);

  Pass(150ms);
  const Time extended = store_->clock().Now();
  EXPECT_THAT(Settle(job, {.kind = kExtend}), IsOk());

  EXPECT_EQ(Take().at(0).tries, 2);
  EXPECT_GE(store_->clock().Now() - extended, queue_.visibility);
  EXPECT_THAT(Settle(job), IsOk());
  EXPECT_EQ(Depth().jobs, 0);
}

TEST_P(DurableStoreTest, RetriesWaitAndDeadLettersCanBeReadAndRemoved) {
  queue_.tries_max = 3;
  ASSERT_THAT(Enqueue("flaky"), IsOk());
  EXPECT_THAT(Settle(Take().at(0), {.kind = kRetry}), IsOk());
  const StoredRecord second = Take().at(0);
  const Time start = store_->clock().Now();
  EXPECT_THAT(Settle(second, {.kind = kRetry, .delay = 80ms}), IsOk());
  EXPECT_THAT(Settle(Take().at(0), {.kind = kRetry, .reason = "disk full"}), IsOk());
  EXPECT_GE(store_->clock().Now() - start, 80ms);
  ASSERT_THAT(Enqueue("poison"), IsOk());
  const StoredRecord poison = Take().at(0);
  EXPECT_THAT(Settle(poison, {.kind = kDead, .reason = std::string(5000, 'x')}), IsOk());
  EXPECT_THAT(Settle(poison, {.kind = kDead}), IsOk());

  const Records dead = DeadLetters();
  ASSERT_THAT(Values(dead), ElementsAre("flaky", "poison"));
  EXPECT_EQ(dead[0].reason, "disk full");
  EXPECT_EQ(dead[0].tries, 3);
  EXPECT_EQ(dead[1].reason.size(), durable_limits::kReasonBytesMax);
  EXPECT_GE(dead[1].stored_at, poison.stored_at);
  EXPECT_THAT(Values(DeadLetters(0, 1)), ElementsAre("flaky"));
  EXPECT_THAT(Values(DeadLetters(dead[1].sequence)), ElementsAre("poison"));
  for (const uint64_t sequence : {dead[0].sequence, dead[0].sequence, uint64_t{0}, uint64_t{99}}) {
    EXPECT_THAT(Call<Status>(&DurableStore::RemoveDeadLetter, queue_, sequence, kPatience), IsOk());
  }
  EXPECT_THAT(Values(DeadLetters()), ElementsAre("poison"));
  EXPECT_EQ(Depth().jobs, 0);
  EXPECT_EQ(Depth().dead_letters, 1);
}

TEST_P(DurableStoreTest, ADeadLetterCanBeAddedWithoutAJobUpToTheLimitOfItsQueue) {
  queue_.jobs_max = 2;
  const auto add = [&](const std::string& bytes, const std::string& id) {
    const StoredRecord letter{.record = {queue_.type, bytes, id}, .tries = 7, .reason = "refused"};
    return Call<StatusOr<DurableWrite>>(&DurableStore::AddDeadLetter, queue_, letter, kPatience);
  };

  EXPECT_FALSE(add("a", "1").value().duplicate);
  EXPECT_TRUE(add("a again", "1").value().duplicate);
  EXPECT_THAT(add("b", ""), IsOk());
  EXPECT_THAT(add("c", ""), StatusIs(Code::kResourceExhausted));

  const Records dead = DeadLetters();
  ASSERT_THAT(Values(dead), ElementsAre("a", "b"));
  EXPECT_EQ(dead[0].tries, 7);
  EXPECT_EQ(dead[0].reason, "refused");
  EXPECT_EQ(Depth().jobs, 0);
}

TEST_P(DurableStoreTest, WaitsEndWithARecordACancelOrTheStore) {
  const Later<StatusOr<Records>> cancelled, served, orphaned;
  const Later<StatusOr<LogBatch>> read, read_cancelled;

  store_->Cancel(store_->Take(queue_, 5, 1h, kPatience, cancelled));
  EXPECT_THAT(Await(cancelled), IsOkAndHolds(IsEmpty()));
  store_->Cancel(store_->Read(log_, {.wait = 1h}, kPatience, read_cancelled));
  EXPECT_EQ(Await(read_cancelled).value().next, 1);

  store_->Take(queue_, 5, 1h, kPatience, served);
  store_->Read(log_, {.pattern = "b", .wait = 1h}, kPatience, read);
  Pass(30ms);
  ASSERT_THAT(Enqueue("job"), IsOk());
  ASSERT_THAT(Append("a", "other"), IsOk());
  ASSERT_THAT(Append("b", "wanted"), IsOk());
  EXPECT_THAT(Values(Await(served).value()), ElementsAre("job"));
  EXPECT_THAT(Values(Await(read).value().records), ElementsAre("wanted"));

  store_->Take(queue_, 5, Duration::max(), Duration::max(), orphaned);
  Pass(10ms);
  store_.reset();
  EXPECT_THAT(Await(orphaned), StatusIs(Code::kUnavailable, HasSubstr("destroyed")));
}

TEST_P(DurableStoreTest, RefusesWhatItCannotStoreAndSaysWhy) {
  const size_t largest = (1u << 20) - durable_limits::kRecordOverheadBytes;
  const std::string longest(255, '\xff');
  queue_ = {.name = longest, .type = longest, .jobs_max = 1};
  EXPECT_THAT(Enqueue(std::string(largest + 1, 'x')),
              StatusIs(Code::kInvalidArgument, HasSubstr("1044481 bytes")));
  EXPECT_THAT(Enqueue(std::string(largest, '\xff'), longest), IsOk());
  EXPECT_THAT(Enqueue("one too many", "id"), StatusIs(Code::kResourceExhausted));
  EXPECT_THAT(Settle(Take().at(0), {.kind = kDead, .reason = std::string(2000, 'x')}), IsOk());
  EXPECT_EQ(DeadLetters().at(0).record.bytes.size(), largest);
  EXPECT_FALSE(Enqueue("now it fits", "id").value().duplicate);
  EXPECT_THAT(Settle(Take().at(0), {.kind = kDead}), StatusIs(Code::kResourceExhausted));
  EXPECT_EQ(Depth().jobs, 1);

  queue_ = {.name = "jobs", .type = "shop.Order"};
  ASSERT_THAT(Enqueue("x"), IsOk());
  queue_.jobs_max = 7;
  EXPECT_THAT(Enqueue("the first limit stays"), IsOk());
  queue_.type = "shop.Refund";
  EXPECT_THAT(Enqueue("x"), StatusIs(Code::kInvalidArgument,
                                     AllOf(HasSubstr("shop.Order"), HasSubstr("shop.Refund"))));
  queue_ = {.name = longest + "x"};
  EXPECT_THAT(Enqueue("x"), StatusIs(Code::kInvalidArgument, HasSubstr("256 bytes")));
  queue_ = {.name = "v", .visibility = 0s};
  EXPECT_THAT(Enqueue("x"), StatusIs(Code::kInvalidArgument, HasSubstr("visibility")));
  queue_ = {.name = "v"};
  EXPECT_THAT(Settle({.record = {}, .lease = "made up"}), StatusIs(Code::kInvalidArgument));
  EXPECT_THAT(Append("a.*", "x"), StatusIs(Code::kInvalidArgument, HasSubstr("wildcard")));
  EXPECT_THAT(Read({.pattern = ">.a"}), StatusIs(Code::kInvalidArgument));
}

TEST_P(DurableStoreTest, NamesAreText) {
  const Strings names = {"a.b",
                         "a_b",
                         "a b",
                         "A.B",
                         "*",
                         ">",
                         "a\r\nb",
                         "%2e",
                         "../..",
                         "注文",
                         std::string("a\0b", 3)};
  for (const std::string& name : names) {
    queue_.name = name;
    ASSERT_THAT(Enqueue(name), IsOk());
    ASSERT_THAT(Append("room." + TopicLevel(name), name, name), IsOk());
    ASSERT_THAT(Call<Status>(&DurableStore::SavePosition, log_, name, name[0] + 1000, kPatience),
                IsOk());
  }

  for (const std::string& name : names) {
    queue_.name = name;
    EXPECT_THAT(Values(Take(10)), ElementsAre(name));
    const auto batch = Read({.pattern = "room." + TopicLevel(name), .wait = kPatience});
    EXPECT_THAT(Values(batch.value().records), ElementsAre(name));
    EXPECT_THAT(Call<StatusOr<uint64_t>>(&DurableStore::LoadPosition, log_, name, kPatience),
                IsOkAndHolds(name[0] + 1000));
  }
  std::string deep = "\xff";
  while (deep.size() < kTopicBytesMax) deep += ".\xff";
  ASSERT_THAT(Append(deep, "deep"), IsOk());
  EXPECT_THAT(ReadAll(deep), ElementsAre("deep"));
}

TEST_P(DurableStoreTest, ALogIsReplayedFromTheStartASequenceATimeOrAPosition) {
  EXPECT_EQ(Seek(WallTime::min()), 1);
  EXPECT_EQ(Seek(WallTime::max()), 1);
  for (const char* topic : {"eu.gold", "eu.oil", "us.gold", "eu", "eu.gold.bid"}) {
    ASSERT_THAT(Append(topic, topic, topic), IsOk());
    Pass(2ms);
  }
  EXPECT_TRUE(Append("eu", "again", "eu")->duplicate);

  EXPECT_THAT(ReadAll(">"), ElementsAre("eu.gold", "eu.oil", "us.gold", "eu", "eu.gold.bid"));
  EXPECT_THAT(ReadAll("*.gold"), ElementsAre("eu.gold", "us.gold"));
  EXPECT_THAT(ReadAll("eu.>", 2), ElementsAre("eu.oil", "eu.gold.bid"));
  const StoredRecord third = Read({.from = 3, .count = 1, .wait = kPatience})->records.at(0);
  EXPECT_EQ(third.record.topic, "us.gold");
  EXPECT_EQ(Seek(third.stored_at), 3);
  EXPECT_EQ(Seek(third.stored_at + 1ns), 4);
  EXPECT_EQ(Seek(third.stored_at - 1h), 1);
  EXPECT_EQ(Seek(third.stored_at + 1h), 6);
  EXPECT_EQ(Read({.from = 100})->next, 100);

  const auto load = [&] {
    return Call<StatusOr<uint64_t>>(&DurableStore::LoadPosition, log_, "audit", kPatience);
  };
  EXPECT_THAT(load(), IsOkAndHolds(0));
  for (const uint64_t next : {4, 2}) {
    EXPECT_THAT(Call<Status>(&DurableStore::SavePosition, log_, "audit", next, kPatience), IsOk());
    EXPECT_THAT(load(), IsOkAndHolds(next));
  }
}

TEST_P(DurableStoreTest, AReaderLearnsWhatTheLimitsOfALogHaveRemoved) {
  log_.records_max = 3;
  ASSERT_THAT(Append("t", "1"), IsOk());
  const LogBatch first = Read({.wait = kPatience}).value();
  EXPECT_EQ(first.expired, 0);
  for (const char* value : {"2", "3", "4", "5", "6"}) ASSERT_THAT(Append("t", value), IsOk());

  const LogBatch late = Read({.from = first.next, .wait = kPatience}).value();
  EXPECT_THAT(Values(late.records), ElementsAre("4", "5", "6"));
  EXPECT_EQ(late.expired, 2);
  EXPECT_EQ(Seek(WallTime::min()), 4);

  log_ = {.name = "brief", .retention = 100ms};
  ASSERT_THAT(Append("t", "old"), IsOk());
  while (Seek(WallTime::min()) == 1) Pass(50ms);
  const LogBatch none = Read({}).value();
  EXPECT_THAT(none.records, IsEmpty());
  EXPECT_EQ(none.expired, 1);
  EXPECT_EQ(none.next, 2);
}

TEST_P(DurableStoreTest, ARecordExpiresOnlyWhenEachNameHasReadIt) {
  const auto save = [&](uint64_t next) {
    const LogPosition position{"audit", next, "t"};
    ASSERT_THAT(Call<Status>(&DurableStore::SaveSubscriber, log_, position, kPatience), IsOk());
  };
  log_ = {.name = "brief", .retention = 100ms};
  save(1);
  for (const char* topic : {"other", "t", "other"}) ASSERT_THAT(Append(topic, topic), IsOk());

  for (int i = 0; i < 6 || Seek(WallTime::min()) == 1; ++i) Pass(50ms);
  EXPECT_THAT(ReadAll("t"), ElementsAre("t"));

  save(3);
  while (Seek(WallTime::min()) < 4) Pass(50ms);
}

TEST_P(DurableStoreTest, NoNumberOfWritersPushesAnUnreadRecordOfANameOutOfALog) {
  const auto save = [&](uint64_t next) {
    const LogPosition position{"audit", next, "t"};
    ASSERT_THAT(Call<Status>(&DurableStore::SaveSubscriber, log_, position, kPatience), IsOk());
  };
  // The log is created by a writer that protects no name, as that of an earlier version is.
  log_ = {.name = "short", .records_max = 8, .protect_names_for = 0s};
  for (const char* topic : {"other", "other", "t"}) ASSERT_THAT(Append(topic, "early"), IsOk());
  log_.protect_names_for = 5min;
  save(1);

  std::vector<Later<StatusOr<DurableWrite>>> writes(50);
  for (const auto& write : writes) store_->Append(log_, {"T", "late", "", "t"}, kPatience, write);
  int stored = 0;
  for (const auto& write : writes) {
    const Status status = Await(write).status();
    stored += status.ok() ? 1 : 0;
    EXPECT_THAT(status, ::testing::AnyOf(IsOk(), StatusIs(Code::kResourceExhausted,
                                                          HasSubstr(R"(subscription "audit")"))));
  }

  EXPECT_EQ(stored, 7);
  EXPECT_EQ(Seek(WallTime::min()), 3);
  EXPECT_THAT(Append("t", "next", "id"), StatusIs(Code::kResourceExhausted));
  save(4);
  EXPECT_EQ(Append("t", "next", "id").value().sequence, 11);
  EXPECT_EQ(Seek(WallTime::min()), 4);
}

TEST_P(DurableStoreTest, AListingHasThePositionsAndTheirFirstUnreadRecords) {
  const auto list = [&] {
    return Call<StatusOr<StoreListing>>(&DurableStore::List, ListQuery{log_}, kPatience).value();
  };
  const auto save = [&](const LogPosition& position) {
    ASSERT_THAT(Call<Status>(&DurableStore::SaveSubscriber, log_, position, kPatience), IsOk());
  };
  log_.records_max = 4;
  EXPECT_THAT(list().positions, IsEmpty());
  log_.records_max = 1000;  // the log keeps its limit
  for (const char* topic : {"eu.oil", "us", "us", "eu.gold", "us"})
    ASSERT_THAT(Append(topic, "x"), IsOk());
  save({"é 100%.", 1, "eu.*"});
  save({"plain", 2});
  for (int i = 0; i < 40; ++i) save({std::to_string(i), 1, "asia.>"});

  const StoreListing listing = list();

  EXPECT_THAT((std::vector{listing.first, listing.end, listing.records_max}), ElementsAre(2, 6, 4));
  Strings lines;
  for (const LogPosition& one : listing.positions) {
    lines.push_back(one.subscriber + "|" + one.pattern + "|" + std::to_string(one.unread));
    EXPECT_LT(store_->clock().WallNow() - one.saved_at, 10min);
  }
  EXPECT_EQ(lines.size(), 42);
  EXPECT_THAT(lines, ::testing::IsSupersetOf({"é 100%.|eu.*|4", "plain||2", "39|asia.>|6"}));
}

}  // namespace
}  // namespace quern::durable
