#include "quern/gossip/nats_discovery.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>

#include "cluster/nats/configured_nats_server.h"
#include "cluster/nats/nats_test_authority.h"
#include "cluster/nats/silent_server.h"
#include "io_test.h"
#include "quern/cluster/nats_server.h"
#include "quern/testing/status_matchers.h"
#include "remoting/inherited_descriptors.h"
#include "runtime/temp_folder.h"

namespace quern::gossip {
namespace {

using enum absl::StatusCode;
using cluster::ConfiguredNatsServer;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using testing::IsOk;
using testing::IsOkAndHolds;
using testing::StatusIs;

class NatsDiscoveryTest : public IoTest {
 protected:
  void TearDown() override {
    io->Run([&] { providers.clear(); });
  }

  // Returns a provider that is connected.
  Discovery& Add(const std::string& cluster, const std::string& address) {
    Discovery& provider = *providers.emplace_back(NatsDiscovery({.url = server->url()}));
    EXPECT_THAT(StartProvider(provider, cluster, address), IsOk());
    EXPECT_THAT(Find(provider), IsOk());
    return provider;
  }

  // Asks until there is an answer, because on a busy machine it may come too late for one question.
  Seeds FindAny(Discovery& provider) {
    StatusOr<Seeds> seeds = Seeds();
    for (int i = 0; i < 20 && (!seeds.ok() || seeds->empty()); ++i) seeds = Find(provider);
    return seeds.value();
  }

  // Returns the first error within `rounds` questions of a provider that no other one answers.
  Status FirstError(NatsDiscoveryOptions options, int rounds = 1) {
    io->Run([&] { providers.clear(); });
    options.connect_timeout = std::chrono::seconds(30);
    Discovery& provider = *providers.emplace_back(NatsDiscovery(std::move(options)));
    Status status = StartProvider(provider, "shop", "127.0.0.1:1");
    for (; rounds > 0 && status.ok(); --rounds) status = Find(provider).status();
    return status;
  }

  static std::string Url(const std::string& begin, uint16_t port) {
    return begin + "127.0.0.1:" + std::to_string(port);
  }

  const TempFolder folder;
  std::unique_ptr<cluster::NatsServer> server =
      cluster::NatsServer::Start({.data_folder = folder.path(), .insecure = true}).value();
  std::vector<std::shared_ptr<Discovery>> providers;
};

TEST_F(NatsDiscoveryTest, FindsAFewOtherMembersOfTheSameCluster) {
  Discovery& first = Add("my shop.*", "127.0.0.1:1");
  Discovery& bank = Add("bank", "127.0.0.1:2");
  Add("my shop.*", "127.0.0.1:3");

  EXPECT_THAT(FindAny(first), ElementsAre("127.0.0.1:3"));
  EXPECT_THAT(Find(bank), IsOkAndHolds(IsEmpty()));
  for (int i = 4; i < 12; ++i) Add("my shop.*", "127.0.0.1:" + std::to_string(i));
  EXPECT_LE(FindAny(first).size(), 4);
}

TEST_F(NatsDiscoveryTest, ChildProcessesInheritNoConnection) {
  const std::set<int> before = InheritedDescriptors();

  Add("shop", "127.0.0.1:1");

  EXPECT_EQ(InheritedDescriptors(), before);
}

TEST_F(NatsDiscoveryTest, ContinuesAfterTheServerWasDown) {
  Discovery& first = Add("shop", "127.0.0.1:1");
  const uint16_t port = server->port();

  server.reset();
  Find(first).IgnoreError();  // the client may not have noticed yet
  EXPECT_THAT(Find(first), StatusIs(kUnavailable));
  server =
      cluster::NatsServer::Start({.data_folder = folder.path(), .port = port, .insecure = true})
          .value();
  Add("shop", "127.0.0.1:2");

  EXPECT_THAT(FindAny(first), ElementsAre("127.0.0.1:2"));
}

// The address 0.0.0.0 counts as beyond loopback, and yet leads to the test's own server.
TEST_F(NatsDiscoveryTest, ATokenCrossesANetworkInClearTextOnlyOnRequest) {
  const std::string url = "nats://sesame@0.0.0.0:" + std::to_string(server->port());

  EXPECT_THAT(FirstError({.url = url}), StatusIs(kUnavailable, HasSubstr("allow_clear_text")));
  EXPECT_THAT(FirstError({.url = url, .allow_clear_text = true}), IsOk());
}

TEST_F(NatsDiscoveryTest, AServerThatHangsIsGivenUp) {
  Discovery& provider = Add("shop", "127.0.0.1:1");
  const int pid = server->pid();
  ASSERT_GT(pid, 0);

  kill(pid, SIGSTOP);
  Status found;
  // The threads of the server stop only once one of them has been scheduled to take the signal.
  for (int i = 0; i < 1000 && found.ok(); ++i) found = Find(provider).status();
  kill(pid, SIGCONT);

  EXPECT_THAT(found, StatusIs(kUnavailable));
}

TEST_F(NatsDiscoveryTest, APasswordMayBeEncodedOrHaveAnyCharacter) {
  const ConfiguredNatsServer guarded(R"(authorization { users = [
      {user: a, password: 'p"s\s'}, {user: b, password: 'p@s, s'}, {user: c, password: 'p%41'},
      {user: d, password: 'p@100%'}] })");

  for (const std::string login :
       {R"(a:p"s\s)", "a:p%22s%5cs", "b:p%40s%2C%20s", "c:p%41", "d:p@100%"}) {
    EXPECT_THAT(FirstError({.url = Url("nats://" + login + "@", guarded.port())}), IsOk()) << login;
  }
  EXPECT_THAT(FirstError({.url = Url("nats://a:wrong@", guarded.port())}),
              StatusIs(kPermissionDenied, HasSubstr("refuses the login")));
}

TEST_F(NatsDiscoveryTest, ATokenOrUserMayHaveAnEncodedColon) {
  const ConfiguredNatsServer by_token("authorization { token: 'to:ken' }");
  const ConfiguredNatsServer by_user("authorization { user: 'us:er', password: p }");

  EXPECT_THAT(FirstError({.url = Url("nats://to%3Aken@", by_token.port())}), IsOk());
  EXPECT_THAT(FirstError({.url = Url("nats://us%3Aer:p@", by_user.port())}), IsOk());
}

TEST_F(NatsDiscoveryTest, BlanksSeparateServersThatNeedNoScheme) {
  const ConfiguredNatsServer guarded("authorization { token: right }");

  EXPECT_THAT(FirstError({.url = Url("right@", guarded.port()) + Url(" wrong@", guarded.port())}),
              IsOk());
  EXPECT_THAT(FirstError({.url = Url("nats://user:pass word@", guarded.port())}),
              StatusIs(kInvalidArgument, HasSubstr("%20")));
}

TEST_F(NatsDiscoveryTest, AServerThatRefusesIsSkippedForAnother) {
  const ConfiguredNatsServer guarded("authorization { token: secret }");
  const std::string both = Url("nats://", guarded.port()) + "," + server->url();

  for (int i = 0; i < 8; ++i) EXPECT_THAT(FirstError({.url = both}), IsOk());
}

TEST_F(NatsDiscoveryTest, AForbiddenSubjectIsReported) {
  const ConfiguredNatsServer guarded(R"(authorization { users = [
      {user: a, password: p, permissions: {subscribe: "quern.>"}},
      {user: b, password: p, permissions: {subscribe: "_INBOX.>"}},
      {user: c, password: p, permissions: {publish: "_INBOX.>"}}] })");

  for (const std::string user : {"a", "b", "c"}) {
    EXPECT_THAT(FirstError({.url = Url("nats://" + user + ":p@", guarded.port())}, /*rounds=*/20),
                StatusIs(kPermissionDenied, HasSubstr("to quern.gossip.shop and _INBOX.>")));
  }
}

TEST_F(NatsDiscoveryTest, ARefusedCertificateIsExplained) {
  cluster::NatsTestAuthority authority(folder.path(), "authority");
  const ConfiguredNatsServer right(
      TlsSettings(authority.Issue({.name = "right", .hosts = "IP:127.0.0.1"})));
  const ConfiguredNatsServer other(
      TlsSettings(authority.Issue({.name = "other", .hosts = "DNS:nats.example"})));

  EXPECT_THAT(FirstError({.url = Url("tls://", right.port()), .ca_file = authority.file()}),
              IsOk());
  EXPECT_THAT(FirstError({.url = Url("tls://", right.port())}),
              StatusIs(kUnavailable, HasSubstr("unable to get local issuer")));
  EXPECT_THAT(FirstError({.url = Url("tls://", other.port()), .ca_file = authority.file()}),
              StatusIs(kUnavailable, HasSubstr("mismatch")));
}

TEST_F(NatsDiscoveryTest, TheCertificateHasToNameTheHostAndNotItsAddress) {
  cluster::NatsTestAuthority authority(folder.path(), "authority");
  const ConfiguredNatsServer named(
      TlsSettings(authority.Issue({.name = "named", .hosts = "DNS:localhost"})));
  const std::string url = "tls://localhost:" + std::to_string(named.port());

  EXPECT_THAT(FirstError({.url = url, .ca_file = authority.file()}), IsOk());
  EXPECT_THAT(FirstError({.url = url + "/", .ca_file = authority.file()}), IsOk());
}

TEST_F(NatsDiscoveryTest, AServerThatFallsSilentInTheHandshakeIsGivenUp) {
  const cluster::SilentServer silent;
  Discovery& provider = *providers.emplace_back(NatsDiscovery({.url = silent.url()}));
  ASSERT_THAT(StartProvider(provider, "shop", "127.0.0.1:1"), IsOk());

  EXPECT_THAT(Find(provider), StatusIs(kUnavailable, HasSubstr("does not continue the TLS")));
}

TEST_F(NatsDiscoveryTest, TheSchemeDemandsTlsInAnyLetterCase) {
  for (const std::string scheme : {"tls://", "TLS://"}) {
    EXPECT_THAT(FirstError({.url = Url(scheme, server->port())}),
                StatusIs(kUnavailable, HasSubstr("offers no TLS")));
  }
}

TEST_F(NatsDiscoveryTest, WrongOptionsFailTheStart) {
  for (const NatsDiscoveryOptions& options :
       {NatsDiscoveryOptions{.url = ""}, NatsDiscoveryOptions{.url = Url("tsl://", server->port())},
        NatsDiscoveryOptions{.url = Url("nats://user:pass,word@", server->port())},
        NatsDiscoveryOptions{.url = server->url(), .credentials_file = folder.path() + "/none"},
        NatsDiscoveryOptions{.url = server->url(), .subject = "a.>"},
        NatsDiscoveryOptions{.url = server->url(), .subject = "a.b."},
        NatsDiscoveryOptions{.url = server->url(), .ca_file = folder.path() + "/none"}}) {
    EXPECT_THAT(StartProvider(*NatsDiscovery(options), "shop", "127.0.0.1:1"),
                StatusIs(kInvalidArgument));
  }
}

}  // namespace
}  // namespace quern::gossip
