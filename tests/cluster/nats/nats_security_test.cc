// Connections that are secured with files, to real servers. In each direction: accepted and
// refused.

#include <filesystem>
#include <fstream>
#include <future>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "../plane_calls.h"
#include "collected_log.h"
#include "configured_nats_server.h"
#include "nats_server_info.h"
#include "nats_test_authority.h"
#include "quern/cluster/nats_control_plane.h"
#include "silent_server.h"
#include "test_operator.h"

namespace quern::cluster {
namespace {

using namespace std::chrono_literals;

constexpr const char* kThisHost = "IP:127.0.0.1";

class NatsSecurityTest : public ::testing::Test {
 protected:
  static std::string Url(const ConfiguredNatsServer& server) {
    return "nats://127.0.0.1:" + std::to_string(server.port());
  }
  // A refusal that a later attempt could change is returned after `timeout`.
  static Status Connected(const std::string& url, const NatsSecurity& security,
                          Duration timeout = 30s) {
    return NatsControlPlane::Connect(
               {.url = url, .cluster = "c", .connect_timeout = timeout, .security = security})
        .status();
  }
  std::string Write(const std::string& name, const std::string& text) {
    std::ofstream(folder_.path() + "/" + name) << text;
    return folder_.path() + "/" + name;
  }

  const TempFolder folder_;
  NatsTestAuthority authority_{folder_.path(), "authority"};
};

bool Says(const Status& status, const std::string& words) {
  return status.message().find(words) != std::string::npos;
}

TEST_F(NatsSecurityTest, AServerThatRequiresTlsGetsItWithEachUrl) {
  ConfiguredNatsServer server(
      TlsSettings(authority_.Issue({.name = "server", .hosts = kThisHost})));

  const Status plain = Connected(Url(server), {.ca_file = authority_.file()});
  const Status tls = Connected("tls" + Url(server).substr(4), {.ca_file = authority_.file()});
  const Status unknown = Connected(Url(server), {}, 1s);

  EXPECT_EQ(plain, absl::OkStatus());
  EXPECT_EQ(tls, absl::OkStatus());
  EXPECT_TRUE(absl::IsUnavailable(unknown)) << unknown;
  EXPECT_TRUE(Says(unknown, "comes from an unknown authority")) << unknown;
}

TEST_F(NatsSecurityTest, TheVersionOfAServerWithTlsCanBeRead) {
  ConfiguredNatsServer server(
      TlsSettings(authority_.Issue({.name = "server", .hosts = kThisHost})));

  const auto info = ReadServerInfo("127.0.0.1:" + std::to_string(server.port()), 10s);

  EXPECT_TRUE(info.ok()) << info.status();
}

TEST_F(NatsSecurityTest, AServerWithoutTlsIsRefusedIfTlsIsDemanded) {
  ConfiguredNatsServer server("");

  const Status with_file = Connected(Url(server), {.ca_file = authority_.file()}, 1s);
  const Status with_option = Connected(Url(server), {.tls = true}, 1s);

  EXPECT_TRUE(Says(with_file, "offers no TLS")) << with_file;
  EXPECT_TRUE(Says(with_option, "offers no TLS")) << with_option;
}

TEST_F(NatsSecurityTest, AServerWithAWrongCertificateIsRefused) {
  const auto refusal = [&](const TestSubject& subject) {
    ConfiguredNatsServer server(TlsSettings(authority_.Issue(subject)));
    return Connected(Url(server), {.ca_file = authority_.file()}, 1s);
  };
  const Status elsewhere = refusal({.name = "elsewhere", .hosts = "DNS:elsewhere.example"});
  const Status old = refusal({.name = "old", .hosts = kThisHost, .first_day = -9, .last_day = -2});

  EXPECT_TRUE(Says(elsewhere, "its certificate is for another host")) << elsewhere;
  EXPECT_TRUE(Says(old, "its certificate has expired")) << old;
}

TEST_F(NatsSecurityTest, AServerMayAskForAClientCertificate) {
  NatsTestAuthority others(folder_.path(), "others");
  const TestCertificate client = authority_.Issue({.name = "client"});
  const TestCertificate stranger = others.Issue({.name = "stranger"});
  ConfiguredNatsServer server(
      TlsSettings(authority_.Issue({.name = "server", .hosts = kThisHost}), authority_.file()));
  const auto connected = [&](const TestCertificate& certificate) {
    return Connected(Url(server), {.ca_file = authority_.file(),
                                   .certificate_file = certificate.file,
                                   .private_key_file = certificate.key_file});
  };

  EXPECT_EQ(connected(client), absl::OkStatus());
  const Status without = connected({});
  const Status refused = connected(stranger);

  EXPECT_TRUE(absl::IsPermissionDenied(without)) << without;
  EXPECT_TRUE(Says(without, "wants a client certificate")) << without;
  EXPECT_TRUE(absl::IsPermissionDenied(refused)) << refused;
  EXPECT_TRUE(Says(refused, "refuses the certificate")) << refused;
}

TEST_F(NatsSecurityTest, APasswordOrTokenMayComeFromAFile) {
  ConfiguredNatsServer passwords("authorization { user: quern, password: \"p@\\\"ss:word\" }\n");
  ConfiguredNatsServer tokens("authorization { token: \"hush\" }\n");
  const std::string password = Write("password", "\xEF\xBB\xBFquern:p@\"ss:word\r\n");
  const std::string token = Write("token", "hush\n");
  const std::string wrong = Write("wrong", "guess\n");

  EXPECT_EQ(Connected(Url(passwords), {.credentials_file = password}), absl::OkStatus());
  EXPECT_EQ(Connected(Url(tokens), {.credentials_file = token}), absl::OkStatus());
  for (const ConfiguredNatsServer* server : {&passwords, &tokens}) {
    const Status refused = Connected(Url(*server), {.credentials_file = wrong});
    EXPECT_TRUE(absl::IsPermissionDenied(refused)) << refused;
    EXPECT_TRUE(Says(refused, "refuses the credentials in " + wrong)) << refused;
    EXPECT_FALSE(Says(refused, "guess")) << refused;
  }
}

TEST_F(NatsSecurityTest, AServerInOperatorModeAcceptsACredsFile) {
  ConfiguredNatsServer server(TestOperator::Configuration());
  const std::string creds = Write("web.creds", TestOperator::Credentials());
  const std::string forged =
      Write("forged.creds", TestOperator::Credentials(0, TestOperator::kOtherSeed));

  const Status accepted = Connected(Url(server), {.credentials_file = creds});
  const Status refused = Connected(Url(server), {.credentials_file = forged});
  const Status without = Connected(Url(server), {});

  EXPECT_EQ(accepted, absl::OkStatus());
  EXPECT_TRUE(absl::IsPermissionDenied(refused)) << refused;
  EXPECT_TRUE(absl::IsPermissionDenied(without)) << without;
  EXPECT_TRUE(Says(without, "wants credentials")) << without;
}

TEST_F(NatsSecurityTest, InvalidFilesAndCredentialsInTwoPlacesAreRefusedAtOnce) {
  const std::string password = Write("password", "quern:hush");

  const Status missing = Connected("nats://127.0.0.1", {.ca_file = folder_.path() + "/missing"});
  const Status twice = Connected("nats://a:b@127.0.0.1", {.credentials_file = password});

  EXPECT_TRUE(absl::IsInvalidArgument(missing)) << missing;
  EXPECT_TRUE(Says(missing, "ca_file: cannot read ")) << missing;
  EXPECT_TRUE(absl::IsInvalidArgument(twice)) << twice;
  EXPECT_TRUE(Says(twice, "the url has credentials as well")) << twice;
}

// The server gets another password and the certificate of another authority. The client's files
// follow later.
TEST_F(NatsSecurityTest, FilesAreReadAgainForEachConnection) {
  NatsTestAuthority next(folder_.path(), "next");
  const auto settings = [](const TestCertificate& certificate, const std::string& password) {
    return TlsSettings(certificate) + "authorization { user: quern, password: \"" + password +
           "\" }\n";
  };
  const auto install = [this](const NatsTestAuthority& authority, const std::string& password) {
    std::filesystem::copy_file(authority.file(), folder_.path() + "/ca.pem",
                               std::filesystem::copy_options::overwrite_existing);
    Write("password", "quern:" + password);
  };
  install(authority_, "tulip");
  ConfiguredNatsServer server(
      settings(authority_.Issue({.name = "server", .hosts = kThisHost}), "tulip"));
  CollectedLog log;
  const auto plane =
      NatsControlPlane::Connect({.url = Url(server),
                                 .cluster = "c",
                                 .logger = &log,
                                 .security = {.ca_file = folder_.path() + "/ca.pem",
                                              .credentials_file = folder_.path() + "/password"}});
  ASSERT_TRUE(plane.ok()) << plane.status();
  WatchLog watched;
  const auto watch = (*plane)->Watch(Table::kControl, "c", watched.callback());
  ASSERT_TRUE(watched.Await("done"));

  server.Reconfigure(settings(next.Issue({.name = "next-server", .hosts = kThisHost}), "daisy"));
  EXPECT_TRUE(log.Await("comes from an unknown authority")) << log.Text();
  install(next, "daisy");

  EXPECT_TRUE(watched.Await("done", 2)) << log.Text();
  EXPECT_STREQ(Name(Calls(**plane).Create("c.a", "1").outcome), "applied");
  EXPECT_EQ(log.Text().find("daisy"), std::string::npos) << log.Text();
}

// The client library would wait for such a server without a time limit.
TEST_F(NatsSecurityTest, AServerThatFallsSilentDuringTheHandshakeOrTheLoginIsGivenUp) {
  const SilentServer without_tls({}, /*tls=*/false);
  const SilentServer before_the_handshake;
  const SilentServer after_it(authority_.Issue({.name = "server", .hosts = kThisHost}));
  const NatsSecurity security{.ca_file = authority_.file()};

  auto connecting = std::async(std::launch::async,
                               [&] { return Connected(before_the_handshake.url(), security, 5s); });
  auto greeted =
      std::async(std::launch::async, [&] { return Connected(without_tls.url(), {}, 6s); });
  const Status login = Connected(after_it.url(), security, 5s);
  const Status handshake = connecting.get();
  const Status plain_login = greeted.get();

  EXPECT_TRUE(Says(handshake, "does not continue the TLS handshake")) << handshake;
  EXPECT_TRUE(Says(login, "the login failed")) << login;
  EXPECT_TRUE(Says(plain_login, "the login failed")) << plain_login;
}

TEST(NatsCredentialsTest, ATokenMayHaveAnEncodedColon) {
  const ConfiguredNatsServer server(R"(authorization { token: "to:ken" })");

  const auto plane = NatsControlPlane::Connect(
      {.url = "nats://to%3Aken@127.0.0.1:" + std::to_string(server.port()), .cluster = "c"});

  EXPECT_TRUE(plane.ok()) << plane.status();
}

TEST(NatsCredentialsTest, AUserMayHaveAnEncodedColon) {
  const ConfiguredNatsServer server(R"(authorization { user: "svc:shop", password: "p:w" })");

  const auto plane = NatsControlPlane::Connect(
      {.url = "nats://svc%3Ashop:p:w@127.0.0.1:" + std::to_string(server.port()), .cluster = "c"});

  EXPECT_TRUE(plane.ok()) << plane.status();
}

}  // namespace
}  // namespace quern::cluster
