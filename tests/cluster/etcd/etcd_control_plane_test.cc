#include "quern/cluster/etcd_control_plane.h"

#include <atomic>
#include <future>
#include <memory>
#include <string>

#include <gmock/gmock.h>

#include "../plane_calls.h"
#include "etcd_error.h"
#include "etcd_limits.h"
#include "etcd_test_cluster.h"
#include "etcd_url.h"
#include "quern/cluster/internal/etcd_snapshot.h"

namespace quern::cluster {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;
using ::testing::Not;

std::string Parsed(const std::string& text) {
  const StatusOr<EtcdUrl> url = EtcdUrl::Parse(text);
  if (!url.ok()) return std::string(url.status().message());
  if (!url->credentials) return url->ToString();
  return url->ToString() + " " + url->credentials->user + " " + url->credentials->password;
}

TEST(EtcdUrlTest, EachAcceptedFormIsParsed) {
  EXPECT_EQ(Parsed("etcd://a"), "etcd://a:2379");
  EXPECT_EQ(Parsed(" ETCD://a:1/, b ,[::1]:3,"), "etcd://a:1,b:2379,[::1]:3");
  EXPECT_EQ(Parsed("etcd://a:1,etcds://b:2"), "etcds://a:1,b:2");
  EXPECT_EQ(Parsed("etcd://https://a:1,https://b:2"), "etcds://a:1,b:2");
  EXPECT_EQ(Parsed("etcd://a,b/team/shop/"), "etcd://a:2379,b:2379/team/shop");
  EXPECT_EQ(Parsed("etcd://me:p@s:s,/?%40%zz@a,b"), "etcd://a:2379,b:2379 me p@s:s,/?@%zz");
  EXPECT_EQ(EtcdUrl::Parse("etcd://a/p?max_request_bytes=65536")->request_bytes_max, 65536u);
}

TEST(EtcdUrlTest, AnErrorNamesTheProblemAndHidesThePassword) {
  const std::pair<const char*, const char*> cases[] = {
      {"a:2379", "does not begin with etcd://"},
      {"etcd://", "lacks a host"},
      {"etcd://a,,b", "lacks a host"},
      {"etcd://me:secret", "port that is not from 1 to 65535"},
      {"etcd://a:65536", "port that is not from 1 to 65535"},
      {"etcd://secret@a", "needs a user and a password"},
      {"etcd://me:secret@a,etcd://me:secret@b", "credentials after its first host"},
      {"etcd://::1", "IPv6 address without brackets"},
      {"etcd://[::1", "[ without a ]"},
      {"etcd://a b", "host that is not a name"},
      {"etcd://a,nats://b", "scheme other than"},
      {"etcd://a/p,b", "only after its last host"},
      {"etcd://a?password=secret", "may only end with ?max_request_bytes=N"},
      {"etcd://a?max_request_bytes=1", "from 16384 to"}};
  for (const auto& [url, problem] : cases) {
    EXPECT_THAT(Parsed(url), HasSubstr(problem)) << url;
    EXPECT_THAT(Parsed(url), Not(HasSubstr("secret"))) << url;
  }
}

TEST(EtcdControlPlaneTest, InvalidOptionsAreRefused) {
  const ReservedPort port;
  const std::string url = "etcd://" + port.address();
  const auto error = [](EtcdControlPlaneOptions options) {
    const Status status = EtcdControlPlane::Connect(std::move(options)).status();
    EXPECT_TRUE(absl::IsInvalidArgument(status)) << status;
    return std::string(status.message());
  };

  EXPECT_THAT(error({.url = url}), HasSubstr("cluster is empty"));
  EXPECT_THAT(error({.url = url, .cluster = std::string(2000, 'c')}), HasSubstr("shorten"));
  EXPECT_THAT(error({.url = url, .cluster = "c", .lease_ttl = 0s}), HasSubstr("lease_ttl"));
  EXPECT_THAT(error({.url = url, .cluster = "c", .connect_timeout = -1s}),
              HasSubstr("connect_timeout"));
  EXPECT_THAT(error({.url = url, .cluster = "c", .endpoint_timeout = 0s}),
              HasSubstr("endpoint_timeout"));
}

TEST(EtcdControlPlaneTest, ConnectNamesEachEndpointThatFails) {
  EtcdTestCluster etcd({.members = 0});
  const ReservedPort a;
  const ReservedPort b;

  const auto plane = etcd.TryToConnect(
      {.url = "etcd://me:secret@" + a.address() + "," + b.address(), .connect_timeout = 500ms});

  EXPECT_TRUE(absl::IsUnavailable(plane.status())) << plane.status();
  EXPECT_THAT(plane.status().ToString(), HasSubstr(a.address()));
  EXPECT_THAT(plane.status().ToString(), HasSubstr(b.address()));
  EXPECT_THAT(plane.status().ToString() + etcd.log().Text(), Not(HasSubstr("secret")));
}

TEST(EtcdControlPlaneTest, DeadAndHungEndpointsAreSkipped) {
  const ReservedPort dead;
  EtcdTestCluster hung;
  EtcdTestCluster etcd;
  hung.Connect();
  hung.Pause();

  const auto plane =
      etcd.Connect({.url = "etcd://" + dead.address() + "," + hung.address() + "," + etcd.address(),
                    .endpoint_timeout = 300ms});

  EXPECT_STREQ(Name(Calls(*plane).Create("c.a", "1").outcome), "applied");
}

TEST(EtcdControlPlaneTest, KeysLieUnderThePrefixAndTheCluster) {
  EtcdTestCluster etcd;
  const auto west = etcd.Connect({.url = etcd.url(), .cluster = "shop.west"});
  const auto other = etcd.Connect({.url = etcd.url() + "/team", .cluster = "a/b"});
  Calls(*west).Create("c.a", "1", Table::kLease);
  Calls(*west).Create("c-d", "1", Table::kLease);
  Calls(*other).Create("c.a", "2", Table::kState);

  EXPECT_EQ(
      etcd.Ctl({"get", "/", "--prefix"}),
      "/quern/shop.west/lease/c-d\n1\n/quern/shop.west/lease/c.a\n1\n/team/a=2Fb/state/c.a\n2\n");
  EXPECT_EQ(Calls(*west).List("c", Table::kLease), "c.a=1");
}

TEST(EtcdControlPlaneTest, AWriteToAHungServerIsUnknownAndOneWithoutAServerIsUnsent) {
  EtcdTestCluster etcd;
  const auto plane = etcd.Connect({.url = {}, .endpoint_timeout = 1s});
  Calls hasty(*plane, 100ms);

  etcd.Pause();
  const CasResult sent = hasty.Create("c.sent", "1");
  ASSERT_TRUE(etcd.log().Await("disconnected why=" + etcd.address() + ": no answer for 1000 ms"));
  const CasResult unsent = hasty.Create("c.unsent", "1");
  const Status read = hasty.Get("c.sent").status();
  etcd.Resume();

  EXPECT_STREQ(Name(sent.outcome), "unknown");
  EXPECT_STREQ(Name(unsent.outcome), "unsent");
  EXPECT_THAT(unsent.detail, HasSubstr("cannot reach etcd: " + etcd.address()));
  EXPECT_TRUE(absl::IsUnavailable(read)) << read;
  EXPECT_STREQ(Name(Calls(*plane).Create("c.unsent", "2").outcome), "applied");
}

TEST(EtcdControlPlaneTest, CallsBeyondTheBacklogAreUnsentAtOnce) {
  EtcdTestCluster etcd;
  auto plane = etcd.Connect();
  etcd.Kill();
  ASSERT_TRUE(etcd.log().Await("disconnected"));
  std::atomic<size_t> unsent{0};
  for (size_t i = 0; i < kEtcdBacklogMax; ++i) {
    plane->Create(Table::kControl, "c.a", "", Duration::max(), [&](const CasResult& result) {
      if (result.outcome == CasOutcome::kUnsent) ++unsent;
    });
  }

  const CasResult refused = Calls(*plane, Duration::max()).Create("c.a", "");
  plane.reset();

  EXPECT_EQ(refused.detail, "65536 calls already wait for etcd");
  EXPECT_EQ(unsent, kEtcdBacklogMax);
}

TEST(EtcdControlPlaneTest, WritesAreUnsentWithoutAQuorumAndContinueAfterIt) {
  EtcdTestCluster etcd({.members = 3});
  const auto plane = etcd.Connect();
  etcd.Kill(1);
  etcd.Kill(2);
  Calls(*plane, 10ms).Create("c.perhaps", "1");
  ASSERT_TRUE(etcd.log().Await("disconnected"));
  // The next round of the endpoints finds that the last member has no leader.
  CasResult during;
  for (int i = 0; i < 600 && during.detail.find("no leader") == std::string::npos; ++i) {
    during = Calls(*plane, 100ms).Create("c.a", "1");
    ASSERT_STREQ(Name(during.outcome), "unsent");
  }

  etcd.Start(2);

  EXPECT_THAT(during.detail, HasSubstr(etcd.address(0) + ": etcdserver: no leader"));
  EXPECT_TRUE(absl::IsNotFound(Calls(*plane, 30s).Get("c.a").status()));
  EXPECT_FALSE(plane->store_recreated());
}

TEST(EtcdControlPlaneTest, AListOfLargeValuesIsReadInPages) {
  EtcdTestCluster etcd;
  const auto plane = etcd.Connect();
  Calls calls(*plane);
  // The small values make the second page too large for one message.
  const size_t count = kEtcdPageKeysFirst + kEtcdMessageBytesMax / plane->value_bytes_max() + 1;
  for (size_t i = 0; i < count; ++i) {
    const size_t bytes = i < kEtcdPageKeysFirst ? 1 : plane->value_bytes_max();
    const CasResult created = calls.Create("c." + std::to_string(100 + i), std::string(bytes, 'x'));
    ASSERT_STREQ(Name(created.outcome), "applied") << created.detail;
  }

  const auto listed = AwaitResult<StatusOr<std::vector<Record>>>(
      [&](auto done) { plane->List(Table::kControl, "c", 60s, done); });

  ASSERT_TRUE(listed.ok()) << listed.status();
  ASSERT_EQ(listed->size(), count);
  EXPECT_EQ(listed->back().value.size(), plane->value_bytes_max());
}

TEST(EtcdControlPlaneTest, AValueAboveTheRequestSizeIsRefusedForGood) {
  EtcdTestCluster etcd({.flags = {"--max-request-bytes=65536"}});
  const auto told = etcd.Connect({.url = etcd.url() + "?max_request_bytes=65536"});
  const auto untold = etcd.Connect();
  const size_t limit = told->value_bytes_max();

  const CasResult fits = Calls(*told).Create(std::string(2048, 'k'), std::string(limit, 'x'));
  const CasResult results[] = {Calls(*told).Create("c.a", std::string(limit + 1, 'x')),
                               Calls(*untold).Create("c.a", std::string(1'000'000, 'x')),
                               Calls(*untold).Create("c.a", std::string(100'000, 'x'))};

  EXPECT_STREQ(Name(fits.outcome), "applied") << fits.detail;
  for (const CasResult& result : results) {
    EXPECT_STREQ(Name(result.outcome), "unsent") << result.detail;
    EXPECT_TRUE(result.permanent);
    EXPECT_THAT(result.detail, HasSubstr("raise its --max-request-bytes"));
  }
  EXPECT_EQ(untold->value_bytes_max(), 99'999u);
  EXPECT_STREQ(Name(Calls(*untold).Create("c.a", "small").outcome), "applied");
}

TEST(EtcdControlPlaneTest, ALimitLearntFromARefusalEndsWithTheConnection) {
  EtcdTestCluster etcd({.flags = {"--max-request-bytes=65536"}});
  const auto plane = etcd.Connect();
  const size_t configured = plane->value_bytes_max();
  ASSERT_TRUE(Calls(*plane).Create("c.a", std::string(100'000, 'x')).permanent);
  ASSERT_LT(plane->value_bytes_max(), configured);

  etcd.Kill();
  etcd.Start();
  ASSERT_TRUE(etcd.log().Await("control plane reconnected"));
  ASSERT_STREQ(Name(Calls(*plane).Create("c.a", "small").outcome), "applied");

  EXPECT_EQ(plane->value_bytes_max(), configured);
}

TEST(EtcdControlPlaneTest, ARequestLimitAbove10MiBIsWarnedOf) {
  EtcdTestCluster etcd;

  const auto plane = etcd.Connect({.url = etcd.url() + "?max_request_bytes=16000000"});

  EXPECT_TRUE(etcd.log().Await("etcd before 3.5.5 cannot start again"));
}

TEST(EtcdControlPlaneTest, AFullStoreIsReportedAndWritesContinueAfterItsRepair) {
  EtcdTestCluster etcd({.flags = {"--quota-backend-bytes=1000000", "--backend-batch-limit=1"}});
  const auto plane = etcd.Connect();
  Calls calls(*plane);
  CasResult result = calls.Create("c.a", "");
  for (int i = 0; i < 1000 && result.outcome == CasOutcome::kApplied; ++i) {
    result = calls.Update("c.a", std::string(50'000, 'x'), result.revision);
  }

  EXPECT_STREQ(Name(result.outcome), "unknown");
  EXPECT_THAT(result.detail, HasSubstr("database space exceeded: run etcdctl compact"));
  EXPECT_TRUE(etcd.log().Await("control plane refuses writes"));
  EXPECT_TRUE(calls.Get("c.a").ok());
  etcd.Compact();
  etcd.Ctl({"defrag"});
  etcd.Ctl({"alarm", "disarm"});
  EXPECT_STREQ(Name(calls.Create("c.b", "1").outcome), "applied");
}

TEST(EtcdControlPlaneTest, ASnapshotKeepsItsRevisionOrFails) {
  EtcdTestCluster etcd;
  const auto plane = etcd.Connect();
  const auto await = [](auto result, const auto& call) {
    const auto promise = std::make_shared<std::promise<decltype(result)>>();
    call([promise](decltype(result) value) { promise->set_value(std::move(value)); });
    return promise->get_future().get();
  };
  const auto create = [&](const std::string& key, size_t bytes) {
    await(CasResult{}, [&](auto done) {
      plane->Create(Table::kState, key, std::string(bytes, 'x'), 20s, done);
    });
  };
  const auto scan = [&](std::string_view cursor) {
    return await(StatusOr<RecordPage>(),
                 [&](auto done) { plane->Scan(Table::kState, cursor, 20s, done); });
  };
  for (size_t i = 0; i < kEtcdPageKeysFirst; ++i) create("c.a" + std::to_string(i), 140'000);
  create("c.before", 1);

  const std::string cursor = scan(kEtcdSnapshotCursor).value().cursor;
  create("c.later", 1);

  ASSERT_NE(cursor, "");
  EXPECT_EQ(scan(cursor).value().records.size(), 1u);
  etcd.Compact();
  EXPECT_TRUE(absl::IsAborted(scan(cursor).status()));
}

TEST(EtcdErrorTest, AWriteThatTheCorruptionAlarmRefusesHasNotRun) {
  const EtcdError error =
      ErrorOf({.status = absl::DataLossError("etcdserver: corrupt cluster"), .from_server = true});

  EXPECT_EQ(error, EtcdError::kCorrupt);
  EXPECT_FALSE(MayHaveRun(error));
}

TEST(EtcdControlPlaneTest, ALimitOfStreamsThatWatchesUseUpIsNamed) {
  EtcdTestCluster etcd({.flags = {"--max-concurrent-streams=1"}});
  const auto plane = etcd.Connect({.url = {}, .endpoint_timeout = 500ms});
  WatchLog log;

  const auto watch = plane->Watch(Table::kControl, "c", log.callback());

  EXPECT_TRUE(etcd.log().Await("raise etcd's --max-concurrent-streams"));
}

TEST(EtcdControlPlaneTest, LeasesThatDoNotChangeAreDeleted) {
  EtcdTestCluster etcd;
  const auto observer = etcd.Connect();
  WatchLog log;
  const auto watch = observer->Watch(Table::kLease, "c", log.callback());
  ASSERT_TRUE(log.Await("done"));
  const auto plane = etcd.Connect({.url = {}, .lease_ttl = 100ms});
  Calls calls(*plane);
  calls.Create("c.view", "1");
  calls.Create("c.dead", "1", Table::kLease);

  CasResult renewed = calls.Create("c.live", "1", Table::kLease);
  for (int i = 0; i < 1000 && !log.AwaitFor("deleted c.dead", 20ms); ++i) {
    renewed = calls.Update("c.live", "1", renewed.revision, Table::kLease);
  }

  EXPECT_EQ(calls.List("", Table::kLease), "c.live=1");
  EXPECT_EQ(calls.List(""), "c.view=1");
}

}  // namespace
}  // namespace quern::cluster
