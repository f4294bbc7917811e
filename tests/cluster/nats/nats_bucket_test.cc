// Buckets that an operator has created or edited.

#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>

#include "../nats_test_server.h"
#include "../plane_calls.h"
#include "../thread_executor.h"
#include "limited_account.h"
#include "quern/cluster/control_plane_state_store.h"
#include "quern/cluster/nats_control_plane.h"
#include "stream_operator.h"

namespace quern::cluster {
namespace {

using namespace std::chrono_literals;
using ::testing::AllOf, ::testing::HasSubstr;

class NatsBucketTest : public ::testing::Test {
 protected:
  // Begins a new cluster, whose bucket of `table` exists with these settings.
  void Add(const std::string& table, const std::string& settings) {
    cluster_ += 'c';
    const std::string bucket = cluster_ + "-" + table;
    stream_ = "KV_" + bucket;
    operator_.Add(R"({"name":")" + stream_ + R"(","subjects":["$KV.)" + bucket +
                      R"(.>"],"max_msgs_per_subject":1,"discard":"new","allow_direct":true,)"
                      R"("republish":{"src":">","dest":"kvev.>"}})",
                  settings);
  }

  StatusOr<std::unique_ptr<NatsControlPlane>> Connect() {
    return NatsControlPlane::Connect(
        {.url = server_.url(), .cluster = cluster_, .logger = &NullLogger()});
  }

  void ExpectRefused(const std::string& words) {
    const boost::json::object before = operator_.Config(stream_);
    const Status status = Connect().status();
    EXPECT_TRUE(absl::IsFailedPrecondition(status)) << words << ": " << status;
    EXPECT_THAT(std::string(status.message()),
                AllOf(HasSubstr(stream_), HasSubstr(words), HasSubstr("(nats stream ")));
    EXPECT_TRUE(operator_.Config(stream_) == before) << words;
  }

  NatsTestServer server_;
  StreamOperator operator_{server_.url()};
  std::string cluster_;
  std::string stream_;
};

TEST_F(NatsBucketTest, ABucketThatWouldLoseRecordsIsRefusedAndNotChanged) {
  std::vector<std::pair<std::string, std::string>> cases = {
      {R"("storage":"memory")", "memory"},
      {R"("retention":"interest")", "interest"},
      {R"("retention":"workqueue")", "workqueue"},
      {R"("no_ack":true)", "no_ack"},
      {R"("subjects":["other"])", "lacks the subject"},
      {R"("sources":[{"name":"other"}])", "sources"},
      {R"("subjects":null,"republish":null,"mirror":{"name":"other"})", "mirror"}};
  if (operator_.HasNewSettings()) {
    cases.emplace_back(R"("persist_mode":"async")", "async");
    cases.emplace_back(R"("subject_transform":{"src":">","dest":"x.>"})", "transform");
    cases.emplace_back(R"("discard":"old","allow_msg_counter":true)", "counters");
  } else if (!operator_.KeepsRecordsAtMaxBytes()) {
    cases.emplace_back(R"("max_bytes":5000)", "upgrade the server");
  }
  for (const auto& [settings, words] : cases) {
    Add("state", settings);
    ExpectRefused(words);
  }
  Add("control", "");
  operator_.Edit(stream_, R"("sealed":true)");
  ExpectRefused("sealed");
}

TEST_F(NatsBucketTest, AFullBucketRefusesNewRecordsInsteadOfDroppingOldOnes) {
  for (const std::string limit : {R"("max_msgs":1)", R"("max_bytes":1000)"}) {
    if (limit.find("bytes") != std::string::npos && !operator_.KeepsRecordsAtMaxBytes()) continue;
    Add("control", R"("discard":"old",)" + limit);
    const auto plane = Connect().value();

    const CasResult first = Calls(*plane).Create("c.a", std::string(600, 'a'));
    const CasResult second = Calls(*plane).Create("c.b", std::string(600, 'b'));

    EXPECT_STREQ(Name(first.outcome), "applied") << first.detail;
    EXPECT_STREQ(Name(second.outcome), "unsent") << second.detail;
    EXPECT_THAT(second.detail, HasSubstr("raise its max_"));
  }
}

TEST_F(NatsBucketTest, ABucketThatRefusesToReplaceRecordsIsCorrected) {
  Add("control", R"("discard_new_per_subject":true)");

  ASSERT_EQ(Connect().status(), absl::OkStatus());

  EXPECT_FALSE(operator_.Config(stream_).contains("discard_new_per_subject"));
}

TEST_F(NatsBucketTest, WatchesNeverGetEventsWithoutTheirValues) {
  Add("control",
      R"("allow_direct":false,"republish":{"src":">","dest":"kvev.>","headers_only":true})");

  const auto plane = Connect();

  if (!plane.ok()) {  // nats-server 2.9 cannot change it
    EXPECT_FALSE(operator_.HasNewSettings());
    EXPECT_TRUE(absl::IsFailedPrecondition(plane.status())) << plane.status();
    EXPECT_THAT(std::string(plane.status().message()), HasSubstr("needs it with republish="));
    return;
  }
  WatchLog log;
  const auto watch = (*plane)->Watch(Table::kControl, "c", log.callback());
  ASSERT_TRUE(log.Await("done"));
  Calls(**plane).Create("c.a", "1");
  EXPECT_TRUE(log.Await("put c.a=1"));
}

TEST_F(NatsBucketTest, ACorrectionKeepsTheSettingsThatTheClientLibraryDoesNotKnow) {
  Add("state", R"("compression":"s2","metadata":{"owner":"ops"},"allow_msg_ttl":true,)"
               R"("consumer_limits":{"max_ack_pending":7})");
  boost::json::object expected = operator_.Config(stream_);
  expected["allow_direct"] = false;

  ASSERT_EQ(Connect().status(), absl::OkStatus());

  EXPECT_TRUE(operator_.Config(stream_) == expected)
      << boost::json::serialize(operator_.Config(stream_));
}

TEST_F(NatsBucketTest, AnExpiredLeaseLeavesNoMarkerThatLooksLikeALease) {
  Add("lease", R"("max_age":1000000000,"subject_delete_marker_ttl":60000000000)");

  ASSERT_EQ(Connect().status(), absl::OkStatus());

  const boost::json::object config = operator_.Config(stream_);
  EXPECT_FALSE(config.contains("subject_delete_marker_ttl"));
  EXPECT_EQ(config.at("max_age").as_int64(), Duration(200s).count());
}

TEST_F(NatsBucketTest, AClaimInAFullBucketFailsWithoutRetriesAndNamesTheLimit) {
  Add("state", R"("max_msgs":1)");
  const auto plane = Connect().value();
  testing::ThreadExecutor executor;
  ControlPlaneStateStore store(*plane, executor, {.cluster = "c"});
  const auto claim = [&](const char* key) {
    return AwaitResult<StatusOr<ClaimedState>>(
               [&](auto done) { store.Claim(GrainId("k", key), Epoch{0, 1, 1, 1}, 1h, done); })
        .status();
  };
  ASSERT_EQ(claim("a"), absl::OkStatus());

  const Status full = claim("b");
  operator_.Edit(stream_, R"("max_msgs":2)");

  EXPECT_EQ(ReasonOf(full), Reason::kStorageUnavailable) << full;
  EXPECT_THAT(std::string(full.message()),
              AllOf(HasSubstr(stream_), HasSubstr("raise its max_msgs")));
  EXPECT_EQ(claim("b"), absl::OkStatus());
}

// Returns the first result of a write to the bucket that has this outcome.
CasResult WriteUntil(ControlPlane& plane, CasOutcome outcome) {
  const Time deadline = SystemClock().Now() + 60s;
  for (;;) {
    const std::string key = "c.k" + std::to_string(SystemClock().Now().time_since_epoch().count());
    CasResult result = AwaitResult<CasResult>(
        [&](auto done) { plane.Create(Table::kState, key, "v", 60s, done); });
    if (result.outcome == outcome || SystemClock().Now() > deadline) return result;
  }
}

TEST_F(NatsBucketTest, WritesStopWhileAnEditOfTheBucketWouldLoseThem) {
  Add("state", "");
  const auto plane = Connect().value();

  operator_.Edit(stream_, R"("max_age":3600000000000)");

  EXPECT_THAT(WriteUntil(*plane, CasOutcome::kUnsent).detail,
              AllOf(HasSubstr(stream_), HasSubstr("set its max age to 0")));
  operator_.Edit(stream_, R"("max_age":0)");
  EXPECT_EQ(WriteUntil(*plane, CasOutcome::kApplied).outcome, CasOutcome::kApplied);
}

TEST_F(NatsBucketTest, ARunningPlaneCorrectsAnEditThatWouldDropOldRecords) {
  Add("control", "");
  const auto plane = Connect().value();

  operator_.Edit(stream_, R"("discard":"old","max_msgs":1000)");

  const Time deadline = SystemClock().Now() + 60s;
  while (operator_.Config(stream_).at("discard") != "new") ASSERT_LT(SystemClock().Now(), deadline);
}

Status Open(const LimitedAccount& account, const std::string& user,
            const std::string& cluster = "c") {
  return NatsControlPlane::Connect({.url = account.Url(user),
                                    .cluster = cluster,
                                    .connect_timeout = 60s,
                                    .logger = &NullLogger()})
      .status();
}

TEST(NatsAccountTest, BucketsAreAdoptedAtTheLimitOnStreams) {
  const LimitedAccount account("max_streams: 3");
  ASSERT_EQ(Open(account, "app"), absl::OkStatus());

  const Status other = Open(account, "app", "other");

  EXPECT_EQ(Open(account, "app"), absl::OkStatus());
  EXPECT_TRUE(absl::IsResourceExhausted(other)) << other;
  EXPECT_THAT(other.ToString(), HasSubstr("raise the account's max_streams"));
}

TEST(NatsAccountTest, BucketsAreAdoptedWhenAllStorageIsReserved) {
  LimitedAccount account("max_file: 10MB");
  ASSERT_EQ(Open(account, "app"), absl::OkStatus());

  account.admin().Add(R"({"name":"other"})", R"("max_bytes":10485760)");

  EXPECT_EQ(Open(account, "app"), absl::OkStatus());
}

TEST(NatsAccountTest, BucketsThatNeedASizeAreCreatedAsTheErrorSays) {
  LimitedAccount account("max_bytes_required: true, max_file: 100MB");
  if (!account.admin().KeepsRecordsAtMaxBytes()) GTEST_SKIP() << "2.9 may not have max_bytes";

  for (int bucket = 0; bucket < 3; ++bucket) {
    const Status refused = Open(account, "app");
    ASSERT_TRUE(absl::IsFailedPrecondition(refused)) << refused;
    const std::string text(refused.message());
    account.admin().Add(text.substr(text.find('{')), R"("max_bytes":1000000)");
  }

  EXPECT_EQ(Open(account, "app"), absl::OkStatus());
}

TEST(NatsAccountTest, AUserThatMayNotCreateBucketsAdoptsThem) {
  const LimitedAccount account("max_streams: 3", R"("$JS.API.STREAM.CREATE.>")");

  const Status missing = Open(account, "app");
  ASSERT_EQ(Open(account, "admin"), absl::OkStatus());

  EXPECT_TRUE(absl::IsPermissionDenied(missing)) << missing;
  EXPECT_THAT(missing.ToString(), HasSubstr("$JS.API.STREAM.CREATE.KV_c-control"));
  EXPECT_EQ(Open(account, "app"), absl::OkStatus());
}

}  // namespace
}  // namespace quern::cluster
