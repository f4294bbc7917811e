// Whole members on loopback, with each transport and with discovery by DNS.

#include <fstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "io_test.h"
#include "name_server.h"
#include "quern/gossip/gossip.h"
#include "quern/testing/status_matchers.h"
#include "runtime/temp_folder.h"

namespace quern::gossip {
namespace {

using namespace std::chrono_literals;
using testing::IsOk;
using testing::IsOkAndHolds;

class RealClusterTest : public IoTest {
 protected:
  void SetUp() override {
    io->Run([&] { dns = std::make_unique<NameServer>(*io); });
    std::ofstream(folder.path() + "/keys") << remoting::NewKey().value();
  }
  void TearDown() override {
    members.clear();
    io->Run([&] { dns.reset(); });
  }

  Gossip& Add(TransportOptions transport, Seeds seeds = {}) {
    transport.security.key_file = folder.path() + "/keys";
    transport.name_servers = {dns->address()};
    members.push_back(Gossip::Start({.transport = std::move(transport),
                                     .discovery = {.seeds = std::move(seeds), .retry_max = 1s},
                                     .expected_members = 3,
                                     .logger = &NullLogger()})
                          .value());
    members.back()->On<int>([](int number) { return number + 1; });
    return *members.back();
  }

  void ExpectThatAllReachEachOther() {
    for (const auto& member : members)
      ASSERT_THAT(member->WaitForMembers(members.size(), 20s), IsOk());
    for (const auto& member : members) {
      for (const Member& peer : member->Peers())
        EXPECT_THAT(member->Request<int>(peer.id, 1), IsOkAndHolds(2));
    }
  }

  static std::string PortOf(const Gossip& member) {
    return member.address().substr(member.address().rfind(':') + 1);
  }

  const TempFolder folder;
  std::unique_ptr<NameServer> dns;
  std::vector<std::unique_ptr<Gossip>> members;
};

TEST_F(RealClusterTest, ThreeLoopbackAddressesBehindOneNameFormACluster) {
  const std::string port = PortOf(Add({.listen = "127.0.0.1:0"}, {"shop.test"}));
  Add({.listen = "127.0.0.2:" + port}, {"shop.test"});
  Add({.listen = "127.0.0.3:" + port}, {"shop.test"});

  io->Run([&] {
    for (const char* ip : {"127.0.0.1", "127.0.0.2", "127.0.0.3"}) dns->AddAddress("shop.test", ip);
  });

  ExpectThatAllReachEachOther();
}

TEST_F(RealClusterTest, MembersThatAdvertiseNamesAreFoundByServiceRecords) {
  io->Run([&] { dns->AddAddress("host.test", "127.0.0.1"); });
  const std::string port = PortOf(Add({.advertise = "host.test"}));
  io->Run([&] { dns->AddService("_g._tcp.test", 0, 0, std::stoul(port), "host.test"); });

  Add({.advertise = "host.test"}, {"srv+_g._tcp.test"});
  Add({}, {"srv+_g._tcp.test"});

  ExpectThatAllReachEachOther();
}

TEST_F(RealClusterTest, OneClusterMixesUdpStreamsOnlyAndWebSockets) {
  const std::string seed = Add({.listen = "ws://127.0.0.1:0/gossip"}).address();

  Add({.streams_only = true}, {seed});
  Add({}, {seed});

  ExpectThatAllReachEachOther();
}

}  // namespace
}  // namespace quern::gossip
