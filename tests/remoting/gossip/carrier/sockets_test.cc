// The parts that need real sockets. They use loopback, or a network namespace of their own.

#include <fcntl.h>
#include <sched.h>

#include <absl/strings/match.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "carrier/expansion.h"
#include "carrier/network_carrier.h"
#include "discovery/discovery_limits.h"
#include "discovery/dns_resolver.h"
#include "io_test.h"
#include "name_server.h"
#include "quern/testing/status_matchers.h"
#include "recording_receiver.h"
#include "runtime/temp_folder.h"

namespace quern::gossip {
namespace {

using namespace std::chrono_literals;
using enum absl::StatusCode;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using testing::IsOk;
using testing::IsOkAndHolds;
using testing::StatusIs;

class DnsResolverTest : public IoTest {
 protected:
  void SetUp() override {
    io->Run([&] { server = std::make_unique<NameServer>(*io); });
    Use({});
  }
  void TearDown() override {
    io->Run([&] {
      resolver.reset();
      server.reset();
    });
  }

  void Use(DnsOptions options) {
    io->Run([&] {
      options.name_servers = {server->address()};
      resolver = NewDnsResolver(options, *io);
    });
  }

  StatusOr<Expansion> Expanded(const std::string& seed) {
    return Await<StatusOr<Expansion>>(
        [&](auto done) { Expand(MemberAddress::Parse(seed, 1).value(), *resolver, done); });
  }

  std::unique_ptr<NameServer> server;
  std::unique_ptr<Resolver> resolver;
};

TEST_F(DnsResolverTest, FindsAddressesOfBothFamiliesWithTheirLifetime) {
  io->Run([&] {
    server->AddAddress("shop.test", "::1");
    server->AddAddress("shop.test", "127.0.0.2");
  });

  EXPECT_THAT(Expanded("shop.test").value().addresses, ElementsAre("127.0.0.2:1", "[::1]:1"));
  EXPECT_EQ(Expanded("shop.test").value().ttl, 7s);
  Use({.prefer_ipv6 = true});
  EXPECT_THAT(Expanded("shop.test").value().addresses, ElementsAre("[::1]:1", "127.0.0.2:1"));
  EXPECT_THAT(Expanded("other.test"), StatusIs(kNotFound, HasSubstr("other.test")));
}

TEST_F(DnsResolverTest, ASearchContinuesAfterTheRootAndAfterABrokenDomain) {
  io->Run([&] {
    server->AddAddress("shop.test", "127.0.0.2");
    server->AddService("_g._tcp.test", 0, 0, 7, "shop.test");
    server->broken_domain = "broken.test";
  });
  setenv("RES_OPTIONS", "ndots:5", 1);

  for (const char* domain : {".", "broken.test"}) {
    setenv("LOCALDOMAIN", domain, 1);

    EXPECT_THAT(Expanded("shop.test").value().addresses, ElementsAre("127.0.0.2:1"));
    EXPECT_THAT(Expanded("srv+_g._tcp.test").value().addresses, ElementsAre("127.0.0.2:7"));
    EXPECT_THAT(std::string(Expanded("other.test").status().message()),
                HasSubstr(*domain == '.' ? "no usable record" : "SERVFAIL"));
    EXPECT_EQ(absl::StrContains(Expanded("other.test").status().message(), "TCP"), *domain != '.');
  }
  unsetenv("LOCALDOMAIN");
  unsetenv("RES_OPTIONS");
}

TEST_F(DnsResolverTest, AnAnswerLivesNoLongerThanItsAlias) {
  io->Run([&] {
    server->AddAddress("shop.test", "127.0.0.2");
    server->alias_ttl = 2;
  });

  EXPECT_EQ(Expanded("shop.test").value().ttl, 2s);
}

TEST_F(DnsResolverTest, OneFamilyIsEnoughIfQuestionsForTheOtherAreDropped) {
  io->Run([&] {
    server->AddAddress("shop.test", "127.0.0.2");
    server->drops_ipv6_questions = true;
  });

  for (const bool prefer_ipv6 : {false, true}) {
    Use({.prefer_ipv6 = prefer_ipv6, .timeout = 8s});
    const StatusOr<Expansion> expansion = Expanded("shop.test");

    ASSERT_THAT(expansion, IsOk());
    EXPECT_THAT(expansion->addresses, ElementsAre("127.0.0.2:1"));
  }
}

TEST_F(DnsResolverTest, OrdersServicesByPriorityAndWeight) {
  io->Run([&] {
    server->AddService("_g._tcp.test", 20, 0, 3, "a.test");
    server->AddService("_g._tcp.test", 10, 1, 2, "a.test");
    server->AddService("_g._tcp.test", 10, 60000, 1, "a.test");
    server->AddService("_g._tcp.test", 0, 0, 0, "a.test");
    server->AddService("_g._tcp.test", 0, 0, 4, ".");
    server->AddService("_g._tcp.test", 0, 0, 5, "gone.test");
    server->AddAddress("a.test", "127.0.0.2");
  });
  const Seeds expected = {"127.0.0.2:1", "127.0.0.2:2", "127.0.0.2:3"};
  int as_expected = 0;

  for (int i = 0; i < 10; ++i)
    as_expected += Expanded("srv+_g._tcp.test").value().addresses == expected;

  EXPECT_GE(as_expected, 9);
}

TEST_F(DnsResolverTest, AServerThatStallsOrLiesCausesAnErrorInTime) {
  using enum NameServer::Fault;
  Use({.timeout = 200ms});
  io->Run([&] {
    server->AddAddress("shop.test", "127.0.0.2");
    for (const char* ip : {"0.0.0.0", "224.0.0.1", "255.255.255.255", "::"})
      server->AddAddress("void.test", ip);
  });
  EXPECT_THAT(Expanded("void.test"), ::testing::Not(IsOk()));

  for (const auto fault : {kStall, kWrongId, kWrongName, kGarbage, kFailure}) {
    io->Run([&] { server->fault = fault; });
    EXPECT_THAT(std::string(Expanded("shop.test").status().message()),
                HasSubstr("cannot look up shop.test"))
        << static_cast<int>(fault);
  }
}

TEST_F(DnsResolverTest, TenThousandRecordsBecomeASample) {
  io->Run([&] {
    for (int i = 0; i < 10'000; ++i) {
      server->AddAddress("big.test",
                         "127.1." + std::to_string(i / 250) + "." + std::to_string(i % 250));
    }
  });

  const Expansion expansion = Expanded("big.test").value();
  io->Run([&] { server->counts_all_records = true; });

  EXPECT_EQ(expansion.addresses.size(), limits::kDnsRecordsMax);
  EXPECT_GT(expansion.omitted, 3000);
  EXPECT_THAT(Expanded("big.test"), ::testing::Not(IsOk()));
}

TEST_F(DnsResolverTest, LookupsAreBoundedAndEndWithTheResolver) {
  Use({.timeout = 1h});

  const Status status = Await<Status>([&](auto done) {
    server->fault = NameServer::Fault::kStall;
    for (size_t i = 0; i <= limits::kDnsLookupsMax; ++i) {
      resolver->Lookup(Resolver::Query::kAddresses, "a.test",
                       [done](auto got) { done(got.status()); });
    }
  });

  EXPECT_THAT(status, StatusIs(kResourceExhausted));
}

class CarrierOnSocketsTest : public DnsResolverTest {
 protected:
  void TearDown() override {
    io->Run([&] { carriers.clear(); });
    DnsResolverTest::TearDown();
  }

  Peer Add(const std::string& listen) {
    io->Run([&] {
      const remoting::ProcessId id = {static_cast<uint8_t>(carriers.size() + 1)};
      carriers.push_back(NetworkCarrier::Start({.listen = listen}, "shop", id, io->transport(),
                                               {*io, SystemClock(), SystemRandom(), NullLogger(),
                                                *resolver, io->datagrams()})
                             .value());
      carriers.back()->SetReceiver(Channel::kSwim, &receiver);
    });
    return carriers.back()->self();
  }

  // Sends a packet from the first carrier, and waits until one arrives or a reset is reported.
  void SendAndWait(const Peer& to, const std::string& bytes) {
    Await<bool>([&](auto done) {
      receiver.on_event = [done, called = false]() mutable {
        if (!std::exchange(called, true)) done(true);
      };
      carriers[0]->Send(to, Channel::kSwim, bytes);
    });
  }

  TransportStats Stats() {
    return Await<TransportStats>([&](auto done) { done(carriers[0]->stats()); });
  }

  RecordingReceiver receiver;
  std::vector<std::unique_ptr<NetworkCarrier>> carriers;
};

TEST_F(CarrierOnSocketsTest, UsesUdpAndTcpOnOnePort) {
  const Peer ann = Add("127.0.0.1:0");
  const Peer bob = Add("127.0.0.2:0");

  SendAndWait(bob, "small");
  EXPECT_EQ(receiver.last_sender, ann);
  SendAndWait(bob, std::string(100'000, 'x'));

  EXPECT_EQ(receiver.packets.size(), 2);
  EXPECT_EQ(Stats().datagrams_sent, 1);
  EXPECT_EQ(Stats().connections, 1);
}

TEST_F(CarrierOnSocketsTest, UsesWebSocketsAndUnixSockets) {
  const TempFolder folder;
  Add("127.0.0.1:0");

  SendAndWait(Add("http://127.0.0.1:0/gossip"), "web");
  SendAndWait(Add("unix:" + folder.path() + "/socket"), "unix");

  EXPECT_THAT(receiver.packets, ElementsAre("web", "unix"));
  EXPECT_EQ(Stats().datagrams_sent, 0);
}

// Moves the test and a new I/O thread into a network namespace with one cable, whose ends are both in
// it. Nothing else is reachable from there.
class InOwnNetworkTest : public CarrierOnSocketsTest {
 protected:
  void SetUp() override {
    home_ = ::open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC);
    if (::unshare(CLONE_NEWNET) != 0 || std::system("command -v ip >/dev/null") != 0) {
      GTEST_SKIP() << "needs the program ip, and the right to make network namespaces";
    }
    for (const std::string command :
         {"link set lo up", "link add near type veth peer name far", "link set far up",
          "link set near up", "address add 10.213.0.1/24 broadcast + dev near",
          "route add default dev near"}) {
      ASSERT_EQ(std::system(("ip " + command).c_str()), 0);
    }
    io = remoting::AsioIo::Start({.spin = {}, .beyond_loopback = true}).value();
    CarrierOnSocketsTest::SetUp();
  }
  void TearDown() override {
    CarrierOnSocketsTest::TearDown();
    ::setns(home_, CLONE_NEWNET);
    ::close(home_);
  }

 private:
  int home_ = -1;
};

TEST_F(InOwnNetworkTest, AClosedPortIsReportedAndCostsNoLaterDatagram) {
  Add("127.0.0.1:0");
  const Peer bob = Add("127.0.0.1:0");
  const Peer gone = Add("127.0.0.1:0");
  io->Run([&] { carriers.pop_back(); });

  Await<bool>([&](auto done) {
    receiver.on_event = [&, done] {
      if (receiver.packets.size() + receiver.resets.size() == 2) done(true);
    };
    carriers[0]->Send(gone, Channel::kSwim, "lost");
    carriers[0]->Send(bob, Channel::kSwim, "next");
  });

  EXPECT_THAT(receiver.resets, ElementsAre(gone));
  EXPECT_THAT(receiver.packets, ElementsAre("next"));
}

TEST_F(InOwnNetworkTest, UdpStaysOnThisMachineUnlessItIsAllowedToLeave) {
  struct Deaf : remoting::DatagramEvents {
    void OnDatagram(const std::string&, std::string_view) override {}
  } deaf;
  const auto guarded = remoting::AsioIo::Start({}).value();

  guarded->Run([&] {
    remoting::DatagramTransport& udp = *guarded->datagrams();
    const auto socket = udp.Bind({}, &deaf).value();
    EXPECT_THAT(udp.Bind({.address = "0.0.0.0:0"}, &deaf), StatusIs(kFailedPrecondition));
    EXPECT_THAT(udp.Bind({.address = socket->bound_address()}, &deaf), StatusIs(kUnavailable));
    EXPECT_THAT(socket->Send("10.213.0.1:9", "x"), StatusIs(kFailedPrecondition));
    EXPECT_THAT(socket->Send("[::1]:9", "x"), StatusIs(kInvalidArgument));
    EXPECT_THAT(socket->Send("shop.test:9", "x"), StatusIs(kInvalidArgument));
    EXPECT_THAT(socket->Send("127.0.0.1:9", std::string(70'000, 'x')), StatusIs(kOutOfRange));
  });
}

TEST_F(InOwnNetworkTest, AMulticastGroupIsNoBroadcastAddress) {
  const auto lan = LanDiscovery({.broadcast_address = "239.1.2.3"});

  EXPECT_TRUE(absl::IsInvalidArgument(StartProvider(*lan, "shop", "10.213.0.1:1")));
}

TEST_F(InOwnNetworkTest, ABroadcastFindsTheMembersOfTheSameCluster) {
  std::vector<std::shared_ptr<Discovery>> lan;
  for (const char* cluster : {"shop", "shop", "shop", "shop", "bank"}) {
    lan.push_back(lan.empty() ? LanDiscovery()
                              : LanDiscovery({.broadcast_address = "10.213.0.255"}));
    ASSERT_THAT(StartProvider(*lan.back(), cluster, "10.213.0.1:" + std::to_string(lan.size())),
                IsOk());
  }
  const auto others = ElementsAre("10.213.0.1:1", "10.213.0.1:2", "10.213.0.1:3");

  EXPECT_THAT(Find(*lan[0]),
              IsOkAndHolds(ElementsAre("10.213.0.1:2", "10.213.0.1:3", "10.213.0.1:4")));
  EXPECT_THAT(Find(*lan[4]), IsOkAndHolds(IsEmpty()));
  for (const int asker : {1, 2}) Find(*lan[asker]).IgnoreError();
  io->Run([&] {
    for (const int gone : {0, 1, 2, 4}) lan[gone]->Stop();
  });
  EXPECT_THAT(Find(*lan[3]), IsOkAndHolds(others));  // it has overheard their questions
  EXPECT_THAT(StartProvider(*LanDiscovery(), "shop", "127.0.0.1:1"), StatusIs(kFailedPrecondition));
  io->Run([&] { lan[3]->Stop(); });
}

}  // namespace
}  // namespace quern::gossip
