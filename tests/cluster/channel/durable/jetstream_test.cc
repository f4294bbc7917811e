// JetStreamStore while its server is away, and the bytes that it stores.

#include <sys/wait.h>

#include <filesystem>
#include <fstream>
#include <set>

#include <absl/strings/match.h>

#include "../../../runtime/thread_limit.h"
#include "jetstream_congestion.h"
#include "jetstream_format.h"
#include "jetstream_limits.h"
#include "quern/channel/hub.h"
#include "quern/channel/topics.h"
#include "quern/runtime/random.h"
#include "store_world.h"

namespace quern::durable {
namespace {

using namespace std::chrono_literals;
using namespace std::string_literals;

class JetStreamStoreTest : public ::testing::Test, public StoreWorld {
 protected:
  ~JetStreamStoreTest() override { store_.reset(); }

  // Kills the server, which returns without its streams, or with those in the folder `older`.
  static void LoseData(cluster::NatsTestServer& server, const std::string& older = {}) {
    Freeze(server);
    std::filesystem::remove_all(server.folder() + "/jetstream");
    if (!older.empty()) std::filesystem::rename(older, server.folder() + "/jetstream");
    server.KillAndAwaitRestart();
  }

  static void Freeze(cluster::NatsTestServer& server) {
    const int pid = server.server().pid();
    kill(pid, SIGSTOP);
    siginfo_t stopped{};
    waitid(P_PID, pid, &stopped, WSTOPPED | WNOWAIT);
  }

  // Uses a server with these settings of JetStream.
  void UseLimitedServer(const std::string& settings) {
    const std::string program = folder_.path() + "/limited-server";
    std::ofstream(program + ".conf") << "jetstream { " << settings << " }\n";
    std::ofstream(program) << "#!/bin/sh\nexec '" << cluster::NatsServer::Program().value()
                           << R"(' "$@" -c "$0.conf")" << "\n";
    std::filesystem::permissions(program, std::filesystem::perms::owner_all);
    limited_ =
        cluster::NatsServer::Start(
            {.data_folder = folder_.path() + "/data", .program = program, .sync_always = false})
            .value();
    UseJetStream(limited_->url());
  }

  const TempFolder folder_;
  std::unique_ptr<cluster::NatsServer> limited_;
};

TEST_F(JetStreamStoreTest, RefusesBadOptionsWithoutShowingCredentials) {
  EXPECT_THAT(JetStreamStore({.url = ""}), StatusIs(Code::kInvalidArgument));
  EXPECT_THAT(JetStreamStore({.url = "nats://me:secret@127.0.0.1:port"}),
              StatusIs(Code::kInvalidArgument, ::testing::Not(HasSubstr("secret"))));
  cluster::NatsTestServer server;
  EXPECT_THAT(JetStreamStore({.url = server.url(), .replicas = -1}),
              StatusIs(Code::kInvalidArgument, HasSubstr("replicas")));
  EXPECT_THAT(
      JetStreamStore({.url = server.url(), .security = {.ca_file = server.folder() + "/no"}}),
      StatusIs(Code::kInvalidArgument, HasSubstr("ca_file")));
  store_ = JetStreamStore({.url = server.url(), .replicas = 3}).value();
  EXPECT_THAT(Enqueue("x"), StatusIs(Code::kInvalidArgument, HasSubstr("replicas")));
  store_.reset();
}

TEST_F(JetStreamStoreTest, AReaderThatKeepsUpLosesNothingWhenOtherTopicsFillTheLog) {
  cluster::NatsTestServer server;
  UseJetStream(server.url());
  log_.records_max = 3;
  LogBatch batch{.records = {}, .next = 1};

  for (int i = 0; i < 8; ++i) {
    ASSERT_THAT(Append(i == 7 ? "rare" : "busy", "x"), IsOk());
    batch = Read({.pattern = "rare", .from = batch.next, .wait = i == 7 ? kPatience : 0s}).value();
    EXPECT_EQ(batch.expired, 0);
  }

  EXPECT_EQ(batch.records.size(), 1);
  store_.reset();
}

TEST(CongestionTest, ALongRoundTripAloneIsNoCongestion) {
  jetstream::Congestion congestion;
  const Time began{};
  const Time now = began + 320ms;
  congestion.OnRecord(1 << 20, now);

  congestion.OnTurn(began, now, 300ms);
  EXPECT_FALSE(congestion.LastsAt(now));

  congestion.OnTurn(began, now, 1ms);
  EXPECT_TRUE(congestion.LastsAt(now));
}

TEST(CongestionTest, PullsTakeTurnsOnlyAfterADelayBehindManyBytes) {
  jetstream::Congestion congestion;
  const Time now{};
  congestion.OnRecord(100, now);
  congestion.OnDelay(now);
  EXPECT_FALSE(congestion.LastsAt(now));

  congestion.OnRecord(1 << 20, now);
  EXPECT_FALSE(congestion.LastsAt(now));
  congestion.OnDelay(now);

  EXPECT_TRUE(congestion.LastsAt(now));
  EXPECT_EQ(congestion.RecordsPerTurn(), 1);
  EXPECT_FALSE(congestion.LastsAt(now + jetstream::kCongestionTime));
}

// Writes one job, and repeats that until it succeeds or fails for lack of a thread.
Status WriteOrLackThread(const std::string& url) {
  const auto store = JetStreamStore({.url = url, .logger = &NullLogger()});
  if (!store.ok()) return store.status();
  while (true) {
    const StoreWorld::Later<StatusOr<DurableWrite>> later;
    (*store)->Enqueue({.name = "jobs", .type = "text"}, {.type = "text"}, 500ms, later);
    const Status written = later.promise->get_future().get().status();
    if (absl::StrContains(written.message(), "ulimit -u")) {
      return absl::ResourceExhaustedError(written.message());
    }
    if (!absl::IsUnavailable(written) && !absl::IsDeadlineExceeded(written)) return written;
  }
}

void WriteUnderThreadLimits() {
  const TempFolder folder;
  const auto server = cluster::NatsServer::Start({.data_folder = folder.path()}).value();
  ExpectThreadLimitIsNamed([&] { return WriteOrLackThread(server->url()); });
}

// It runs in a new process, in which no other test has used NATS.
TEST(JetStreamProcessTest, ALimitOnThreadsIsNamed) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_EXIT((WriteUnderThreadLimits(), _exit(HasFailure())), ::testing::ExitedWithCode(0), "");
}

TEST_F(JetStreamStoreTest, APausedServerGivesAnUnknownOutcomeAndADeadOneACertainFailure) {
  cluster::NatsTestServer server(/*restarts_max=*/0);
  UseJetStream(server.url());
  ASSERT_THAT(Enqueue("before"), IsOk());
  const int pid = server.server().pid();

  kill(pid, SIGSTOP);
  siginfo_t stopped{};
  waitid(P_PID, pid, &stopped, WSTOPPED | WNOWAIT);
  EXPECT_THAT(Enqueue("paused", "id", 100ms),
              StatusIs(Code::kDeadlineExceeded, HasSubstr("the outcome is unknown")));
  kill(pid, SIGCONT);
  EXPECT_THAT(Enqueue("paused", "id"), IsOk());
  EXPECT_EQ(Depth().jobs, 2);

  kill(pid, SIGKILL);
  Status failure;
  while (!absl::IsUnavailable(failure)) failure = Enqueue("dead", {}, 100ms).status();
  const Time start = SystemClock().Now();
  failure = Enqueue("dead", {}, 100ms).status();
  EXPECT_THAT(failure, StatusIs(Code::kUnavailable,
                                HasSubstr("durable queue \"jobs\": cannot reach 127.0.0.1:")));
  EXPECT_EQ(ReasonOf(failure), Reason::kStorageUnavailable);
  EXPECT_LT(SystemClock().Now() - start, 5s);
  store_.reset();
}

TEST_F(JetStreamStoreTest, KillsOfTheServerLoseNothingThatWasAccepted) {
  constexpr int kRounds = 3;
  constexpr int kEach = 200;
  cluster::NatsTestServer server;
  UseJetStream(server.url());
  queue_.visibility = 300ms;
  queue_.tries_max = 1000;
  std::set<std::string> done;
  Strings logged;
  uint64_t next = 1;
  const auto work = [&] {
    for (const StoredRecord& job : Take(50, 100ms)) {
      done.insert(job.record.bytes);
      store_->Settle(queue_, job, {}, kPatience, [](const Status&) {});
    }
    const LogBatch batch = Read({.from = next, .count = 50}).value();
    for (const std::string& value : Values(batch.records)) logged.push_back(value);
    next = batch.next;
  };

  for (int round = 0; round < kRounds; ++round) {
    std::vector<Later<StatusOr<DurableWrite>>> writes;
    for (int i = 0; i < kEach; ++i) {
      const DurableRecord record{.bytes = std::to_string(round * kEach + i), .topic = "t"};
      store_->Enqueue(queue_, record, kPatience, writes.emplace_back());
      store_->Append(log_, record, kPatience, writes.emplace_back());
      if (i == kEach / 2) work();
    }
    server.KillAndAwaitRestart();
    for (const auto& write : writes) ASSERT_THAT(Await(write), IsOk());
  }
  const Time end = SystemClock().Now() + kPatience;
  while ((Depth().jobs > 0 || next < Seek(WallTime::max())) && SystemClock().Now() < end) work();

  EXPECT_EQ(done.size(), kRounds * kEach);
  EXPECT_EQ(Depth().jobs, 0);
  EXPECT_EQ(logged.size(), kRounds * kEach);
  EXPECT_EQ(std::set(logged.begin(), logged.end()).size(), kRounds * kEach);
  store_.reset();
}

TEST_F(JetStreamStoreTest, AJobThatTheServerHasStrandedInAKillIsQueuedAgain) {
  cluster::NatsTestServer server;
  UseJetStream(server.url());
  for (const char* job : {"a", "b", "c", "d"}) ASSERT_THAT(Enqueue(job), IsOk());
  for (int i = 0; i < 3; ++i) ASSERT_THAT(Settle(Take().at(0)), IsOk());
  Pass(300ms);  // in which nats-server 2.9 writes the consumer, and not the stream's index

  server.KillAndAwaitRestart();

  Strings done;
  const Time end = SystemClock().Now() + kPatience;
  while (Depth().jobs > 0 && SystemClock().Now() < end) {
    for (const StoredRecord& job : Take(1, 100ms)) {
      done.push_back(job.record.bytes);
      ASSERT_THAT(Settle(job), IsOk());
    }
  }
  EXPECT_THAT(done, ::testing::Contains("d"));
  EXPECT_EQ(Depth().jobs, 0);
  RecordProperty("done", ::testing::PrintToString(done));
  store_.reset();
}

TEST_F(JetStreamStoreTest, ChannelsAndTopicsSurviveARestartAndSayWhenTheServerIsGone) {
  cluster::NatsTestServer server;
  UseJetStream(server.url());
  Channels channels;
  Topics topics;
  channels.SetDurableStore(store_);
  ASSERT_THAT(topics.SetDurableStore(store_), IsOk());
  const auto jobs = channels.Send<int>("jobs", {.delivery = DeliveryMode::kDurable}).value();
  ASSERT_TRUE(jobs.Send(1).accepted());
  const auto news = topics.Subscribe<int>("news.>", {.name = "reader"}).value();
  ASSERT_THAT(topics.Publish("news.a", 1, {.durable = true}), IsOk());
  EXPECT_EQ(news.Receive(kPatience)->value, 1);

  server.KillAndAwaitRestart();
  ASSERT_TRUE(jobs.Send(2).accepted());
  ASSERT_THAT(topics.Publish("news.b", 2, {.timeout = kPatience, .durable = true}), IsOk());
  const auto worker = channels.Receive<int>("jobs", {.delivery = DeliveryMode::kDurable}).value();
  EXPECT_THAT(worker.Receive(kPatience), IsOkAndHolds(1));
  EXPECT_THAT(worker.Receive(kPatience), IsOkAndHolds(2));
  EXPECT_EQ(news.Receive(kPatience)->value, 2);
  worker.Close();

  server.server().Stop();
  while (jobs.Send(3, 100ms).outcome() == SendOutcome::kUnknown) continue;
  const Receipt receipt = jobs.Send(3, 100ms);
  EXPECT_EQ(receipt.outcome(), SendOutcome::kExpired);
  EXPECT_THAT(receipt.status(), StatusIs(Code::kUnavailable, HasSubstr("cannot reach")));
  EXPECT_THAT(topics.Publish("news.c", 3, {.timeout = 100ms, .durable = true}),
              StatusIs(Code::kUnavailable, HasSubstr("cannot reach")));
}

TEST_F(JetStreamStoreTest, AnOpenChannelRecoversAfterItsStoreHasLostWrites) {
  cluster::NatsTestServer server;
  AcceptLossesOf(server.url());
  Channels channels;
  channels.SetDurableStore(store_);
  const auto jobs = channels.Send<int>("jobs", {.delivery = DeliveryMode::kDurable}).value();
  const auto worker = channels.Receive<int>("jobs", {.delivery = DeliveryMode::kDurable}).value();
  int last = 0;
  const auto run_new_jobs = [&] {
    std::set<int> open;
    while (open.size() < 20) {
      ASSERT_TRUE(jobs.Send(++last).accepted());
      open.insert(last);
    }
    while (!open.empty()) open.erase(worker.Receive(2 * kPatience).value());  // old ones may return
    worker.Ack();
  };
  const std::string older = server.folder() + "/older";
  run_new_jobs();
  Freeze(server);
  std::filesystem::copy(server.folder() + "/jetstream", older,
                        std::filesystem::copy_options::recursive);
  kill(server.server().pid(), SIGCONT);
  run_new_jobs();

  LoseData(server, older);
  run_new_jobs();
  LoseData(server);
  run_new_jobs();
}

TEST_F(JetStreamStoreTest, AReaderGoesBackOnlyIfTheLogHasLostItsRecords) {
  cluster::NatsTestServer server;
  AcceptLossesOf(server.url());
  for (const char* value : {"a", "b", "c"}) ASSERT_THAT(Append("t", value), IsOk());
  ASSERT_THAT(ReadAll("t"), ElementsAre("a", "b", "c"));
  ASSERT_THAT(ReadAll("other"), IsEmpty());
  server.KillAndAwaitRestart();
  ASSERT_EQ(Read({.pattern = "t", .from = 4})->next, 4);

  LoseData(server);
  ASSERT_THAT(Append("t", "d"), IsOk());
  const LogBatch shorter = Read({.pattern = "t", .from = 4}).value();
  for (const char* value : {"e", "f", "g"}) ASSERT_THAT(Append("other", value), IsOk());
  const LogBatch longer = Read({.pattern = "other", .from = 4}).value();

  EXPECT_THAT(Values(Read({.pattern = "t", .from = shorter.next, .wait = kPatience})->records),
              ElementsAre("d"));
  EXPECT_THAT(longer.records, IsEmpty());
  EXPECT_THAT(ReadAll("other", longer.next), ElementsAre("e", "f", "g"));
  store_.reset();
}

TEST_F(JetStreamStoreTest, ASubscriberGetsTheMessagesOfALogThatBeganAgain) {
  cluster::NatsTestServer server;
  AcceptLossesOf(server.url());
  Topics topics;
  ASSERT_THAT(topics.SetDurableStore(store_, log_), IsOk());
  const auto publish = [&](int value) {
    ASSERT_THAT(topics.Publish("t", value, {.timeout = kPatience, .durable = true}), IsOk());
  };
  const auto news = topics.Subscribe<int>("t", {.name = "reader"}).value();
  for (const int value : {1, 2, 3}) {
    publish(value);
    ASSERT_EQ(news.Receive(kPatience).value().value, value);
  }

  LoseData(server);
  publish(4);

  const auto message = news.Receive(kPatience).value();
  EXPECT_EQ(message.value, 4);
  EXPECT_EQ(message.sequence, 1);
  EXPECT_EQ(message.interruptions, 1);
  news.Ack();
  const auto position = [&] {
    return Call<StatusOr<uint64_t>>(&DurableStore::LoadPosition, log_, "reader", kPatience).value();
  };
  const Time end = SystemClock().Now() + kPatience;
  while (position() != 2 && SystemClock().Now() < end) Pass(10ms);
  EXPECT_EQ(position(), 2);
}

TEST_F(JetStreamStoreTest, ANamedSubscriberWhosePositionIsBeyondTheLogBeginsAtItsStart) {
  cluster::NatsTestServer server;
  UseJetStream(server.url());
  Topics topics;
  ASSERT_THAT(topics.SetDurableStore(store_, log_), IsOk());
  ASSERT_THAT(Call<Status>(&DurableStore::SavePosition, log_, "reader", uint64_t{11}, kPatience),
              IsOk());
  ASSERT_THAT(topics.Publish("t", 7, {.timeout = kPatience, .durable = true}), IsOk());

  const auto news = topics.Subscribe<int>("t", {.name = "reader"}).value();

  EXPECT_EQ(news.Receive(kPatience).value().value, 7);
}

TEST_F(JetStreamStoreTest, AVerdictOnALostJobSparesTheJobThatHasItsSequenceNow) {
  cluster::NatsTestServer server;
  AcceptLossesOf(server.url());
  queue_.visibility = 1h;
  const auto take_two = [&] {
    EXPECT_THAT(Enqueue("small"), IsOk());
    EXPECT_THAT(Enqueue(std::string(100'000, 'x')), IsOk());
    return Records{Take().at(0), Take().at(0)};
  };
  const Records lost = take_two();
  LoseData(server);
  const Records present = take_two();

  for (const StoredRecord& job : lost) EXPECT_THAT(Settle(job), IsOk());

  EXPECT_EQ(Depth().jobs, 2);
  Pass(jetstream::kLeaseTrustTime);
  for (const StoredRecord& job : present) EXPECT_THAT(Settle(job), IsOk());
  const Time end = SystemClock().Now() + kPatience;
  while (Depth().jobs > 0 && SystemClock().Now() < end) Pass(10ms);
  EXPECT_EQ(Depth().jobs, 0);
  store_.reset();
}

TEST_F(JetStreamStoreTest, LargeRecordsComeInSmallBatches) {
  constexpr size_t kBytes = 600'000;
  cluster::NatsTestServer server;
  UseJetStream(server.url());
  queue_.visibility = 1h;
  for (int i = 0; i < 10; ++i) {
    ASSERT_THAT(Enqueue(std::string(kBytes, 'x')), IsOk());
    ASSERT_THAT(Append("t", std::string(kBytes, 'x')), IsOk());
  }

  for (uint64_t next = 1; next <= 10;) {
    const Records jobs = Take(256);
    ASSERT_FALSE(jobs.empty());
    EXPECT_LE(jobs.size() * kBytes, jetstream::kPullBytesMax);
    for (const StoredRecord& job : jobs) {
      EXPECT_EQ(job.sequence, next++);
      EXPECT_EQ(job.tries, 1);
    }
  }
  const LogBatch batch = Read({.wait = kPatience}).value();
  EXPECT_LE(batch.records.size() * kBytes, jetstream::kPullBytesMax);
  EXPECT_EQ(batch.records.size() + ReadAll(">", batch.next).size(), 10);
  store_.reset();
}

TEST_F(JetStreamStoreTest, AFullServerRefusesAJobForCertain) {
  UseLimitedServer("max_file_store: 2MB");

  Status stored;
  uint64_t accepted = 0;
  while (accepted < 20 && (stored = Enqueue(std::string(500'000, 'x')).status()).ok()) ++accepted;

  EXPECT_THAT(stored, StatusIs(Code::kResourceExhausted, HasSubstr("max_file_store")));
  store_.reset();
}

TEST_F(JetStreamStoreTest, PullsKeepToTheBatchLimitOfTheServer) {
  UseLimitedServer("limits { max_request_batch: 2 }");
  for (const char* value : {"a", "b", "c"}) {
    ASSERT_THAT(Enqueue(value), IsOk());
    ASSERT_THAT(Append("t", value), IsOk());
  }

  EXPECT_THAT(Values(Read({.wait = kPatience}).value().records), ElementsAre("a", "b"));
  EXPECT_THAT(Values(Take(256)), ElementsAre("a", "b"));
  store_.reset();
}

TEST(JetStreamFormatTest, StoredBytesAndNamesNeverChange) {
  const std::string bytes = "\x01\x0a\x01T\x12\x02\xff\x00\x1a\x01i\x22\x01t\x28\x03\x32\x01r"s;
  EXPECT_EQ(jetstream::EncodeRecord({"T", "\xff\x00"s, "i", "t"}, 3, "r"), bytes);
  const StoredRecord read = jetstream::DecodeRecord(bytes + "\x38\x01");  // a later field
  EXPECT_EQ(read.record.type + read.record.id + read.record.topic + read.reason, "Titr");
  EXPECT_EQ(jetstream::DecodeRecord("\x02new").record.type, jetstream::kUnknownFormat);

  const jetstream::Resource jobs =
      jetstream::Layout("shop", 1).Jobs({.name = "new orders", .type = "shop.Order"});
  EXPECT_EQ(jobs.name, "shop-jobs-new_orders-0e0c29b330544767739463bddae87c79");
  EXPECT_THAT(jobs.request, HasSubstr(R"("description":"quern queue 1 c2hvcC5PcmRlcg==")"));
  EXPECT_EQ(jetstream::Tokens("a b.*.é.>", true), "a%20b.*.%c3%a9.>");
}

TEST(JetStreamFormatTest, ADuplicateWithoutASequenceIsNotStored) {
  EXPECT_THAT(jetstream::ParseAnswer(R"({"seq":0,"duplicate":true})").error,
              StatusIs(Code::kDeadlineExceeded));
  EXPECT_THAT(jetstream::ParseAnswer(R"({"seq":7,"duplicate":true})").error, StatusIs(Code::kOk));
}

TEST(JetStreamFormatTest, DamagedInputIsReadWithoutACrash) {
  const Strings samples = {
      jetstream::EncodeRecord({"T", "value", "i", "t"}, 3, "r"),
      "$JS.ACK.domain.account.stream.workers.2.17.30.1700000000000000000.5.x",
      R"({"message":{"seq":1,"data":"AQ==","time":"2026-01-01T00:00:00Z"},"state":{"messages":2}})",
      R"({"error":{"err_code":10077,"description":"full"}})"};
  EXPECT_EQ(jetstream::ParseAckSubject(samples[1]).value().sequence, 17);
  EXPECT_THAT(jetstream::ParseAnswer(samples[3]).error, StatusIs(Code::kResourceExhausted));
  EXPECT_THAT(jetstream::ParseAnswer(R"({"error":{"err_code":10104,"description":"store"}})").error,
              StatusIs(Code::kFailedPrecondition));
  const auto leaderless =
      jetstream::ParseAnswer(R"({"config":{"num_replicas":3},"state":{},"cluster":{}})");
  EXPECT_THAT(leaderless.error, StatusIs(Code::kUnavailable));
  EXPECT_THAT(jetstream::ParseAnswer("[]").error, StatusIs(Code::kDeadlineExceeded));
  const auto random = SeededRandom(1);
  for (int i = 0; i < 20'000; ++i) {
    std::string text = samples[i % samples.size()];
    text[random->Below(text.size())] = static_cast<char>(random->Next());
    if (i % 3 == 0) text.erase(random->Below(text.size()), random->Below(8));
    jetstream::DecodeRecord(text);
    jetstream::ParseAckSubject(text);
    jetstream::ParseLease(text);
    jetstream::ParseAnswer(text);
  }
}

}  // namespace
}  // namespace quern::durable
