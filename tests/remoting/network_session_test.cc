// Sessions, probes, view versions and the end of a Network.

#include <chrono>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/remoting/network.h"
#include "sim_cluster.h"

namespace quern::remoting {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using namespace std::chrono_literals;

TEST(NetworkSessionTest, ASystemCallIsAnswered) {
  auto [cluster, a, b] = TwoPeers();
  StatusOr<SystemBody> answer = absl::UnknownError("none yet");

  a.network->SendSystem(b.address(), {.type = "test.Note", .bytes = "n"});
  a.network->CallSystem(b.address(), {.type = "test.Join", .bytes = "j"}, 1s,
                        [&](StatusOr<SystemBody> reply) { answer = std::move(reply); });
  cluster.time.RunFor(100ms);

  ASSERT_TRUE(answer.ok()) << answer.status();
  EXPECT_EQ(answer->type, "test.JoinReply");
  ASSERT_EQ(b.system_received.size(), 2u);
  EXPECT_EQ(b.system_received[0].type, "test.Note");
}

TEST(NetworkSessionTest, ASessionIsReopenedAfterAReset) {
  auto [cluster, a, b] = TwoPeers();
  a.network->KeepSession(b.address());
  cluster.time.RunFor(1s);

  cluster.net.Reset("a", "b");
  cluster.time.RunFor(1s);

  EXPECT_THAT(a.events, ElementsAre("up b", "down b reset none", "up b"));
  EXPECT_THAT(b.events, ElementsAre("up a", "down a reset none", "up a"));
}

TEST(NetworkSessionTest, TwoNodesThatKeepASessionWithEachOtherReportItOnce) {
  auto [cluster, a, b] = TwoPeers();
  a.network->KeepSession(b.address());
  b.network->KeepSession(a.address());
  cluster.time.RunFor(1s);
  EXPECT_THAT(a.events, ElementsAre("up b"));

  cluster.Kill(b);
  cluster.time.RunFor(1s);

  ASSERT_EQ(a.events.size(), 2u);
  EXPECT_THAT(a.events[1], ::testing::AnyOf("down b reset none", "down b fin none"));
}

TEST(NetworkSessionTest, AClientThatKeepsASessionIsReachedOnBothLanes) {
  SimCluster cluster(1);
  SimPeer& node = cluster.Add("node");
  SimPeer& client = cluster.Add("client", [](auto& options) {
    options.listen_address = "";
    options.identity.role = NodeRole::kClient;
  });
  const PeerAddress client_address{"", client.identity.process_id};
  client.network->KeepSession(node.address());
  cluster.time.RunFor(1s);
  Outcome first, second, third;

  node.network->Ask(client_address, Letter("first", cluster.time.Now() + 1s), first.Take());
  cluster.time.RunFor(100ms);
  cluster.net.Reset("node", "client");
  cluster.time.RunFor(1s);
  node.network->Ask(client_address, Letter("second", cluster.time.Now() + 1s), second.Take());
  cluster.time.RunFor(100ms);
  cluster.Kill(client);
  cluster.time.RunFor(1s);
  node.network->Ask(client_address, Letter("third", cluster.time.Now() + 1s), third.Take());
  cluster.time.RunFor(100ms);

  EXPECT_EQ(first.reply.body, "re: first") << first.reply.status;
  EXPECT_EQ(second.reply.body, "re: second") << second.reply.status;
  EXPECT_TRUE(absl::IsUnavailable(third.reply.status)) << third.reply.status;
}

TEST(NetworkSessionTest, ATellToAClientIsAcceptedOnlyWhileItIsConnected) {
  SimCluster cluster(1);
  SimPeer& node = cluster.Add("node");
  SimPeer& client = cluster.Add("client", [](auto& options) {
    options.listen_address = "";
    options.identity.role = NodeRole::kClient;
  });
  std::vector<TellResult> results;
  const auto tell = [&](const std::string& body) {
    cluster.time.RunFor(1s);
    results.push_back(node.network->Tell({"", client.identity.process_id}, Letter(body)));
    cluster.time.RunFor(1s);
  };

  tell("too early");
  client.network->KeepSession(node.address());
  tell("connected");
  cluster.net.Reset("node", "client");
  tell("connected again");
  cluster.Kill(client);
  tell("too late");

  using enum TellResult;
  EXPECT_THAT(results, ElementsAre(kUnreachable, kAccepted, kAccepted, kUnreachable));
  EXPECT_THAT(client.bodies(), ElementsAre("connected", "connected again"));
  EXPECT_TRUE(node.unsure.empty());
}

TEST(NetworkSessionTest, ALongLostPeerIsDialledOnlyWhileTellsWantIt) {
  auto [cluster, a, b] = TwoPeers();
  cluster.net.CutBoth("a", "b");
  a.network->Tell(b.address(), Letter("lost"));
  cluster.time.RunFor(3h);
  cluster.net.HealAll();
  cluster.time.RunFor(1min);
  EXPECT_EQ(b.network->stats().connections, 0u);

  EXPECT_EQ(a.network->Tell(b.address(), Letter("refused")), TellResult::kUnreachable);
  cluster.time.RunFor(3s);
  EXPECT_EQ(a.network->Tell(b.address(), Letter("accepted")), TellResult::kAccepted);
  cluster.time.RunFor(1s);

  EXPECT_THAT(b.bodies(), ElementsAre("accepted"));
}

TEST(NetworkSessionTest, StopEndsSessionsWithTheReasonShutdown) {
  auto [cluster, a, b] = TwoPeers();
  Outcome outcome, after;
  b.answer = false;
  a.network->KeepSession(b.address());
  b.network->Ask(a.address(), Letter("x", cluster.time.Now() + 5s), outcome.Take());
  a.answer = false;
  cluster.time.RunFor(1s);

  b.network->Stop();
  cluster.time.RunFor(100ms);
  b.network->Ask(a.address(), Letter("y", cluster.time.Now() + 5s), after.Take());
  cluster.time.RunFor(100ms);

  EXPECT_THAT(a.events, ElementsAre("up b", "down b fin shutdown"));
  EXPECT_TRUE(absl::IsDeadlineExceeded(outcome.reply.status)) << outcome.reply.status;
  EXPECT_TRUE(absl::IsUnavailable(after.reply.status)) << after.reply.status;
  EXPECT_EQ(b.network->Tell(a.address(), Letter("z")), TellResult::kUnreachable);
}

TEST(NetworkSessionTest, ASilentPeerLosesItsSession) {
  auto [cluster, a, b] = TwoPeers();
  a.network->KeepSession(b.address());
  cluster.time.RunFor(60s);
  EXPECT_THAT(a.events, ElementsAre("up b")) << "pings keep an idle session";

  cluster.net.CutBoth("a", "b");
  cluster.time.RunFor(11s);

  EXPECT_THAT(a.events, ElementsAre("up b", "down b local idle"));
}

TEST(NetworkSessionTest, RelaxedSessionsShareTheirPings) {
  for (const int peers : {10, 100}) {
    SimCluster cluster(1);
    SimPeer& hub = cluster.Add("hub");
    for (int i = 0; i < peers; ++i) {
      SimPeer& peer = cluster.Add("peer" + std::to_string(i));
      hub.network->KeepSession(peer.address());
      hub.network->RelaxSession(peer.identity.process_id);
      peer.network->RelaxSession(hub.identity.process_id);
      cluster.time.RunFor(100ms);
      peer.executor->Freeze();  // with its one connection, it would ping at the usual pace
    }
    cluster.time.RunFor(1s);
    const uint64_t before = hub.network->stats().frames_sent;

    cluster.time.RunFor(8s);

    EXPECT_LE(hub.network->stats().frames_sent - before, 12u) << peers << " peers";
  }
}

TEST(NetworkSessionTest, ARelaxedSessionEndsSoonOnlyIfAMessageGetsNoAnswer) {
  SimCluster cluster(1);
  SimPeer& hub = cluster.Add("hub");
  std::vector<PeerAddress> peers;
  for (int i = 0; i < 60; ++i) {
    peers.push_back(cluster.Add("peer" + std::to_string(i)).address());
    hub.network->KeepSession(peers.back());
    hub.network->RelaxSession(peers.back().process_id);
  }
  cluster.time.RunFor(5s);
  hub.events.clear();
  cluster.net.CutBoth("hub", "peer0");
  cluster.net.CutBoth("hub", "peer1");
  cluster.time.RunFor(20s);

  hub.network->SendSystem(peers[1], {"test.Hello", ""});
  cluster.time.RunFor(11s);
  EXPECT_THAT(hub.events, ElementsAre("down peer1 local idle"));
  cluster.time.RunFor(45s);
  cluster.net.HealAll();
  cluster.time.RunFor(10s);

  EXPECT_THAT(hub.events, ElementsAre("down peer1 local idle", "down peer0 local idle"));
}

TEST(NetworkSessionTest, AFrozenProcessGetsANewSessionWhenItResumes) {
  auto [cluster, a, b] = TwoPeers();
  a.network->KeepSession(b.address());
  cluster.time.RunFor(1s);

  b.executor->Freeze();
  cluster.time.RunFor(30s);
  EXPECT_EQ(a.events.back(), "down b local idle");
  b.executor->Thaw();
  cluster.time.RunFor(5s);

  EXPECT_EQ(a.events.back(), "up b");
  EXPECT_EQ(b.events.back(), "up a");
}

TEST(NetworkSessionTest, AClosedPeerStaysRefused) {
  auto [cluster, a, b] = TwoPeers();
  Outcome sent, refused;
  b.answer = false;
  b.network->KeepSession(a.address());
  a.network->Ask(b.address(), Letter("x", cluster.time.Now() + 60s), sent.Take());
  cluster.time.RunFor(1s);

  a.network->ClosePeer(b.identity.process_id, CloseReason::kRemoved);
  EXPECT_EQ(a.network->Tell(b.address(), Letter("y")), TellResult::kUnreachable);
  a.network->Ask(b.any_process(), Letter("z", cluster.time.Now() + 60s), refused.Take());
  cluster.time.RunFor(5s);

  EXPECT_TRUE(absl::IsDeadlineExceeded(sent.reply.status));
  EXPECT_TRUE(absl::IsUnavailable(refused.reply.status)) << refused.reply.status;
  EXPECT_THAT(a.events, ElementsAre("up b", "down b local removed"));
  EXPECT_THAT(b.events, ElementsAre("up a", "down a fin removed")) << "no flicker when it redials";
  EXPECT_GE(a.closed(CloseReason::kRemoved), 2u);
}

TEST(NetworkSessionTest, APeerThatIsNotAdmittedNeverHasASession) {
  auto [cluster, a, b] = TwoPeers();
  b.admit = absl::PermissionDeniedError("incarnation 3 was removed");

  a.network->KeepSession(b.address());
  a.network->Tell(b.address(), Letter("x"));
  cluster.time.RunFor(10s);

  EXPECT_THAT(a.events, IsEmpty());
  EXPECT_THAT(b.events, IsEmpty());
  EXPECT_THAT(b.received, IsEmpty());
  EXPECT_LE(b.closed(CloseReason::kRemoved), 25u) << "the pause between dials grows";
}

TEST(NetworkSessionTest, AProbeReportsWhichProcessAnswers) {
  auto [cluster, a, b] = TwoPeers();
  SimPeer& c = cluster.Add("c", [](auto& o) { o.identity.cluster_id = "another"; });
  PeerAddress other = b.address();
  other.process_id[3] ^= 1;
  std::vector<ProbeResult> results;
  const auto probe = [&](const PeerAddress& peer) {
    a.network->Probe(peer, 1s, [&](ProbeResult result) { results.push_back(result); });
    cluster.time.RunFor(2s);
  };

  probe(b.address());
  probe(other);
  probe({"127.0.0.1:1", b.identity.process_id});
  cluster.net.CutBoth("a", "b");
  probe(b.address());
  cluster.net.HealAll();
  cluster.net.RefuseConnect("b", true);
  probe(b.address());
  cluster.net.RefuseConnect("b", false);
  b.executor->Freeze();
  probe(b.address());
  b.executor->Thaw();
  probe(c.address());

  EXPECT_THAT(results,
              ElementsAre(ProbeResult::kSameProcess, ProbeResult::kOtherProcess,
                          ProbeResult::kRefused, ProbeResult::kInconclusive, ProbeResult::kRefused,
                          ProbeResult::kInconclusive, ProbeResult::kInconclusive));
  EXPECT_THAT(a.events, IsEmpty());
  EXPECT_THAT(b.events, IsEmpty());
}

TEST(NetworkSessionTest, EachHigherViewVersionIsReportedOnce) {
  auto [cluster, a, b] = TwoPeers();
  SimPeer& far = cluster.Add("far", [](auto& o) { o.identity.datacenter = "elsewhere"; });
  b.network->SetViewVersion(3);

  for (uint64_t version : {3, 5, 5, 4, 6}) {
    a.network->SetViewVersion(version);
    a.network->Tell(b.address(), Letter("x"));
    a.network->Tell(far.address(), Letter("x"));
    cluster.time.RunFor(10ms);
  }

  EXPECT_THAT(b.higher_views, ElementsAre(5u, 6u));
  EXPECT_THAT(far.higher_views, IsEmpty()) << "another datacenter has views of its own";
}

TEST(NetworkSessionTest, TheHandlerMayCloseThePeerDuringAMessage) {
  auto [cluster, a, b] = TwoPeers();
  int heard = 0;
  b.on_user = [&](const NodeIdentity& from, UserMessage&, NetworkHandler::ReplyUser&) {
    ++heard;
    b.network->ClosePeer(ProcessId(from.process_id), CloseReason::kRemoved);
  };

  for (int i = 0; i < 10; ++i) a.network->Tell(b.address(), Letter("x"));
  cluster.time.RunFor(1s);

  EXPECT_EQ(heard, 1);
}

TEST(NetworkSessionTest, TheHandlerMayStopTheNetworkDuringAMessage) {
  auto [cluster, a, b] = TwoPeers();
  b.on_user = [&](const NodeIdentity&, UserMessage&, NetworkHandler::ReplyUser&) {
    b.network->Stop();
  };
  Outcome outcome;

  a.network->Ask(b.address(), Letter("x", cluster.time.Now() + 5s), outcome.Take());
  cluster.time.RunFor(1s);

  EXPECT_TRUE(absl::IsDeadlineExceeded(outcome.reply.status)) << outcome.reply.status;
}

TEST(NetworkSessionTest, AnAskThatCrossesTheStopOfItsPeerIsGuaranteedNotToHaveRun) {
  auto [cluster, a, b] = TwoPeers();
  b.answer = false;
  Outcome read, crossed;
  a.network->Tell(b.address(), Letter("t"));
  a.network->Ask(b.address(), Letter("x", cluster.time.Now() + 5s), read.Take());
  cluster.time.RunFor(1s);

  a.network->Ask(b.address(), Letter("y", cluster.time.Now() + 5s), crossed.Take());
  b.network->Stop();
  cluster.time.RunFor(1s);

  EXPECT_TRUE(absl::IsDeadlineExceeded(read.reply.status)) << read.reply.status;
  EXPECT_EQ(
      crossed.reply.status,
      absl::UnavailableError("the connection to b in dc was lost before the message was read"));
}

TEST(NetworkSessionTest, AReplyFunctionMayOutliveItsNetwork) {
  auto [cluster, a, b] = TwoPeers();
  b.answer = false;
  a.network->Ask(b.address(), Letter("x", cluster.time.Now() + 5s), [](UserReply) {});
  cluster.time.RunFor(1s);

  auto reply = std::move(b.unanswered[0]);
  cluster.Kill(b);
  reply(UserReply{.status = {}, .body = "to nobody"});
}

}  // namespace
}  // namespace quern::remoting
