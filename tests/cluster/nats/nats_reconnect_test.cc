// A control plane survives each case in which libnats closes a connection permanently.

#include <future>

#include <absl/strings/str_split.h>

#include "../nats_test_server.h"
#include "../plane_calls.h"
#include "collected_log.h"
#include "configured_nats_server.h"
#include "nats_proxy.h"
#include "nats_requests.h"
#include "quern/cluster/nats_control_plane.h"

namespace quern::cluster {
namespace {

using namespace std::chrono_literals;

TEST(NatsReconnectTest, AProxyThatIsUpBeforeItsServerIsWaitedFor) {
  NatsTestServer server;
  NatsProxy proxy(server.server().port());
  proxy.Set(NatsProxy::Mode::kHangUp);

  auto connecting = std::async(std::launch::async, [&] {
    return NatsControlPlane::Connect({.url = proxy.url(), .cluster = "c", .connect_timeout = 60s});
  });
  EXPECT_TRUE(proxy.AwaitArrivals(3));
  proxy.Set(NatsProxy::Mode::kForward);
  const auto plane = connecting.get();

  ASSERT_TRUE(plane.ok()) << plane.status();
  EXPECT_STREQ(Name(Calls(**plane).Create("c.a", "1").outcome), "applied");
}

TEST(NatsReconnectTest, ThePlaneReconnectsAfterRefusedHandshakes) {
  NatsTestServer server;
  NatsProxy proxy(server.server().port());
  CollectedLog log;
  const auto plane =
      NatsControlPlane::Connect({.url = proxy.url(), .cluster = "c", .logger = &log});
  ASSERT_TRUE(plane.ok()) << plane.status();
  WatchLog watched;
  const auto watch = (*plane)->Watch(Table::kControl, "c", watched.callback());
  ASSERT_TRUE(watched.Await("done"));

  proxy.Set(NatsProxy::Mode::kHangUp);
  proxy.Cut();
  EXPECT_TRUE(proxy.AwaitArrivals(3));
  proxy.Set(NatsProxy::Mode::kForward);

  EXPECT_TRUE(watched.Await("done", 2)) << log.Text();
  EXPECT_STREQ(Name(Calls(**plane).Create("c.a", "1").outcome), "applied");
  EXPECT_TRUE(watched.Await("put c.a=1")) << watched.Text();
  EXPECT_NE(log.Text().find("accepts connections and closes them"), std::string::npos)
      << log.Text();
}

TEST(NatsReconnectTest, ThePlaneReconnectsAfterAServerError) {
  NatsTestServer server;
  NatsProxy proxy(server.server().port());
  CollectedLog log;
  const auto plane =
      NatsControlPlane::Connect({.url = proxy.url(), .cluster = "c", .logger = &log});
  ASSERT_TRUE(plane.ok()) << plane.status();
  WatchLog watched;
  const auto watch = (*plane)->Watch(Table::kControl, "c", watched.callback());
  ASSERT_TRUE(watched.Await("done"));

  proxy.Say("-ERR 'maximum subscriptions exceeded'\r\n");

  EXPECT_TRUE(watched.Await("done", 2)) << log.Text();
  EXPECT_STREQ(Name(Calls(**plane).Create("c.a", "1").outcome), "applied");
  EXPECT_TRUE(watched.Await("put c.a=1")) << watched.Text();
  EXPECT_TRUE(log.Await("why=maximum subscriptions exceeded")) << log.Text();
}

TEST(NatsReconnectTest, ThePlaneSubscribesAgainWhenAPermissionIsBack) {
  const auto user_with = [](const std::string& permissions) {
    return "authorization { users: [{user: u, password: p" + permissions + "}] }\n";
  };
  ConfiguredNatsServer server(user_with(""));
  CollectedLog log;
  const auto plane = NatsControlPlane::Connect(
      {.url = "u:p@127.0.0.1:" + std::to_string(server.port()), .cluster = "c", .logger = &log});
  ASSERT_TRUE(plane.ok()) << plane.status();
  WatchLog watched;
  const auto watch = (*plane)->Watch(Table::kControl, "c", watched.callback());
  ASSERT_TRUE(watched.Await("done"));

  server.Reconfigure(user_with(", permissions: {subscribe: {allow: app}}"));
  ASSERT_TRUE(log.Await("lacks a permission")) << log.Text();
  server.Reconfigure(user_with(""));

  EXPECT_TRUE(watched.Await("done", 2)) << log.Text();
  EXPECT_STREQ(Name(Calls(**plane).Create("c.a", "1").outcome), "applied");
  EXPECT_TRUE(watched.Await("put c.a=1")) << watched.Text();
}

TEST(NatsReconnectTest, LaterErrorsDoNotHideADeniedSubscription) {
  NatsTestServer server;
  NatsProxy proxy(server.server().port());
  CollectedLog log;
  const auto plane =
      NatsControlPlane::Connect({.url = proxy.url(), .cluster = "c", .logger = &log});
  ASSERT_TRUE(plane.ok()) << plane.status();
  const std::string other = "-ERR 'Permissions Violation for Publish to \"b\"'\r\n";

  proxy.Say(other + "-ERR 'Permissions Violation for Subscription to \"a\"'\r\n" + other);

  EXPECT_TRUE(log.Await("has denied a subscription")) << log.Text();
}

// Like a server that is cut off from its cluster, `useless` answers pings but no requests.
TEST(NatsReconnectTest, ThePlaneLeavesAServerThatServesNoRequests) {
  NatsTestServer server;
  ConfiguredNatsServer useless(
      "authorization { users: [{user: u, password: p, permissions: {publish: {deny: \">\"}}}] }\n"
      "no_auth_user: u\n");
  NatsProxy first(server.server().port());
  NatsProxy second(server.server().port());
  second.Set(NatsProxy::Mode::kHangUp);
  CollectedLog log;
  const auto plane = NatsControlPlane::Connect(
      {.url = first.url() + "," + second.url(), .cluster = "c", .logger = &log});
  ASSERT_TRUE(plane.ok()) << plane.status();
  WatchLog watched;
  const auto watch = (*plane)->Watch(Table::kControl, "c", watched.callback());
  ASSERT_TRUE(watched.Await("done"));

  first.SetServer(useless.port());
  first.Cut();
  ASSERT_TRUE(log.Await("reconnected")) << log.Text();
  second.Set(NatsProxy::Mode::kForward);

  EXPECT_TRUE(log.Await("serves no requests")) << log.Text();
  EXPECT_TRUE(watched.Await("done", 2)) << log.Text();
  EXPECT_STREQ(Name(Calls(**plane).Create("c.a", "1").outcome), "applied");
}

// The answers are shortened ones of nats-server 2.15.
TEST(NatsReconnectTest, NoDescriptionShowsContactWithTheCluster) {
  using enum ClusterContact;
  const std::string info = R"({"type":"io.nats.jetstream.api.v1.stream_info_response","config":{})";

  EXPECT_EQ(ContactShownBy(info + R"(,"cluster":{"name":"x","replicas":[{"name":"a"}]}})"),
            kMissing);
  EXPECT_EQ(ContactShownBy(info + R"(,"cluster":{"name":"x","leader":"a"}})"), kUnknown);
  EXPECT_EQ(ContactShownBy(info + "}"), kUnknown);
  EXPECT_EQ(ContactShownBy(R"({"error":{"code":503,"err_code":10008}})"), kMissing);
  EXPECT_EQ(ContactShownBy(R"({"error":{"code":404,"err_code":10037}})"), kShown);
}

std::string WithPassword(const std::string& password) {
  return "authorization { user: quern, password: \"" + password + "\" }\n";
}

TEST(NatsReconnectTest, ThePlaneReconnectsOnceThePasswordIsCorrected) {
  ConfiguredNatsServer server(WithPassword("hush"));
  NatsProxy proxy(server.port());
  CollectedLog log;
  const auto plane =
      NatsControlPlane::Connect({.url = proxy.url("quern:hush@"), .cluster = "c", .logger = &log});
  ASSERT_TRUE(plane.ok()) << plane.status();
  WatchLog watched;
  const auto watch = (*plane)->Watch(Table::kControl, "c", watched.callback());
  ASSERT_TRUE(watched.Await("done"));

  proxy.Set(NatsProxy::Mode::kForward);
  server.Reconfigure(WithPassword("other"));
  EXPECT_TRUE(proxy.AwaitArrivals(4));
  EXPECT_TRUE(log.Await("refuses the user, password or token")) << log.Text();
  // The watch may have started again before the server refused the password.
  const std::vector<std::string> parts = absl::StrSplit(watched.Text(), "done");
  server.Reconfigure(WithPassword("hush"));

  EXPECT_TRUE(watched.Await("done", static_cast<int>(parts.size()))) << log.Text();
  EXPECT_STREQ(Name(Calls(**plane).Create("c.a", "1").outcome), "applied");
  EXPECT_TRUE(watched.Await("put c.a=1")) << watched.Text();
  EXPECT_EQ(log.Text().find("hush"), std::string::npos) << log.Text();
}

TEST(NatsReconnectTest, TheErrorForWrongCredentialsDoesNotShowThem) {
  ConfiguredNatsServer server(WithPassword("hush"));
  const std::string address = "127.0.0.1:" + std::to_string(server.port());

  for (const std::string credentials : {"", "quern:guess@", "guess@"}) {
    const auto plane =
        NatsControlPlane::Connect({.url = "nats://" + credentials + address, .cluster = "c"});

    EXPECT_TRUE(absl::IsPermissionDenied(plane.status())) << plane.status();
    EXPECT_NE(plane.status().message().find(address), std::string::npos) << plane.status();
    EXPECT_EQ(plane.status().message().find("guess"), std::string::npos) << plane.status();
  }
}

TEST(NatsReconnectTest, APasswordIsTriedDecodedAndAsTyped) {
  const std::string typed = "quern:p%40ss@";
  for (const std::string password : {"p@ss", "p%40ss"}) {
    ConfiguredNatsServer server(WithPassword(password));

    const auto plane = NatsControlPlane::Connect(
        {.url = "nats://" + typed + "127.0.0.1:" + std::to_string(server.port()), .cluster = "c"});

    EXPECT_TRUE(plane.ok()) << password << ": " << plane.status();
  }
}

TEST(NatsReconnectTest, APasswordWithAPercentSignLogsInAndIsNeverShown) {
  ConfiguredNatsServer server(WithPassword("top%secret"));
  const auto connect = [&](const std::string& password) {
    const std::string url =
        "nats://quern:" + password + "@127.0.0.1:" + std::to_string(server.port());
    return NatsControlPlane::Connect({.url = url, .cluster = "c"}).status();
  };

  const Status wrong = connect("other%secret");

  EXPECT_EQ(connect("top%25secret"), absl::OkStatus());
  EXPECT_EQ(connect("top%secret"), absl::OkStatus());
  EXPECT_FALSE(wrong.ok());
  EXPECT_EQ(wrong.ToString().find("secret"), std::string::npos) << wrong;
}

TEST(NatsReconnectTest, RequestsFailAtOnceDuringAReconnect) {
  NatsTestServer server;
  NatsProxy proxy(server.server().port());
  CollectedLog log;
  const auto plane =
      NatsControlPlane::Connect({.url = proxy.url(), .cluster = "c", .logger = &log});
  ASSERT_TRUE(plane.ok()) << plane.status();

  proxy.Set(NatsProxy::Mode::kSilent);
  proxy.Cut();
  EXPECT_TRUE(proxy.AwaitArrivals(1));
  ASSERT_TRUE(log.Await("disconnected"));
  const CasResult created = Calls(**plane).Create("c.a", "1");
  const auto read = Calls(**plane).Get("c.a");

  // An attempt to connect ends after two seconds. If the requests had waited for that, the next
  // attempt would have arrived.
  EXPECT_EQ(proxy.arrivals(), 1);
  EXPECT_STREQ(Name(created.outcome), "unsent") << created.detail;
  EXPECT_TRUE(absl::IsUnavailable(read.status())) << read.status();
}

}  // namespace
}  // namespace quern::cluster
