#include "carrier/network_carrier.h"

#include <gmock/gmock.h>

#include "carrier/carrier_limits.h"
#include "carrier_world.h"
#include "quern/remoting/internal/link.h"
#include "quern/remoting/streams.h"
#include "quern/testing/status_matchers.h"
#include "remoting/security/secret_files.h"

namespace quern::gossip {
namespace {

using namespace std::chrono_literals;
using enum absl::StatusCode;
using remoting::ProbeResult;
using remoting::SecretFiles;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using testing::IsOk;
using testing::IsOkAndHolds;
using ::testing::Pair;
using testing::StatusIs;
using NetworkCarrierTest = CarrierWorld;

std::string Key(uint8_t number) { return SecretFiles::KeyLine("node", number); }

TEST_F(NetworkCarrierTest, WhatExceedsADatagramTakesAConnection) {
  Host& ann = Add();
  Host& bob = Add();
  const std::string fits(ann->datagram_bytes_max(), 'x');

  Send(ann, bob->self(), fits);
  EXPECT_EQ(ann->stats().connections, 0);
  Send(ann, bob->self(), fits + "x");

  EXPECT_THAT(bob.packets, ElementsAre(fits, fits + "x"));
  EXPECT_EQ(bob.last_sender, (Peer{"tcp://" + ann->self().address, ann->self().process_id}));
  EXPECT_THAT(datagrams.sent, ElementsAre(::testing::SizeIs(1400)));
}

TEST_F(NetworkCarrierTest, AMemberWithStreamsOnlyMixesWithOthers) {
  Host& ann = Add();
  Host& bob = Add({.streams_only = true});

  Send(ann, bob->self(), "ping");
  Send(bob, bob.last_sender, "ack");
  Send(ann, ann.last_sender, "answer to the ack");

  EXPECT_THAT(bob->self().address, ::testing::StartsWith("tcp://"));
  EXPECT_THAT(ann.packets, ElementsAre("ack"));
  EXPECT_THAT(datagrams.sent, IsEmpty());
  EXPECT_EQ(bob->stats().connections, 1);
}

TEST_F(NetworkCarrierTest, ReliablePacketsOfAnySizeKeepTheirOrder) {
  Host& ann = Add();
  Host& bob = Add();
  const std::vector<std::string> packets = {"a", std::string(ann->packet_bytes_max(), 'b'), "",
                                            "c"};

  for (const std::string& packet : packets) {
    ASSERT_THAT(ann->SendReliable(bob->self(), kChannel, packet), IsOk());
  }
  time.RunFor(1s);

  EXPECT_TRUE(bob.packets == packets);
  EXPECT_THAT(ann->SendReliable(bob->self(), kChannel, packets[1] + "b"),
              StatusIs(kInvalidArgument));
}

TEST_F(NetworkCarrierTest, ACallGetsTheAnswerOrSaysWhyNot) {
  Host& ann = Add();
  Host& bob = Add();

  EXPECT_THAT(Call(ann, bob.AnyId()), IsOkAndHolds("re:x"));
  EXPECT_THAT(Call(ann, bob->self(), "fail"), StatusIs(kNotFound, "no such thing"));
  EXPECT_EQ(ann->stats().connections, 1);
  EXPECT_THAT(Call(ann, bob->self(), "drop"), StatusIs(kAborted));
  EXPECT_THAT(Call(ann, bob->self(), "hold"), StatusIs(kDeadlineExceeded));
  EXPECT_THAT(Call(ann, bob->self(), std::string(ann->packet_bytes_max(), 'x')),
              StatusIs(kOutOfRange));
  EXPECT_THAT(Call(ann, {bob->self().address, {9}}), StatusIs(kUnavailable));
  bob->SetReceiver(kChannel, nullptr);
  EXPECT_THAT(Call(ann, bob->self()), StatusIs(kUnavailable));
  net.CutBoth("1", "2");
  EXPECT_THAT(Call(bob, ann->self()), StatusIs(kUnavailable));
}

TEST_F(NetworkCarrierTest, ACallThatTimesOutBeforeItsConnectionOpensIsNeverSent) {
  Host& ann = Add();
  Host& bob = Add();
  Status status;

  ann->Call(bob->self(), kChannel, "hold", 1us, [&](auto reply) { status = reply.status(); });
  time.RunFor(1s);

  EXPECT_THAT(status, StatusIs(kUnavailable));
  EXPECT_THAT(bob.held, IsEmpty());
}

TEST_F(NetworkCarrierTest, AtRestNoConnectionStaysOpenAndNoResetIsReported) {
  Host& ann = Add();
  for (int i = 0; i < 10; ++i) ASSERT_THAT(Call(ann, Add()->self()), IsOk());
  ASSERT_EQ(ann->stats().connections, 10);

  time.RunFor(6s);
  const uint64_t bytes = ann->stats().stream_bytes_sent;
  time.RunFor(60s);

  EXPECT_EQ(net.streams(), 0);
  EXPECT_EQ(ann->stats().stream_bytes_sent, bytes);
  for (const Host& host : hosts) EXPECT_THAT(host.resets, IsEmpty());
}

TEST_F(NetworkCarrierTest, WithStreamsOnlyConnectionsDependOnTheTrafficAndNotOnTheCluster) {
  for (int i = 0; i <= 100; ++i) Add({.streams_only = true});
  uint64_t most = 0;

  for (size_t i = 1; i <= 100; ++i) {
    hosts[0]->Send(hosts[i]->self(), kChannel, "ping");
    time.RunFor(500ms);
    most = std::max(most, hosts[0]->stats().connections);
    ASSERT_THAT(hosts[i].packets, ElementsAre("ping"));
  }

  EXPECT_LE(most, 12);
}

TEST_F(NetworkCarrierTest, ASlowAnswerKeepsItsConnectionOpen) {
  Host& ann = Add();
  Host& bob = Add();
  StatusOr<std::string> answer;
  ann->Call(bob->self(), kChannel, "hold", 5min, [&](auto reply) { answer = reply; });

  time.RunFor(1min);
  bob.held.at(0)("late");
  time.RunFor(1s);

  EXPECT_THAT(answer, IsOkAndHolds("late"));
}

TEST_F(NetworkCarrierTest, TheEndOfAProcessIsReportedAndProved) {
  Host& ann = Add();
  Host& bob = Add();
  const Peer gone = bob->self();
  Status status;
  ann->Call(gone, kChannel, "hold", 1h, [&](auto reply) { status = reply.status(); });
  ASSERT_EQ(Probe(ann, gone), ProbeResult::kSameProcess);

  net.Kill("2");
  bob.carrier.reset();
  Send(ann, gone, "ping");

  EXPECT_THAT(status, StatusIs(kDeadlineExceeded, HasSubstr("outcome unknown")));
  EXPECT_THAT(ann.resets, ElementsAre(gone, gone));  // by the connection and by the datagram
  EXPECT_EQ(Probe(ann, gone), ProbeResult::kRefused);
  Add({.listen = gone.address});
  EXPECT_EQ(Probe(ann, gone), ProbeResult::kOtherProcess);
}

TEST_F(NetworkCarrierTest, ACallbackMayStopTheCarrier) {
  Host& ann = Add();
  Host& bob = Add();
  int calls = 0;
  for (int i = 0; i < 2; ++i) {
    ann->Call(bob->self(), kChannel, "hold", 1h, [&](auto) {
      ++calls;
      ann->Stop();
    });
  }
  bob.on_event = [&] { bob->Stop(); };

  ASSERT_THAT(ann->SendReliable(bob->self(), kChannel, "stop"), IsOk());
  time.RunFor(1s);

  EXPECT_EQ(calls, 1);
  EXPECT_THAT(ann->SendReliable(bob->self(), kChannel, "x"), StatusIs(kUnavailable));
}

TEST_F(NetworkCarrierTest, QueuesAndConnectionsAreBounded) {
  Host& ann = Add();
  const Peer silent = Add()->self();
  const std::string megabyte(1 << 20, 'x');
  const auto send_to = [&](size_t number) {
    return ann->SendReliable({"127.0.0.1:" + std::to_string(number), {}}, kChannel, "x");
  };

  for (int i = 0; i < 16; ++i) ASSERT_THAT(ann->SendReliable(silent, kChannel, megabyte), IsOk());
  for (size_t i = 1; i < limits::kDialledLinksMax; ++i) ASSERT_THAT(send_to(i), IsOk());
  ann->Send(silent, kChannel, megabyte);

  EXPECT_THAT(ann->SendReliable(silent, kChannel, "x"), StatusIs(kResourceExhausted));
  EXPECT_THAT(send_to(limits::kDialledLinksMax), StatusIs(kResourceExhausted));
  EXPECT_THAT(ann->stats().dropped, ElementsAre(Pair("backlog", 1)));
}

TEST_F(NetworkCarrierTest, OutstandingCallsAreBounded) {
  Host& ann = Add();
  const Peer bob = Add()->self();

  for (size_t i = 0; i < limits::kLinkCallsMax; ++i) ann->Call(bob, kChannel, "", 1h, [](auto) {});

  EXPECT_THAT(Call(ann, bob), StatusIs(kResourceExhausted));
}

TEST_F(NetworkCarrierTest, NamesAndThePacketsThatWaitForThemAreBounded) {
  Host& ann = Add();
  Host& bob = Add({.listen = "127.0.0.2:7000", .advertise = "bob.shop"});
  resolver.records["bob.shop"] = {{"127.0.0.2"}};

  for (size_t i = 0; i <= limits::kNameWaitersMax; ++i) ann->Send(bob->self(), kChannel, "x");
  time.RunFor(FakeResolver::kTtl);
  for (size_t i = 0; i < limits::kNamesMax; ++i) {
    ann->Send({"m" + std::to_string(i) + ".shop:1", {}}, kChannel, "x");
  }
  resolver.stalls = {"bob.shop"};
  Send(ann, bob->self(), "waits, because its name was forgotten");

  EXPECT_EQ(bob.packets.size(), limits::kNameWaitersMax);
}

TEST_F(NetworkCarrierTest, TellsItsOwnAddressFromAnotherProcessWithItsId) {
  Host& ann = Add();
  Host& twin = Add({}, "shop", 1);

  EXPECT_THAT(Call(ann, ann.AnyId()), StatusIs(kAlreadyExists));
  EXPECT_THAT(Call(ann, twin.AnyId()), StatusIs(kFailedPrecondition, HasSubstr("its own id")));
  Send(twin, ann.AnyId(), "x");

  EXPECT_THAT(ann->stats().dropped, ElementsAre(Pair("duplicate_id", 2)));
  EXPECT_EQ(ann.log.Count("give each member its own id"), 1);
}

TEST_F(NetworkCarrierTest, TwoClustersOnOnePortStayApart) {
  Host& ann = Add();
  Host& bank = Add({}, "bank");

  for (int i = 0; i < 3; ++i) {
    EXPECT_THAT(Call(bank, ann.AnyId()), StatusIs(kUnavailable, HasSubstr("cluster")));
    Send(bank, ann->self(), "x");
  }
  time.RunFor(2s);

  EXPECT_THAT(ann.packets, IsEmpty());
  EXPECT_THAT(ann->stats().dropped,
              ElementsAre(Pair("connection_cluster_id", 3), Pair("other_cluster", 3)));
  EXPECT_EQ(ann.log.Count("correct the name of the cluster"), 2);  // once per kind
}

TEST_F(NetworkCarrierTest, BadDatagramsAreDroppedCountedAndLoggedOnce) {
  const SecretFiles files;
  Host& ann = Add({.security = files.Keys("a", Key(1))});
  Host& bob = Add({.security = files.Keys("a", Key(1))});
  Host& wrong = Add({.security = files.Keys("b", Key(2))});
  Host& keyless = Add();
  Send(ann, bob->self(), "x");
  const std::string good = datagrams.sent.back();
  std::string flipped = good;
  flipped.back() ^= 1;
  time.RunFor(10s);

  for (int i = 0; i < 5; ++i) {
    for (const std::string& bad : {good, flipped, good.substr(0, 20), std::string("GET /")}) {
      datagrams.Inject("127.0.0.1:9", bob->self().address, bad);
    }
    Send(wrong, bob->self(), "x");
    Send(keyless, bob->self(), "x");
  }

  EXPECT_THAT(bob.packets, ElementsAre("x"));
  EXPECT_THAT(bob->stats().dropped,
              ElementsAre(Pair("damaged", 5), Pair("foreign", 5), Pair("not_sealed", 5),
                          Pair("replayed", 5), Pair("truncated", 5), Pair("unknown_key", 5)));
  EXPECT_EQ(bob.log.lines().size(), 6);
  EXPECT_THAT(Call(wrong, bob.AnyId()), StatusIs(kUnavailable, HasSubstr("key")));
  EXPECT_THAT(Call(keyless, bob.AnyId()), StatusIs(kUnavailable, HasSubstr("tls_mismatch")));
  time.RunFor(2s);
  EXPECT_EQ(keyless.log.Count("give all members the same key"), 1);
}

TEST_F(NetworkCarrierTest, KeysRotateWithoutLoss) {
  const SecretFiles files;
  Host& ann = Add({.security = files.Keys("a", Key(1)), .idle_timeout = 10ms});
  Host& bob = Add({.security = files.Keys("b", Key(1)), .idle_timeout = 10ms});
  Host& behind = Add({.security = files.Keys("c", Key(1))});
  size_t sent = 0;

  for (const std::string& ring : {Key(1) + Key(2), "# new\n" + Key(2) + Key(1), Key(2)}) {
    for (const char* file : {"a", "b"}) {
      files.Write(file, ring);
      for (int i = 0; i < 12; ++i, ++sent) {
        Send(ann, bob->self(), "x");
        Send(bob, ann->self(), "x");
        ASSERT_THAT(Call(ann, bob->self()), IsOk());
        time.RunFor(100ms);
      }
    }
  }
  Send(behind, ann->self(), "expired");

  EXPECT_EQ(ann.packets.size(), sent);
  EXPECT_EQ(bob.packets.size(), sent);
  EXPECT_THAT(ann->stats().dropped, ElementsAre(Pair("unknown_key", 1)));
}

TEST_F(NetworkCarrierTest, ABrokenKeyFileLeavesTheOldKeysInUse) {
  const SecretFiles files;
  Host& ann = Add({.security = files.Keys("a", "\xEF\xBB\xBF" + Key(1) + "\r\n")});
  Host& bob = Add({.security = files.Keys("b", Key(1))});

  files.Write("a", "quern-key:node:oops");
  time.RunFor(2s);
  Send(ann, bob->self(), "x");

  EXPECT_THAT(bob.packets, ElementsAre("x"));
  EXPECT_EQ(ann.log.Count("the old keys stay"), 1);
}

TEST_F(NetworkCarrierTest, APassphraseProtectsDatagramsAndConnections) {
  Host& ann = Add({.passphrases = {"open sesame"}, .cipher = CipherSuite::kChaCha20Poly1305});
  Host& bob = Add({.passphrases = {"the next one", "open sesame"}});

  Send(ann, bob->self(), "x");
  Send(bob, ann->self(), "x");

  EXPECT_THAT(bob.packets, ElementsAre("x"));
  EXPECT_THAT(Call(ann, bob->self()), IsOk());
  EXPECT_THAT(ann->stats().dropped, ElementsAre(Pair("unknown_key", 1)));
  EXPECT_THAT(Call(bob, ann->self()), StatusIs(kUnavailable, HasSubstr("key")));
}

TEST_F(NetworkCarrierTest, CertificatesWithoutAKeySendNoDatagrams) {
  SecretFiles files;
  Host& ann = Add({.security = files.Certificates("quern://shop/node/ann")});
  Host& bob = Add({.security = files.Certificates("quern://shop/node")});

  Send(ann, bob->self(), "x");

  EXPECT_THAT(bob.packets, ElementsAre("x"));
  EXPECT_THAT(datagrams.sent, IsEmpty());
}

TEST_F(NetworkCarrierTest, TheKeyOfAClientMakesNoMember) {
  const SecretFiles files;
  const std::string web = SecretFiles::KeyLine("web", 2);
  Host& ann = Add({.security = files.Keys("a", Key(1) + web)});
  Host& renamed = Add({.security = files.Keys("b", Key(2))});

  Send(renamed, ann->self(), "x");

  EXPECT_THAT(ann.packets, IsEmpty());
  EXPECT_THAT(Call(renamed, ann->self()), StatusIs(kUnavailable));
  EXPECT_THAT(TryAdd({.security = files.Keys("c", web)}),
              StatusIs(kNotFound, HasSubstr("role node")));
}

TEST_F(NetworkCarrierTest, BeyondLoopbackItNeedsAKeyOrInsecure) {
  EXPECT_THAT(TryAdd({.listen = "0.0.0.0:7946"}),
              StatusIs(kFailedPrecondition, HasSubstr("insecure")));
  EXPECT_THAT(TryAdd({.listen = "ws://10.0.0.1/x"}), StatusIs(kFailedPrecondition));
  EXPECT_THAT(TryAdd({.listen = "10.0.0.1:7946", .security = {.insecure = true}}), IsOk());
}

TEST_F(NetworkCarrierTest, WrongOptionsAreNamed) {
  const auto refused = [](const char* text) { return StatusIs(kInvalidArgument, HasSubstr(text)); };

  EXPECT_THAT(TryAdd({.listen = "127.0.0.1:99999"}), refused("listen"));
  EXPECT_THAT(TryAdd({.advertise = "0.0.0.0:7946"}), refused("no member can dial"));
  EXPECT_THAT(TryAdd({.datagram_bytes_max = 100}), refused("512 to 65000"));
  EXPECT_THAT(TryAdd({.passphrases = {"short"}}), refused("8 bytes"));
  EXPECT_THAT(TryAdd({.cipher = CipherSuite{9}}), refused("cipher"));
  EXPECT_THAT(TryAdd({.name_servers = {"dns.shop"}}), refused("write IP"));
  EXPECT_THAT(TryAdd({.security = {.key_file = "/nonexistent"}}), StatusIs(kNotFound));
}

TEST_F(NetworkCarrierTest, AFreePortIsFreeForBothProtocols) {
  datagrams.taken_ports = 2;
  EXPECT_THAT(TryAdd({}), IsOk());
  datagrams.taken_ports = 1;
  EXPECT_THAT(TryAdd({.listen = "127.0.0.1:7946"}), StatusIs(kUnavailable, HasSubstr("taken")));
}

TEST_F(NetworkCarrierTest, AMemberIsReachedByWayOfTheAddressAtWhichItWasJoined) {
  Host& ann = Add();
  Host& bob = Add({.listen = "127.0.0.1:7000", .advertise = "127.9.9.9:7000"});
  ASSERT_THAT(Call(ann, {"127.0.0.1:7000", {}}), IsOk());

  time.RunFor(10min);
  Send(ann, bob->self(), "x");

  EXPECT_THAT(bob.packets, ElementsAre("x"));
  EXPECT_EQ(Probe(ann, bob->self()), ProbeResult::kSameProcess);
}

TEST_F(NetworkCarrierTest, AnAdvertisedNameIsLookedUpAgainButNeverDelaysAPacket) {
  Host& ann = Add();
  Host& bob = Add({.listen = "127.0.0.2:7000", .advertise = "Bob.shop"});
  const Peer name = bob->self();
  resolver.records["bob.shop"] = {{"127.0.0.2"}};
  ASSERT_THAT(Call(ann, {"127.0.0.2:7000", {}}), IsOk());  // a route that proves needless

  resolver.stalls = {"bob.shop"};
  for (int i = 0; i < 60; ++i) {
    time.RunFor(1s);
    Send(ann, name, "x");
    ASSERT_EQ(bob.packets.size(), i + 1);
  }
  resolver.stalls.clear();
  resolver.records["bob.shop"] = {{"127.0.0.3"}};
  bob.carrier.reset();
  Host& moved = Add({.listen = "127.0.0.3:7000", .advertise = "bob.shop"}, "shop", 2);
  for (int i = 0; i < 10 && moved.packets.empty(); ++i) {
    time.RunFor(1s);
    Send(ann, name, "x");
  }

  EXPECT_EQ(name.address, "bob.shop:7000");
  EXPECT_GT(datagrams.sent.size(), 60);
  EXPECT_THAT(moved.packets, ElementsAre("x"));
  EXPECT_LT(resolver.lookups, 20);
  EXPECT_EQ(ann.log.Count("last known address"), 1);
}

TEST_F(NetworkCarrierTest, AnAdvertisedServiceIsReachedAtTheTargetThatAnswers) {
  Host& ann = Add();
  Host& bob = Add({.listen = "127.0.0.2:7000", .advertise = "srv+_bob._tcp.shop"});
  resolver.records = {{"_bob._tcp.shop", {{"host", 6000}, {"host", 7000}}},
                      {"host", {{"127.0.0.2"}}}};

  EXPECT_THAT(Call(ann, bob->self()), IsOk());
  Send(ann, bob->self(), "x");

  EXPECT_THAT(bob.packets, ElementsAre("x"));
  EXPECT_EQ(datagrams.sent.size(), 1);
  EXPECT_EQ(Probe(ann, {"unknown.shop:1", {9}}), ProbeResult::kInconclusive);
}

// The handler of a Network that has another owner, as that of a cluster's node has.
struct OtherOwner : remoting::NetworkHandler {
  void OnUserMessage(const remoting::NodeIdentity&, remoting::UserMessage, ReplyUser) override {}
  void OnSystemMessage(const remoting::NodeIdentity&, remoting::SystemBody, ReplySystem) override {}
  void OnSessionUp(const remoting::NodeIdentity&) override { ++sessions; }
  void OnSessionDown(const remoting::SessionEnd&) override {}
  void OnHigherViewVersion(const remoting::NodeIdentity&, uint64_t) override {}
  Status AdmitPeer(const remoting::NodeIdentity&) override { return absl::OkStatus(); }

  int sessions = 0;
};

TEST_F(NetworkCarrierTest, SharesTheNetworkOfANodeWithItsStreams) {
  Host& ann = Add();
  OtherOwner owner;
  const auto transport = net.NewTransport("node", *executor);
  remoting::Network::Options options;
  options.identity.cluster_id = "shop";
  options.identity.process_id = {7};
  const auto network =
      remoting::Network::Start(options, *transport, *executor, time, *random, &owner).value();
  Host node;
  node.carrier = NetworkCarrier::Attach({}, *network, PartsFor(node)).value();
  node->SetReceiver(kChannel, &node);
  const auto wait = [&](Duration, const remoting::Streams::Arm&) { return time.Step(); };
  remoting::Streams dialling({.wait = wait, .clock = &time});
  remoting::Streams listening({.wait = wait, .clock = &time});
  dialling.Attach({ann->links(), ann->identity(), *executor, *ann.transport});
  listening.Attach({node->links(), node->identity(), *executor, *transport});
  const auto listener = listening.Listen("backup");

  Send(ann, node->self(), "x");

  EXPECT_THAT(node.packets, ElementsAre("x"));
  EXPECT_THAT(Call(ann, node->self()), IsOkAndHolds("re:x"));
  EXPECT_THAT(dialling.Open(node->self(), "backup").status(), IsOk());
  EXPECT_THAT(dialling.Open(node->self(), "other").status(), StatusIs(kNotFound));
  EXPECT_EQ(owner.sessions, 0);
  dialling.Detach();
  listening.Detach();
}

TEST_F(NetworkCarrierTest, AMalformedFrameEndsItsConnectionAlone) {
  Host& ann = Add();
  Host& bob = Add();
  std::unique_ptr<remoting::Link> link;
  ann->links().Dial(bob->self(), [&](auto dialled) { link = *std::move(dialled); });
  time.RunFor(10ms);

  const std::string_view frame = "G!";
  link->Send({&frame, 1}, remoting::Link::Compress::kNo);
  time.RunFor(10ms);

  EXPECT_THAT(bob->stats().dropped, ElementsAre(Pair("malformed_frame", 1)));
  EXPECT_EQ(bob->stats().connections, 0);
  EXPECT_THAT(Call(ann, bob->self()), IsOk());
}

}  // namespace
}  // namespace quern::gossip
