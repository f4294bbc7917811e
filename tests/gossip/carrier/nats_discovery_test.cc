#include "quern/gossip/nats_discovery.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "io_test.h"
#include "quern/cluster/nats_server.h"
#include "quern/testing/status_matchers.h"
#include "remoting/inherited_descriptors.h"
#include "runtime/temp_folder.h"

namespace quern::gossip {
namespace {

using enum absl::StatusCode;
using ::testing::ElementsAre;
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

  const TempFolder folder;
  std::unique_ptr<cluster::NatsServer> server =
      cluster::NatsServer::Start({.data_folder = folder.path()}).value();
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
  server = cluster::NatsServer::Start({.data_folder = folder.path(), .port = port}).value();
  Add("shop", "127.0.0.1:2");

  EXPECT_THAT(FindAny(first), ElementsAre("127.0.0.1:2"));
}

TEST_F(NatsDiscoveryTest, WrongOptionsFailTheStart) {
  for (const NatsDiscoveryOptions& options :
       {NatsDiscoveryOptions{.url = ""},
        NatsDiscoveryOptions{.url = server->url(), .subject = "a.>"},
        NatsDiscoveryOptions{.url = server->url(), .ca_file = folder.path() + "/none"}}) {
    EXPECT_THAT(StartProvider(*NatsDiscovery(options), "shop", "127.0.0.1:1"),
                StatusIs(kInvalidArgument));
  }
}

}  // namespace
}  // namespace quern::gossip
