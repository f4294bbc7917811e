// Atomic batches on a single server that reaches a limit.

#include <future>
#include <map>
#include <random>
#include <string>
#include <vector>

#include <absl/strings/str_cat.h>
#include <gmock/gmock.h>

#include "../current_nats_server.h"
#include "../plane_calls.h"
#include "../thread_executor.h"
#include "configured_nats_server.h"
#include "nats_batch_format.h"
#include "nats_writer.h"
#include "quern/cluster/control_plane_state_store.h"
#include "stream_operator.h"

namespace quern::cluster::batches {

using namespace std::chrono_literals;
using ::testing::AnyOf, ::testing::HasSubstr;

constexpr char kStream[] = "KV_c-state";
constexpr char kKeys[][4] = {"c.a", "c.b", "c.c"};

std::string AccountOf(const std::string& max_file) {
  return "accounts { A { jetstream { max_file: " + max_file +
         " }, users = [{user: u, password: p}] } }\n";
}

// Its three records begin with the sizes 1, 2 and 3.
class NatsBatchTest : public ::testing::Test {
 protected:
  // Returns false if the server has no atomic batches.
  bool Start(const std::string& configuration) {
    server_.emplace(configuration, CurrentNatsServer());
    if (!StreamOperator(url()).HasNewSettings()) return false;
    Connect();
    for (size_t i = 0; i < 3; ++i) {
      AwaitResult<CasResult>([&](auto done) {
        plane_->Create(Table::kState, kKeys[i], std::string(i + 1, 'x'), 60s, done);
      });
    }
    EXPECT_EQ(Update({1, 2, 3}).outcome, CasOutcome::kApplied);
    return true;
  }

  std::string url() const { return "nats://u:p@127.0.0.1:" + std::to_string(server_->port()); }

  void Connect() {
    plane_ = NatsControlPlane::Connect(
                 {.url = url(), .cluster = "c", .connect_timeout = 60s, .logger = &NullLogger()})
                 .value();
  }

  void RestartServer() {
    plane_.reset();
    kill(server_->server().pid(), SIGKILL);
    Connect();
  }

  StatusOr<Record> Get(const std::string& key) {
    return Calls(*plane_, 60s).Get(key, Table::kState);
  }

  // Gives the first records these sizes.
  CasResult Update(const std::vector<size_t>& sizes) {
    std::vector<Record> records;
    for (const size_t size : sizes) {
      records.push_back(Get(kKeys[records.size()]).value());
      records.back().value.assign(size, 'x');
    }
    return AwaitResult<CasResult>([&](auto done) {
      plane_->UpdateAll(records, 60s, [done](CasResult result, auto) { done(std::move(result)); });
    });
  }

  std::string Sizes() {
    std::string text;
    for (const char* key : kKeys) absl::StrAppend(&text, Get(key).value().value.size(), " ");
    return text;
  }

  static std::string SizesOf(const std::vector<Record>& records) {
    std::map<std::string, size_t> sizes;
    for (const Record& record : records) sizes[record.key] = record.value.size();
    std::string text;
    for (const auto& [key, size] : sizes) absl::StrAppend(&text, size, " ");
    return text;
  }

  // Sends a batch as a process that crashes right after it. The account has no space for its last record.
  void LeaveUnfinishedBatch() {
    const NatsBucket bucket("c-state", {});
    std::vector<NatsRequest> messages;
    std::vector<std::string> former;
    for (const size_t size : {100'000, 200'000, 800'000}) {
      const Record record = Get(kKeys[former.size()]).value();
      former.push_back(record.value);
      messages.push_back(PublishRequest(bucket, record.key, record.revision));
      messages.back().payload.assign(size, 'y');
    }
    JournalHead head{.slot = "crashed", .batch = absl::StrCat(++batches_)};
    head.undone = batches_ - 1;
    AddJournal(bucket, former, /*part_bytes_max=*/3, head, messages);
    messages.back().headers.emplace_back("Nats-Batch-Commit", "1");
    for (size_t i = 0; i < messages.size(); ++i) {
      messages[i].headers.emplace_back(kBatchIdHeader, head.batch);
      messages[i].headers.emplace_back(kBatchSequenceHeader, absl::StrCat(i + 1));
    }
    messages.push_back(PublishRequest(bucket, "c.a", kNeverReached));  // its answer comes last
    StreamOperator admin(url());
    admin.Publish(messages);
    ASSERT_GT(StoredBytes(), 300'000);
  }

  int64_t StoredBytes() {
    return StreamOperator(url())
        .Ask(absl::StrCat("STREAM.INFO.", kStream))
        .at("state")
        .at("bytes")
        .as_int64();
  }

  std::optional<ConfiguredNatsServer> server_;
  std::unique_ptr<NatsControlPlane> plane_;
  uint64_t batches_ = 0;
};

TEST_F(NatsBatchTest, ABatchBeyondTheAccountsLimitIsRefusedWholeAndLaterOnesWork) {
  if (!Start(AccountOf("1MB"))) GTEST_SKIP();

  // The server allows 50 open batches.
  for (int i = 0; i < 55; ++i) {
    const CasResult result = Update({300'000, 800'000});
    ASSERT_EQ(result.outcome, CasOutcome::kUnsent) << result.detail;
    ASSERT_THAT(result.detail, HasSubstr("raise the limits of JetStream and the account"));
  }

  EXPECT_LT(StoredBytes(), 2000);
  RestartServer();
  EXPECT_EQ(Sizes(), "1 2 3 ");
  EXPECT_EQ(Update({300'000, 5}).outcome, CasOutcome::kApplied);
  EXPECT_EQ(Sizes(), "300000 5 3 ");
}

TEST_F(NatsBatchTest, ATransactionThatAFullStoreRefusesFailsAtOnceAndNamesTheLimit) {
  if (!Start(AccountOf("512KB"))) GTEST_SKIP();
  testing::ThreadExecutor executor;
  ControlPlaneStateStore store(*plane_, executor, {.cluster = "c"});
  const auto write = [&](const char* key, size_t size) {
    const auto claimed = AwaitResult<StatusOr<ClaimedState>>(
        [&](auto done) { store.Claim(GrainId("k", key), Epoch{0, 1, 1, 1}, 1h, done); });
    EXPECT_FALSE(claimed.value().exists);
    return StateWrite{claimed->claim, {.data = std::string(size, 'x'), .marks = {}}};
  };

  for (const size_t first : {800'000, 300'000, 0}) {
    const std::vector<StateWrite> writes = {write("a", first), write("b", 800'000 - first)};
    const auto saved = AwaitResult<StatusOr<std::vector<StateClaim>>>(
        [&](auto done) { store.SaveAll(writes, 1h, done); });

    EXPECT_EQ(ReasonOf(saved.status()), Reason::kStorageUnavailable) << saved.status();
    EXPECT_THAT(saved.status().ToString(), HasSubstr("raise the limits"));
  }
}

TEST_F(NatsBatchTest, ABatchBeyondTheStreamsLimitIsRefusedWhole) {
  if (!Start(AccountOf("10MB"))) GTEST_SKIP();
  StreamOperator(url()).Edit(kStream, R"("max_bytes":1000000)");

  const CasResult result = Update({300'000, 800'000});

  EXPECT_EQ(result.outcome, CasOutcome::kUnsent);
  EXPECT_THAT(result.detail, HasSubstr("raise its max_bytes"));
  EXPECT_EQ(Sizes(), "1 2 3 ");
}

TEST_F(NatsBatchTest, AServerThatIsTooFullForTheRollbackShowsNoPartOfTheBatch) {
  const TempFolder folder;
  const auto limited = [&](const char* limit) {
    return absl::StrCat("jetstream { store_dir: \"", folder.path(), "\", max_file_store: ", limit,
                        " }\n", AccountOf("-1"));
  };
  if (!Start(limited("1MB"))) GTEST_SKIP();

  const CasResult result = Update({600'000, 600'000, 600'000});

  EXPECT_EQ(result.outcome, CasOutcome::kUnknown);
  EXPECT_THAT(Get("c.a").status().ToString(), HasSubstr("raise the limits"));
  server_->Reconfigure(limited("10MB"));
  RestartServer();
  EXPECT_THAT(Sizes(), AnyOf("1 2 3 ", "600000 600000 600000 "));
}

TEST_F(NatsBatchTest, EachKindOfReadRollsBackTheBatchOfACrashedProcess) {
  if (!Start(AccountOf("1MB"))) GTEST_SKIP();

  LeaveUnfinishedBatch();
  EXPECT_EQ(Sizes(), "1 2 3 ");

  LeaveUnfinishedBatch();
  EXPECT_EQ(SizesOf(AwaitResult<StatusOr<std::vector<Record>>>([&](auto done) {
                      plane_->List(Table::kState, "", 60s, done);
                    }).value()),
            "1 2 3 ");

  LeaveUnfinishedBatch();
  const auto page = AwaitResult<StatusOr<RecordPage>>(
      [&](auto done) { plane_->Scan(Table::kState, "", 60s, done); });
  EXPECT_EQ(SizesOf(page.value().records), "1 2 3 ");
  EXPECT_LT(StoredBytes(), 3000);
}

// At its start the server stores the rest of the batch, and skips each message that does not fit.
TEST_F(NatsBatchTest, ABatchWithAGapAfterARestartOfTheServerIsRolledBack) {
  if (!Start(AccountOf("1MB"))) GTEST_SKIP();
  LeaveUnfinishedBatch();

  RestartServer();

  EXPECT_THAT(Sizes(), AnyOf("1 2 3 ", "100000 200000 800000 "));
}

TEST_F(NatsBatchTest, ACommittedBatchLeavesNoFormerValue) {
  if (!Start(AccountOf("100MB"))) GTEST_SKIP();
  ASSERT_EQ(Update({700'000, 700'000, 700'000}).outcome, CasOutcome::kApplied);

  ASSERT_EQ(Update({4, 5, 6}).outcome, CasOutcome::kApplied);

  EXPECT_EQ(Sizes(), "4 5 6 ");
  EXPECT_LT(StoredBytes(), 3000);
}

TEST_F(NatsBatchTest, RandomBatchesNearTheLimitAreStoredAsTheirAnswersSay) {
  if (!Start(AccountOf("1MB"))) GTEST_SKIP();
  std::mt19937 random(1);  // NOLINT(cert-msc51-cpp): the cases must repeat
  std::map<CasOutcome, int> outcomes;

  for (std::string expected = Sizes(); outcomes[CasOutcome::kUnsent] < 30;) {
    const std::vector<size_t> sizes = {random() % 200'000, random() % 200'000, random() % 400'000};
    const CasResult result = Update(sizes);
    ++outcomes[result.outcome];
    if (result.outcome == CasOutcome::kApplied)
      expected = absl::StrCat(sizes[0], " ", sizes[1], " ", sizes[2], " ");
    ASSERT_EQ(Sizes(), expected) << result.detail;
  }

  EXPECT_GT(outcomes[CasOutcome::kApplied], 0);
}

}  // namespace quern::cluster::batches
