// Networks over TLS on a simulated network: real handshakes in virtual time.

#include <fstream>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/remoting/compressor.h"
#include "quern/remoting/limits.h"
#include "quern/remoting/network.h"
#include "remoting/security/secret_files.h"
#include "remoting/sim_cluster.h"
#include "runtime/collecting_logger.h"
#include "security/tls_session.h"

namespace quern::remoting {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::HasSubstr;

std::string Key(uint8_t number) { return SecretFiles::KeyLine("node", number); }

class SecureNetworkTest : public ::testing::Test {
 protected:
  SimPeer& Add(const std::string& name, const SecurityOptions& security,
               NodeRole role = NodeRole::kNode) {
    return cluster_.Add(name, [&](Network::Options& options) {
      options.security = security;
      options.identity.role = role;
    });
  }

  // Asks, and returns the reply's body or the error's message.
  std::string Ask(SimPeer& from, SimPeer& to) {
    Outcome outcome;
    from.network->Ask(to.address(), Letter("hello", cluster_.time.Now() + seconds(5)),
                      outcome.Take());
    cluster_.time.RunFor(seconds(6));
    EXPECT_EQ(outcome.count, 1);
    const UserReply& reply = outcome.reply;
    return reply.status.ok() ? reply.body : std::string(reply.status.message());
  }

  // Ends all connections, so that the next message needs a new handshake.
  void Disconnect() {
    cluster_.net.Reset("a", "b");
    cluster_.time.RunFor(milliseconds(10));
  }

  SecretFiles files_;
  SimCluster cluster_{1};
};

TEST_F(SecureNetworkTest, NodesWithOneKeyTalk) {
  SimPeer& a = Add("a", files_.Keys("a", Key(1)));
  SimPeer& b = Add("b", files_.Keys("b", Key(1)));

  EXPECT_EQ(Ask(a, b), "re: hello");
  EXPECT_EQ(Ask(b, a), "re: hello");
}

TEST_F(SecureNetworkTest, NodesWithCertificatesOfOneAuthorityTalk) {
  SimPeer& a = Add("a", files_.Certificates("quern://test/node/a"));
  SimPeer& b = Add("b", files_.Certificates("quern://test/node"));

  EXPECT_EQ(Ask(a, b), "re: hello");
  EXPECT_EQ(Ask(b, a), "re: hello");
}

TEST_F(SecureNetworkTest, LargeMessagesArriveInPieces) {
  cluster_.net.SplitWrites(true);
  SimPeer& a = Add("a", files_.Keys("a", Key(1)));
  SimPeer& b = Add("b", files_.Keys("b", Key(1)));
  const std::string body(200'000, 'x');

  a.network->Tell(b.address(), Letter(body));
  a.network->Tell(b.address(), Letter("after it"));
  cluster_.time.RunFor(seconds(5));

  EXPECT_EQ(b.bodies(), (std::vector<std::string>{body, "after it"}));
}

TEST_F(SecureNetworkTest, AnEncryptedConnectionIsCompressedOnlyByANodeThatNamesAnAlgorithm) {
  if (BuiltInCompressors().empty()) GTEST_SKIP() << "built without compression";
  const auto add = [&](const std::string& name, std::string_view compression) -> SimPeer& {
    return cluster_.Add(name, [&](Network::Options& options) {
      options.security = files_.Keys(name, Key(1));
      options.identity.datacenter = name;
      options.wire.compression = compression;
    });
  };
  SimPeer& usual = add("a", WireOptions().compression);
  SimPeer& named = add("b", BuiltInCompressors().front()->name());
  const std::string large(2 << 20, 'x');

  for (const std::string& body : {large.substr(0, 5000), large}) {
    usual.network->Tell(named.address(), Letter(body));
    named.network->Tell(usual.address(), Letter(body));
  }
  cluster_.time.RunFor(seconds(5));

  EXPECT_EQ(named.bodies().size() + usual.bodies().size(), 4u);
  EXPECT_EQ(usual.network->stats().bytes_saved, 0u);
  EXPECT_GT(named.network->stats().bytes_saved, large.size() / 2);
}

// A node that dials another one, and what both of them notice.
struct Refusal {
  std::string name;
  SecurityOptions dialler;
  SecurityOptions acceptor;
  CloseReason reason;
  std::string advice;  // a part of the dialler's error
  NodeRole role = NodeRole::kNode;
};

TEST_F(SecureNetworkTest, EachRefusalIsCountedAndSaysWhatToDo) {
  const SecurityOptions none;
  const auto key = [&](const std::string& name, uint8_t number) {
    return files_.Keys(name, Key(number));
  };
  const auto of = [&](const std::string& uri) { return files_.Certificates(uri); };
  const TestAuthority other;
  const std::vector<Refusal> refusals = {
      {"other key", key("1", 1), key("2", 2), CloseReason::kUnknownKey, "the same key_file"},
      {"no key", none, key("3", 1), CloseReason::kTlsMismatch, "tls_mismatch"},
      {"peer without key", key("4", 1), none, CloseReason::kTlsMismatch, "has the peer a key_file"},
      {"no certificate", key("5", 1), of("quern://test/node"), CloseReason::kNoCertificate,
       "set certificate_file"},
      {"peer without certificate", of("quern://test/node"), key("6", 1), CloseReason::kUnknownKey,
       "the same key_file"},
      {"other authority", files_.Certificates(other, "quern://test/node"), of("quern://test/node"),
       CloseReason::kUntrustedCertificate, "ca_file"},
      {"client as a node", of("quern://test/web/a"), of("quern://test/node"),
       CloseReason::kWrongIdentity, "wrong_identity"},
      {"client dialled", of("quern://test/node"), of("quern://test/web"),
       CloseReason::kWrongIdentity, "it is for a client"},
  };

  for (const Refusal& refusal : refusals) {
    SCOPED_TRACE(refusal.name);
    SimPeer& a = Add("a", refusal.dialler, refusal.role);
    SimPeer& b = Add("b", refusal.acceptor);

    EXPECT_THAT(Ask(a, b), HasSubstr(refusal.advice));

    EXPECT_GT(a.closed(refusal.reason) + b.closed(refusal.reason), 0u);
    EXPECT_EQ(b.received.size(), 0u);
    cluster_.Kill(a);
    cluster_.Kill(b);
  }
}

TEST_F(SecureNetworkTest, ARepeatedRefusalIsLoggedOnce) {
  CollectingLogger logger;
  SimPeer& a = Add("a", files_.Keys("a", Key(2)));
  SimPeer& b = cluster_.Add("b", [&](Network::Options& options) {
    options.security = files_.Keys("b", Key(1));
    options.logger = &logger;
  });

  a.network->KeepSession(b.address());
  cluster_.time.RunFor(seconds(60));

  EXPECT_GT(b.closed(CloseReason::kUnknownKey), 10u);
  EXPECT_EQ(logger.Count("reason=unknown_key"), 1u);
  cluster_.Kill(b);  // it uses the logger
}

TEST_F(SecureNetworkTest, AClientHasTheRoleThatItsKeyProves) {
  SimPeer& client = Add("c", files_.Keys("c", SecretFiles::KeyLine("web", 7)), NodeRole::kClient);
  SimPeer& node = Add("n", files_.Keys("n", Key(1) + SecretFiles::KeyLine("web", 7)));
  std::vector<std::string> roles;
  node.on_user = [&](const NodeIdentity& from, UserMessage&, NetworkHandler::ReplyUser& reply) {
    roles.push_back(from.client_role);
    reply({.status = {}, .body = "served"});
  };

  EXPECT_EQ(Ask(client, node), "served");
  EXPECT_EQ(roles, std::vector<std::string>{"web"});
}

TEST_F(SecureNetworkTest, AKeyIsReplacedWithoutLosingAConnection) {
  SimPeer& a = Add("a", files_.Keys("a", Key(1)));
  SimPeer& b = Add("b", files_.Keys("b", Key(1)));
  ASSERT_EQ(Ask(a, b), "re: hello");

  // The steps of the manual: add the new key at the end, move it to the top, remove the old one.
  // New connections are opened at each step, while the nodes disagree.
  for (const auto& [of_a, of_b] :
       std::vector<std::pair<std::string, std::string>>{{Key(1) + Key(2), Key(1)},
                                                        {Key(1) + Key(2), Key(1) + Key(2)},
                                                        {Key(2) + Key(1), Key(1) + Key(2)},
                                                        {Key(2) + Key(1), Key(2) + Key(1)},
                                                        {Key(2), Key(2) + Key(1)},
                                                        {Key(2), Key(2)}}) {
    files_.Write("a", of_a);
    files_.Write("b", of_b);
    cluster_.time.RunFor(seconds(2));
    EXPECT_EQ(Ask(a, b), "re: hello");
    Disconnect();
    EXPECT_EQ(Ask(a, b), "re: hello");
    Disconnect();
    EXPECT_EQ(Ask(b, a), "re: hello");
  }
}

TEST_F(SecureNetworkTest, AClientIsExpelledWhenItsKeyIsRemoved) {
  const std::string web = SecretFiles::KeyLine("web", 7);
  SimPeer& client = Add("c", files_.Keys("c", web), NodeRole::kClient);
  SimPeer& other = Add("o", files_.Keys("o", Key(1)));
  SimPeer& node = Add("n", files_.Keys("n", Key(1) + web));
  client.network->KeepSession(node.address());
  ASSERT_EQ(Ask(client, node), "re: hello");
  ASSERT_EQ(Ask(other, node), "re: hello");

  files_.Write("n", Key(1));
  cluster_.time.RunFor(seconds(20));

  EXPECT_EQ(node.events, (std::vector<std::string>{"up c", "down c local unknown_key"}));
  EXPECT_THAT(Ask(client, node), HasSubstr("does not know this node's key"));
  EXPECT_EQ(other.closed(CloseReason::kUnknownKey), 0u);
}

TEST_F(SecureNetworkTest, ANodeIsExpelledWhenItsAuthorityIsRemoved) {
  const TestAuthority old;
  const SecurityOptions of_a = files_.Certificates("quern://test/node");
  const SecurityOptions of_b = files_.Certificates(old, "quern://test/node");
  for (const auto* of : {&of_a, &of_b}) {
    std::ofstream(of->ca_file) << old.Pem() << files_.authority().Pem();
  }
  SimPeer& a = Add("a", of_a);
  SimPeer& b = Add("b", of_b);
  ASSERT_EQ(Ask(a, b), "re: hello");
  b.network->KeepSession(a.address());
  cluster_.time.RunFor(seconds(1));

  std::ofstream(of_a.ca_file) << files_.authority().Pem();
  cluster_.time.RunFor(seconds(20));

  EXPECT_EQ(a.events, (std::vector<std::string>{"up b", "down b local untrusted_certificate"}));
  EXPECT_THAT(Ask(a, b), HasSubstr("ca_file"));
  EXPECT_NE(Ask(b, a), "re: hello");
}

// Two peers that send to each other without a pause. The first one dials.
class RotationTest : public SecureNetworkTest {
 protected:
  void Start(const SecurityOptions& of_a, const SecurityOptions& of_b, NodeRole role_of_a) {
    a_ = &Add("a", of_a, role_of_a);
    b_ = &Add("b", of_b);
    a_->network->KeepSession(b_->address());
    ASSERT_EQ(Ask(*a_, *b_), "re: hello");
    b_->received.clear();
  }

  void Talk(Duration time) {
    const Time end = cluster_.time.Now() + time;
    while (cluster_.time.Now() < end) {
      sent_.push_back(std::to_string(sent_.size()));
      Send(*a_, *b_);
      Send(*b_, *a_);
      cluster_.time.RunFor(milliseconds(3));
    }
  }

  void Send(SimPeer& from, SimPeer& to) {
    const Time deadline = cluster_.time.Now() + seconds(5);
    from.network->Tell(to.address(), Letter(sent_.back()));
    from.network->Ask(to.address(), Letter("ask", deadline),
                      [this](const UserReply& reply) { replies_ += reply.status.ok() ? 1 : 0; });
    from.network->CallSystem(
        to.address(), {.type = "test.Call", .bytes = sent_.back()}, seconds(5),
        [this](const StatusOr<SystemBody>& reply) { replies_ += reply.ok() ? 1 : 0; });
  }

  void ExpectNoHarm() {
    Talk(seconds(20));
    cluster_.time.RunFor(seconds(6));
    EXPECT_EQ(replies_, 4 * sent_.size());
    for (SimPeer* peer : {a_, b_}) {
      std::vector<std::string> tells = peer->bodies();
      std::erase(tells, "ask");
      EXPECT_TRUE(tells == sent_) << tells.size() << " of " << sent_.size();
      EXPECT_EQ(peer->unsure.size(), 0u);
      EXPECT_EQ(peer->events.size(), 1u);  // the session was never down
      EXPECT_GE(peer->closed(CloseReason::kIdle), 2u);
      EXPECT_EQ(peer->network->stats().connections, 2u);
    }
  }

  SimPeer* a_ = nullptr;
  SimPeer* b_ = nullptr;
  std::vector<std::string> sent_;
  size_t replies_ = 0;
};

TEST_F(RotationTest, ReplacingTheKeyOfNodesLosesNothing) {
  Start(files_.Keys("a", Key(1) + Key(2)), files_.Keys("b", Key(1) + Key(2)), NodeRole::kNode);
  b_->answer = false;
  Outcome slow;
  a_->network->Ask(b_->address(), Letter("ask", cluster_.time.Now() + seconds(60)), slow.Take());
  cluster_.time.RunFor(seconds(1));
  b_->answer = true;

  for (const char* file : {"a", "b"}) files_.Write(file, Key(2) + Key(1));
  Talk(seconds(5));
  b_->unanswered.at(0)({.status = {}, .body = "late"});
  for (const char* file : {"a", "b"}) files_.Write(file, Key(2));

  ExpectNoHarm();
  EXPECT_EQ(slow.reply.body, "late");
}

TEST_F(RotationTest, ReplacingTheKeyOfAClientInOneGoLosesNothing) {
  const auto web = [](uint8_t number) { return SecretFiles::KeyLine("web", number); };
  Start(files_.Keys("a", web(7)), files_.Keys("b", Key(1) + web(7) + web(8)), NodeRole::kClient);
  Talk(seconds(1));

  files_.Write("a", web(8));
  files_.Write("b", Key(1) + web(8));

  ExpectNoHarm();
}

TEST_F(RotationTest, ReplacingTheAuthorityLosesNothing) {
  const std::vector<SecurityOptions> nodes = {files_.Certificates("quern://test/node"),
                                              files_.Certificates("quern://test/node")};
  const TestAuthority next;
  Start(nodes[0], nodes[1], NodeRole::kNode);

  for (const auto& node : nodes) std::ofstream(node.ca_file, std::ios::app) << next.Pem();
  for (const auto& node : nodes) {
    const auto [certificate, key] = next.Sign("quern://test/node", SecretFiles::kYear);
    std::ofstream(node.certificate_file) << certificate;
    std::ofstream(node.private_key_file) << key;
    Talk(seconds(4));
  }
  for (const auto& node : nodes) std::ofstream(node.ca_file) << next.Pem();

  ExpectNoHarm();
}

TEST_F(SecureNetworkTest, ChangedFilesWithMistakesAreIgnored) {
  SimPeer& a = Add("a", files_.Keys("a", Key(1)));
  SimPeer& b = Add("b", files_.Keys("b", Key(1)));

  files_.Write("b", "quern-key:node:typing error");
  cluster_.time.RunFor(seconds(2));

  EXPECT_EQ(Ask(a, b), "re: hello");
}

// A program that speaks another protocol, or none.
struct Stranger final : StreamEvents {
  void OnBytes(std::string_view bytes) override { received += bytes; }
  void OnWritable() override {}
  void OnEnd(StreamEnd) override { ended = true; }

  std::unique_ptr<Stream> stream;
  std::string received;
  bool ended = false;
};

class StrangerTest : public SecureNetworkTest {
 protected:
  std::unique_ptr<Stranger> Connect() {
    auto stranger = std::make_unique<Stranger>();
    transport_->Connect(node_.listening, seconds(1), stranger.get(),
                        [to = stranger.get()](StatusOr<std::unique_ptr<Stream>> stream) {
                          to->stream = *std::move(stream);
                        });
    cluster_.time.RunFor(milliseconds(10));
    return stranger;
  }

  SimPeer& node_ = Add("node", files_.Keys("node", Key(1)));
  std::unique_ptr<testing::VirtualExecutor> executor_ = cluster_.time.NewExecutor();
  std::unique_ptr<testing::SimTransport> transport_ =
      cluster_.net.NewTransport("stranger", *executor_);
};

TEST_F(StrangerTest, ASilentConnectionIsClosedAfterTheHandshakeTimeout) {
  const auto silent = Connect();
  const auto slow = Connect();

  for (const char byte : {'\x16', '\x03', '\x01'}) {
    slow->stream->Write(std::string(1, byte));
    cluster_.time.RunFor(milliseconds(900));
    EXPECT_FALSE(silent->ended || slow->ended);
  }
  cluster_.time.RunFor(milliseconds(500));

  EXPECT_TRUE(silent->ended);
  EXPECT_TRUE(slow->ended);
  EXPECT_EQ(node_.closed(CloseReason::kHandshakeTimeout), 2u);
}

TEST_F(StrangerTest, OtherProtocolsGetOnlyAnAlert) {
  const auto browser = Connect();

  browser->stream->Write("GET / HTTP/1.1\r\n\r\n");
  cluster_.time.RunFor(milliseconds(10));

  EXPECT_TRUE(browser->ended);
  EXPECT_EQ(browser->received.size(), 7u);
  EXPECT_EQ(node_.closed(CloseReason::kTlsMismatch), 1u);
}

TEST_F(StrangerTest, HandshakesThatStallDisplaceEachOther) {
  const auto context =
      TlsContext::Load(files_.Keys("stalling", Key(1)), {.cluster = "test", .role = {}, .name = {}})
          .value();
  std::vector<std::unique_ptr<Stranger>> stalled;
  for (size_t i = 0; i <= limits::kPendingHandshakesMax; ++i) {
    stalled.push_back(Connect());
    stalled.back()->stream->Write(TlsSession(context, TlsSession::Side::kDialler).TakeOutput());
  }
  cluster_.time.RunFor(milliseconds(10));

  EXPECT_TRUE(stalled.front()->ended);
  EXPECT_FALSE(stalled[1]->ended);
  EXPECT_EQ(node_.closed(CloseReason::kLimit), 1u);
}

TEST_F(StrangerTest, TooManyStrangersDisplaceEachOtherAndNotNodes) {
  std::vector<std::unique_ptr<Stranger>> strangers;
  for (size_t i = 0; i <= limits::kStrangersMax; ++i) {
    strangers.push_back(std::make_unique<Stranger>());
    transport_->Connect(node_.listening, seconds(1), strangers.back().get(),
                        [to = strangers.back().get()](StatusOr<std::unique_ptr<Stream>> stream) {
                          to->stream = *std::move(stream);
                        });
  }
  cluster_.time.RunFor(milliseconds(10));
  SimPeer& other = Add("other", files_.Keys("other", Key(1)));
  Outcome outcome;
  other.network->Ask(node_.address(), Letter("hello", cluster_.time.Now() + seconds(1)),
                     outcome.Take());
  cluster_.time.RunFor(milliseconds(100));

  EXPECT_EQ(outcome.reply.body, "re: hello");
  EXPECT_TRUE(strangers.front()->ended);
  EXPECT_FALSE(strangers.back()->ended);
  EXPECT_EQ(node_.closed(CloseReason::kLimit), 2u);
}

}  // namespace
}  // namespace quern::remoting
