// Connect() to servers with different settings, and to buckets that already exist.

#include <nats/nats.h>

#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "../../remoting/inherited_descriptors.h"
#include "../nats_test_server.h"
#include "../plane_calls.h"
#include "collected_log.h"
#include "configured_nats_server.h"
#include "nats_connection.h"
#include "nats_server_info.h"
#include "quern/cluster/nats_control_plane.h"

namespace quern::cluster {
namespace {

using namespace std::chrono_literals;

// Creates and reads streams directly, as an operator of the server does.
class StreamTool {
 public:
  explicit StreamTool(const std::string& url) {
    natsConnection* connection = nullptr;
    EXPECT_EQ(natsConnection_ConnectTo(&connection, url.c_str()), NATS_OK);
    link_ = NatsLink(connection, natsConnection_Destroy);
    jsCtx* context = nullptr;
    EXPECT_EQ(natsConnection_JetStream(&context, connection, nullptr), NATS_OK);
    context_.reset(context);
  }

  void Add(const std::string& bucket, const std::function<void(jsStreamConfig&)>& set) {
    const std::string stream = "KV_" + bucket;
    const std::string subject = "$KV." + bucket + ".>";
    const char* subjects[] = {subject.c_str()};
    jsStreamConfig config;
    jsStreamConfig_Init(&config);
    config.Name = stream.c_str();
    config.Subjects = subjects;
    config.SubjectsLen = 1;
    config.MaxMsgsPerSubject = 1;
    jsRePublish republish;
    jsRePublish_Init(&republish);
    republish.Source = ">";
    republish.Destination = "kvev.>";
    config.RePublish = &republish;
    set(config);
    EXPECT_EQ(js_AddStream(nullptr, context_.get(), &config, nullptr, nullptr), NATS_OK);
  }
  support::NatsPtr<jsStreamInfo> Info(const std::string& bucket) {
    jsStreamInfo* info = nullptr;
    const std::string stream = "KV_" + bucket;
    EXPECT_EQ(js_GetStreamInfo(&info, context_.get(), stream.c_str(), nullptr, nullptr), NATS_OK);
    return support::NatsPtr<jsStreamInfo>(info);
  }

 private:
  NatsLink link_;
  support::NatsPtr<jsCtx> context_;
};

TEST(NatsSetupTest, AnExistingBucketKeepsTheSettingsOfAnOperator) {
  NatsTestServer server;
  StreamTool tool(server.url());
  tool.Add("c-control", [](jsStreamConfig& config) {
    config.MaxMsgs = 10'000'000;
    config.Description = "views";
    config.AllowDirect = true;  // as `nats kv add` sets it
  });

  const auto plane = server.Connect({.url = {}, .cluster = "c"});

  ASSERT_NE(plane, nullptr);
  const auto info = tool.Info("c-control");
  EXPECT_EQ(info->Config->MaxMsgs, 10'000'000);
  EXPECT_STREQ(info->Config->Description, "views");
  EXPECT_FALSE(info->Config->AllowDirect);  // so that only the leader answers reads
  WatchLog log;
  const auto watch = plane->Watch(Table::kControl, "c", log.callback());
  ASSERT_TRUE(log.Await("done"));
  Calls(*plane).Create("c.a", "1");
  EXPECT_TRUE(log.Await("put c.a=1"));
}

TEST(NatsSetupTest, ChildProcessesInheritNoConnection) {
  NatsTestServer server;
  const std::set<int> before = InheritedDescriptors();

  const auto plane = server.Connect({.url = {}, .cluster = "c"});

  ASSERT_NE(plane, nullptr);
  EXPECT_EQ(InheritedDescriptors(), before);
}

TEST(NatsSetupTest, AShorterLeaseDoesNotChangeTheLeaseBucket) {
  NatsTestServer server;
  const auto age = [&] { return StreamTool(server.url()).Info("c-lease")->Config->MaxAge; };
  ASSERT_NE(server.Connect({.url = {}, .cluster = "c", .lease_ttl = 20s}), nullptr);
  const int64_t first = age();

  ASSERT_NE(server.Connect({.url = {}, .cluster = "c", .lease_ttl = 5s}), nullptr);

  EXPECT_EQ(age(), first);
}

TEST(NatsSetupTest, AStateBucketThatExpiresRecordsIsRefused) {
  NatsTestServer server;
  StreamTool(server.url()).Add("c-state", [](jsStreamConfig& config) {
    config.MaxAge = int64_t{3'600'000'000'000};
  });

  const auto plane = NatsControlPlane::Connect({.url = server.url(), .cluster = "c"});

  EXPECT_TRUE(absl::IsFailedPrecondition(plane.status())) << plane.status();
  EXPECT_NE(plane.status().message().find("max age"), std::string::npos) << plane.status();
  EXPECT_EQ(plane.status().message().find("delete"), std::string::npos) << plane.status();
}

TEST(NatsSetupTest, NodesThatStartTogetherShareTheBuckets) {
  constexpr int kClusters = 15;
  constexpr int kNodes = 6;
  NatsTestServer server;
  for (int cluster = 0; cluster < kClusters; ++cluster) {
    std::vector<Status> outcomes(kNodes);
    std::vector<std::thread> nodes;
    nodes.reserve(kNodes);
    for (Status& outcome : outcomes) {
      nodes.emplace_back([&] {
        outcome = NatsControlPlane::Connect(
                      {.url = server.url(), .cluster = "c" + std::to_string(cluster)})
                      .status();
      });
    }
    for (std::thread& node : nodes) node.join();
    for (const Status& outcome : outcomes) ASSERT_EQ(outcome, absl::OkStatus());
  }
}

TEST(NatsSetupTest, TheErrorForAFullServerNamesTheFix) {
  ConfiguredNatsServer server(
      "accounts {\n"
      "  A { jetstream { max_file: 0, max_mem: 1048576 }, users: [{ user: a, password: b }] }\n"
      "}\n");

  const auto plane = NatsControlPlane::Connect(
      {.url = "nats://a:b@127.0.0.1:" + std::to_string(server.port()), .cluster = "c"});

  EXPECT_TRUE(absl::IsResourceExhausted(plane.status())) << plane.status();
  EXPECT_NE(plane.status().message().find("free space on the server's disk"), std::string::npos)
      << plane.status();
}

TEST(NatsSetupTest, TheLogSaysThatAServerAtItsStorageLimitNeedsARestart) {
  const TempFolder folder;
  ConfiguredNatsServer server("jetstream { store_dir: \"" + folder.path() +
                              "\", max_file_store: 1MB }\n");
  CollectedLog log;
  const auto plane = NatsControlPlane::Connect(
      {.url = "nats://127.0.0.1:" + std::to_string(server.port()), .cluster = "c", .logger = &log});
  ASSERT_TRUE(plane.ok()) << plane.status();

  for (int i = 0; i < 20; ++i) {
    Calls(**plane).Create("c." + std::to_string(i), std::string(100'000, 'x'));
  }

  EXPECT_TRUE(log.Await("raise its max_file_store, then restart it")) << log.Text();
}

TEST(NatsSetupTest, ReplicasNeedAServerWithAtomicCompareAndSet) {
  NatsTestServer server;
  const auto info = ReadServerInfo("127.0.0.1:" + std::to_string(server.server().port()),
                                   std::chrono::seconds(10));
  ASSERT_TRUE(info.ok()) << info.status();

  const auto plane =
      NatsControlPlane::Connect({.url = server.url(), .cluster = "c", .replicas = 3});

  // A newer server refuses for another reason: it belongs to no cluster.
  const std::string reason = IsVersionFrom(info->version, 2, 9, 21)
                                 ? "replicas > 1 not supported"
                                 : "nats-server " + info->version + " at 127.0.0.1:";
  EXPECT_TRUE(absl::IsFailedPrecondition(plane.status())) << plane.status();
  EXPECT_NE(plane.status().message().find(reason), std::string::npos) << plane.status();
}

TEST(ServerInfoTest, AServerWhoseVersionCannotBeReadIsNamedInTheLog) {
  NatsTestServer server;
  const std::string address = "127.0.0.1:" + std::to_string(server.server().port());
  server.server().Stop();  // like one server of a cluster that is down
  CollectedLog log;

  EXPECT_EQ(CheckReplicatedWrites({address}, log), absl::OkStatus());

  EXPECT_NE(log.Text().find("if it is down, start it. Its version is unchecked"),
            std::string::npos);
  EXPECT_NE(log.Text().find("server=" + address), std::string::npos) << log.Text();
}

TEST(ServerInfoTest, VersionsAreComparedByNumber) {
  EXPECT_TRUE(IsVersionFrom("2.9.21", 2, 9, 21));
  EXPECT_TRUE(IsVersionFrom("2.10.0", 2, 9, 21));
  EXPECT_TRUE(IsVersionFrom("2.12.0-RC.1", 2, 9, 21));
  EXPECT_FALSE(IsVersionFrom("2.9.10", 2, 9, 21));
  EXPECT_FALSE(IsVersionFrom("", 2, 9, 21));
}

TEST(ServerInfoTest, AGreetingNamesVersionAndCluster) {
  const auto info = ParseServerInfo(
      R"({"server_id":"X","version":"2.9.10","max_payload":1048576,"connect_urls":["a:1","b:2"]})");
  ASSERT_TRUE(info.ok()) << info.status();
  EXPECT_EQ(info->version, "2.9.10");
  EXPECT_EQ(info->cluster_addresses, (std::vector<std::string>{"a:1", "b:2"}));
  EXPECT_TRUE(absl::IsDataLoss(ParseServerInfo("{}").status()));
  EXPECT_TRUE(absl::IsDataLoss(ParseServerInfo("SSH-2.0").status()));
}

TEST(NatsSetupTest, AServerThatHasTooManyConnectionsIsNamedWithItsSetting) {
  ConfiguredNatsServer server("max_connections: 1\n");
  const std::string url = "nats://127.0.0.1:" + std::to_string(server.port());
  const Time deadline = TimeAfter(SystemClock().Now(), 120s);

  // The supervisor's probe or the first plane holds the only place. An attempt may end before a busy
  // server answers.
  std::unique_ptr<ControlPlane> occupant;
  Status status;
  while (status.message().find("raise max_connections") == std::string::npos) {
    ASSERT_LT(SystemClock().Now(), deadline) << status;
    auto plane = NatsControlPlane::Connect({.url = url, .cluster = "c", .connect_timeout = 1s});
    status = plane.status();
    if (plane.ok()) occupant = *std::move(plane);
  }

  EXPECT_TRUE(absl::IsUnavailable(status)) << status;
}

TEST(NatsSetupTest, ALimitOfSubscriptionsIsNamedWithItsSetting) {
  ConfiguredNatsServer server("max_subscriptions: 4\n");
  CollectedLog log;
  const auto plane =
      NatsControlPlane::Connect({.url = "nats://127.0.0.1:" + std::to_string(server.port()),
                                 .cluster = "c",
                                 .logger = &log})
          .value();

  std::vector<std::unique_ptr<WatchHandle>> watches;
  for (const char* prefix : {"a", "b", "c"}) {
    watches.push_back(plane->Watch(Table::kControl, prefix, [](const WatchEvent&) {}));
  }

  EXPECT_TRUE(log.Await("raise max_subscriptions")) << log.Text();
}

TEST(ServerInfoTest, AServerThatAcceptsConnectionsHasNoRefusal) {
  NatsTestServer server;

  EXPECT_EQ(ReadRefusal("127.0.0.1:" + std::to_string(server.server().port()), 60s), "");
}

}  // namespace
}  // namespace quern::cluster
