// Servers that lose acknowledged records, or have no space for new ones.

#include <atomic>
#include <filesystem>
#include <fstream>

#include "../nats_test_server.h"
#include "../plane_calls.h"
#include "../thread_executor.h"
#include "collected_log.h"
#include "configured_nats_server.h"
#include "quern/cluster/control_plane_limits.h"
#include "quern/cluster/control_plane_state_store.h"
#include "quern/cluster/nats_control_plane.h"
#include "stream_operator.h"

namespace quern::cluster {
namespace {

using namespace std::chrono_literals;

StatusOr<ClaimedState> Claim(StateStore& store, const GrainId& id, uint64_t counter) {
  return AwaitResult<StatusOr<ClaimedState>>(
      [&](auto done) { store.Claim(id, Epoch{0, 1, 1, counter}, 5s, done); });
}

StatusOr<StateClaim> Save(StateStore& store, const StateClaim& claim, std::string data) {
  StateSnapshot snapshot;
  snapshot.data = std::move(data);
  return AwaitResult<StatusOr<StateClaim>>(
      [&](auto done) { store.Save(claim, std::move(snapshot), 2s, done); });
}

constexpr char kSmallAccount[] =
    "accounts { A { jetstream { max_file: 500KB }, users: [{ user: a, password: b }] } }\n";

TEST(NatsLossTest, ASaveToAFullAccountIsNotReportedAsAConflict) {
  ConfiguredNatsServer server(kSmallAccount);
  CollectedLog log;
  const auto plane =
      NatsControlPlane::Connect({.url = "nats://a:b@127.0.0.1:" + std::to_string(server.port()),
                                 .cluster = "c",
                                 .logger = &log});
  ASSERT_TRUE(plane.ok()) << plane.status();
  testing::ThreadExecutor executor;
  ControlPlaneStateStore store(**plane, executor, {.cluster = "c"});
  const GrainId id("k", "x");
  const auto claimed = Claim(store, id, 1);
  ASSERT_TRUE(claimed.ok()) << claimed.status();
  const auto small = Save(store, claimed->claim, "small");
  ASSERT_TRUE(small.ok()) << small.status();

  const auto large = Save(store, *small, std::string(900'000, 'x'));

  // Older servers drop the small state before they refuse the large one, which must be reported.
  // Newer servers keep it.
  const auto found = Claim(store, id, 2);
  ASSERT_TRUE(found.ok()) << found.status();
  if (found->exists) {
    EXPECT_TRUE(absl::IsUnavailable(large.status())) << large.status();
    EXPECT_EQ(found->snapshot.data, "small");
  } else {
    EXPECT_TRUE(absl::IsDataLoss(large.status())) << large.status();
  }
  EXPECT_TRUE(log.Await("resource limits exceeded for account (10002): raise the limits"))
      << log.Text();
  EXPECT_EQ(store.refused_writes(), 0u);
}

// Servers before 2.15 report another time of creation after this sequence.
TEST(NatsLossTest, AnEditBetweenTwoRestartsIsNoLoss) {
  NatsTestServer server;
  Calls(*server.Connect({.url = {}, .bucket = "b"})).Create("c.a", "1", Table::kState);
  server.KillAndAwaitRestart();
  for (const char* stream : {"KV_b-state", "KV_b-lease"}) {
    StreamOperator(server.url()).Edit(stream, R"("max_msgs":100000)");
  }
  CollectedLog log;
  const auto plane = server.Connect({.url = {}, .bucket = "b", .logger = &log});

  server.KillAndAwaitRestart();

  ASSERT_TRUE(log.Await("reconnected"));
  const auto listed = AwaitResult<StatusOr<std::vector<Record>>>(
      [&](auto done) { plane->List(Table::kState, "c", 60s, done); });
  EXPECT_EQ(listed.value().size(), 1);
  EXPECT_FALSE(plane->store_recreated()) << log.Text();
}

// Servers before 2.11.2 acknowledge such a record, and cannot read it from their files.
TEST(NatsLossTest, AStateAbove32MiBIsRefusedWhateverTheMaxPayload) {
  ConfiguredNatsServer server("max_payload: 64MB\n");
  const auto plane = NatsControlPlane::Connect({.url = server.server().url(), .cluster = "c"});
  ASSERT_TRUE(plane.ok()) << plane.status();
  testing::ThreadExecutor executor;
  ControlPlaneStateStore store(**plane, executor, {.cluster = "c"});
  const auto claimed = Claim(store, GrainId("k", "x"), 1);
  ASSERT_TRUE(claimed.ok()) << claimed.status();

  const auto saved = Save(store, claimed->claim, std::string(32 << 20, 'x'));

  EXPECT_TRUE(absl::IsInvalidArgument(saved.status())) << saved.status();
  EXPECT_GT((*plane)->value_bytes_max(), size_t{31} << 20);
}

TEST(NatsLossTest, TheCountHasEachKeyOnceEvenAfterItsDeletion) {
  NatsTestServer server;
  const auto plane = server.Connect({.url = {}, .cluster = "c"});
  Calls calls(*plane);
  const auto count = [&] {
    return AwaitResult<StatusOr<RecordCount>>(
               [&](auto done) { plane->CountRecords(Table::kControl, 60s, done); })
        .value();
  };
  EXPECT_EQ(count().records, 0u);

  calls.Update("c.a", "2", calls.Create("c.a", "1").revision);
  const CasResult last = calls.Delete("c.b", calls.Create("c.b", "1").revision);

  EXPECT_EQ(count().records, 2u);
  EXPECT_EQ(count().revision, last.revision);
}

TEST(NatsLossTest, SeparateServersInOneUrlAreRefused) {
  const NatsTestServer first;
  const NatsTestServer second;
  const auto connect = [](const std::string& url) {
    return NatsControlPlane::Connect({.url = url, .cluster = "c"}).status();
  };

  const Status refused = connect(first.url() + "," + second.url());

  EXPECT_TRUE(absl::IsFailedPrecondition(refused)) << refused;
  EXPECT_NE(refused.message().find("not one NATS cluster"), std::string::npos) << refused;
  EXPECT_EQ(connect(first.url() + "," + first.url()), absl::OkStatus());
}

TEST(NatsLossTest, TheLargestStateIsSavedAndALargerOneIsRefused) {
  NatsTestServer server;
  const auto plane = server.Connect({.url = {}, .cluster = "c"});
  testing::ThreadExecutor executor;
  ControlPlaneStateStore store(*plane, executor, {.cluster = "c", .writer = "one"});
  const GrainId id("k", "x");
  const auto claimed = Claim(store, id, 1);
  ASSERT_TRUE(claimed.ok()) << claimed.status();
  const size_t largest = plane->value_bytes_max() - kStateClaimBytes;
  EXPECT_GT(largest, 1'000'000u);

  const auto refused = Save(store, claimed->claim, std::string(largest + 1, 'x'));
  const auto saved = Save(store, claimed->claim, std::string(largest, 'x'));

  EXPECT_TRUE(absl::IsInvalidArgument(refused.status())) << refused.status();
  ASSERT_TRUE(saved.ok()) << saved.status();
  for (uint64_t counter = 2; counter < 10; ++counter) {
    const auto next = Claim(store, id, counter);
    ASSERT_TRUE(next.ok()) << next.status();
    EXPECT_EQ(next->snapshot.data.size(), largest);
  }
}

TEST(NatsLossTest, TheErrorForATooLargeValueIsPermanent) {
  NatsTestServer server;
  const auto plane = server.Connect({.url = {}, .cluster = "c"});

  const CasResult result = Calls(*plane).Create("c.a", std::string(1'100'000, 'x'));

  EXPECT_STREQ(Name(result.outcome), "unsent") << result.detail;
  EXPECT_TRUE(result.permanent);
  EXPECT_NE(result.detail.find("1100000"), std::string::npos) << result.detail;
  EXPECT_NE(result.detail.find("1048576"), std::string::npos) << result.detail;
}

// A power cut has this effect if the newest records were acknowledged before they were on disk.
TEST(NatsLossTest, AStreamThatLostRecordsIsDetectedAndItsWatchesContinue) {
  const TempFolder folder;
  const std::string data = folder.path() + "/data";
  auto server = NatsServer::Start({.data_folder = data});
  ASSERT_TRUE(server.ok()) << server.status();
  const uint16_t port = (*server)->port();
  CollectedLog log;
  const auto plane =
      NatsControlPlane::Connect({.url = (*server)->url(), .cluster = "c", .logger = &log});
  ASSERT_TRUE(plane.ok()) << plane.status();
  Calls calls(**plane);
  const CasResult first = calls.Create("c.a", "old");
  (*server)->Stop();
  std::filesystem::copy(data, folder.path() + "/copy", std::filesystem::copy_options::recursive);
  server = NatsServer::Start({.data_folder = data, .port = port});
  ASSERT_TRUE(server.ok()) << server.status();
  WatchLog watched;
  const auto watch = (*plane)->Watch(Table::kControl, "c", watched.callback());
  ASSERT_TRUE(watched.Await("done"));
  EXPECT_STREQ(Name(calls.Update("c.a", "new", first.revision).outcome), "applied");
  ASSERT_TRUE(watched.Await("put c.a=new"));
  EXPECT_FALSE((*plane)->store_recreated()) << log.Text();

  (*server)->Stop();
  server = NatsServer::Start({.data_folder = folder.path() + "/copy", .port = port});
  ASSERT_TRUE(server.ok()) << server.status();

  EXPECT_TRUE(log.Await("went back")) << log.Text();
  EXPECT_TRUE((*plane)->store_recreated());
  EXPECT_TRUE(watched.Await("put c.a=old")) << watched.Text();
}

TEST(NatsLossTest, ARecordThatTheServerCannotReadIsNotTakenForAMissingOne) {
  const TempFolder folder;
  const auto start = [&] { return NatsServer::Start({.data_folder = folder.path()}).value(); };
  const auto connect = [](const NatsServer& server) {
    return NatsControlPlane::Connect({.url = server.url(), .cluster = "c", .bucket = "b"}).value();
  };
  testing::ThreadExecutor executor;
  auto server = start();
  {
    const auto plane = connect(*server);
    ControlPlaneStateStore store(*plane, executor, {.cluster = "c"});
    for (const std::string key : {"ann", "victim", "bob"})
      ASSERT_TRUE(Save(store, Claim(store, {"k", key}, 1).value().claim, key + " has 500").ok());
  }
  server.reset();
  std::fstream block(folder.path() + "/jetstream/$G/streams/KV_b-state/msgs/1.blk");
  std::string bytes;
  for (char byte = 0; block.get(byte);) bytes += byte;
  block.clear();
  ASSERT_TRUE(block.seekp(static_cast<std::streamoff>(bytes.rfind("victim has"))).put('w').flush());
  server = start();
  const auto plane = connect(*server);
  ControlPlaneStateStore store(*plane, executor, {.cluster = "c"});
  const auto scan = [&](const std::string& cursor) {
    return AwaitResult<StatusOr<RecordPage>>(
        [&](auto done) { plane->Scan(Table::kState, cursor, 60s, done); });
  };

  const Status claimed = Claim(store, {"k", "victim"}, 2).status();
  const auto listed = AwaitResult<StatusOr<std::vector<Record>>>(
      [&](auto done) { plane->List(Table::kState, "c", 60s, done); });
  const RecordPage readable = scan("").value();

  EXPECT_TRUE(absl::IsDataLoss(claimed)) << claimed;
  EXPECT_TRUE(absl::IsDataLoss(listed.status())) << listed.status();
  EXPECT_EQ(readable.records.size(), 2);
  EXPECT_TRUE(absl::IsDataLoss(scan(readable.cursor).status()));
  EXPECT_EQ(Claim(store, {"k", "bob"}, 2).value().snapshot.data, "bob has 500");
  // After so many new grains, the list of subjects is asked first.
  for (const char* key : {"n1", "n2", "n3", "n4"})
    EXPECT_FALSE(Claim(store, {"k", key}, 2).value().exists);
  EXPECT_TRUE(absl::IsDataLoss(Claim(store, {"k", "victim"}, 3).status()));
  EXPECT_EQ(Claim(store, {"k", "ann"}, 2).value().snapshot.data, "ann has 500");
}

TEST(NatsLossTest, InARunOfMissingOrOfStoredStatesEachReadTakesOneRequest) {
  constexpr int kReads = 100;
  NatsTestServer server;
  const auto plane = server.Connect({.url = {}, .cluster = "c"});
  Calls(*plane).Create("c.stored", "1", Table::kState);
  StreamOperator api(server.url());
  const auto requests = [&] { return api.Ask("INFO").at("api").at("total").as_int64(); };

  for (const std::string key : {"c.missing", "c.stored"}) {
    const int64_t before = requests();
    for (int i = 0; i < kReads; ++i) {
      const auto read = [&](auto done) { plane->Get(Table::kState, key, 60s, done); };
      EXPECT_EQ(AwaitResult<StatusOr<Record>>(read).ok(), key == "c.stored");
    }

    EXPECT_LT(requests() - before, kReads + kReads / 4) << key;
  }
}

TEST(NatsLossTest, ALostWriteShowsAlthoughOthersHavePassedItsSequence) {
  struct Counter final : internal::Interruptions::Observer {
    void OnInterruption() override { ++reports; }
    bool IsChecking() const override { return false; }
    std::atomic<int> reports = 0;
  };
  const TempFolder folder;
  const auto start = [&](const char* name, uint16_t port) {
    return NatsServer::Start({.data_folder = folder.path() + name, .port = port, .insecure = true})
        .value();
  };
  const auto connect = [](const NatsServer& server, Logger* log) {
    return NatsControlPlane::Connect({.url = server.url(), .cluster = "c", .logger = log}).value();
  };
  auto server = start("/data", 0);
  const uint16_t port = server->port();
  const CasResult first = Calls(*connect(*server, nullptr)).Create("c.a", "old", Table::kState);
  server.reset();
  std::filesystem::copy(folder.path() + "/data", folder.path() + "/copy",
                        std::filesystem::copy_options::recursive);
  server = start("/data", port);
  CollectedLog log;
  const auto plane = connect(*server, &log);
  const auto counter = std::make_shared<Counter>();
  internal::Interruptions::Of(*plane)->Observe(counter);
  const CasResult lost = AwaitResult<CasResult>(
      [&](auto done) { plane->Update(Table::kState, "c.a", "new", first.revision, 60s, done); });
  EXPECT_EQ(counter->reports, 0);

  auto copy = start("/copy", 0);
  ASSERT_EQ(Calls(*connect(*copy, nullptr)).Create("c.b", "", Table::kState).revision,
            lost.revision);
  copy.reset();
  server.reset();
  server = start("/copy", port);
  ASSERT_TRUE(log.Await("reconnected"));
  const auto count = [&](auto done) { plane->CountRecords(Table::kState, 60s, done); };

  EXPECT_TRUE(AwaitResult<StatusOr<RecordCount>>(count).ok());
  EXPECT_GT(counter->reports, 0);
  EXPECT_TRUE(plane->store_recreated()) << log.Text();
}

}  // namespace
}  // namespace quern::cluster
