// Compression, lanes, large messages and flow control, on the simulated network.

#include <algorithm>
#include <chrono>
#include <cstring>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/remoting/compressor.h"
#include "quern/remoting/limits.h"
#include "sim_cluster.h"

namespace quern::remoting {
namespace {

using ::testing::HasSubstr;
using namespace std::chrono_literals;

constexpr size_t kMebibyte = 1 << 20;

auto With(const WireOptions& wire) {
  return [wire](Network::Options& options) { options.wire = wire; };
}

UserMessage For(const std::string& kind, int key, std::string body) {
  UserMessage message = Letter(std::move(body));
  message.grain = GrainId(kind, std::to_string(key));
  return message;
}

// Returns bytes that cannot be compressed, and that show a chunk in the wrong place.
std::string Noise(size_t bytes) {
  const auto random = SeededRandom(bytes);
  std::string text(bytes, '\0');
  for (size_t at = 0; at < bytes; at += sizeof(uint64_t)) {
    const uint64_t word = random->Next();
    std::memcpy(&text[at], &word, std::min(sizeof word, bytes - at));
  }
  return text;
}

// Leaves out the letters x at the end of a text.
class DropsX final : public Compressor {
 public:
  std::string_view name() const override { return "drops-x"; }
  size_t Compress(std::string_view text, std::span<char> out) const override {
    const size_t kept = text.find_last_not_of('x') + 1;
    return kept <= out.size() ? text.copy(out.data(), kept) : 0;
  }
  Status Decompress(std::string_view packed, std::span<char> out) const override {
    std::ranges::fill(out.subspan(packed.copy(out.data(), out.size())), 'x');
    return absl::OkStatus();
  }
};

TEST(WireTest, EveryPairOfCompressionsInteroperates) {
  const std::vector<WireOptions> all = {
      {.compression = "none"},
      {.compression = " ZSTD "},
      {.compression = "brotli"},
      {.compression = "gzip"},
      {.compression = "drops-x", .compressors = {std::make_shared<DropsX>()}}};
  for (const WireOptions& ours : all) {
    for (const WireOptions& theirs : all) {
      SCOPED_TRACE(ours.compression + " to " + theirs.compression);
      SimCluster cluster(1);
      cluster.net.SplitWrites(true);
      SimPeer& a = cluster.Add("a", With(ours));
      SimPeer& b = cluster.Add("b", With(theirs));
      Outcome outcome;

      a.network->Ask(b.address(), Letter(std::string(5000, 'x')), outcome.Take());
      cluster.time.RunFor(1s);

      EXPECT_EQ(outcome.reply.body, "re: " + std::string(5000, 'x'));
      EXPECT_EQ(a.network->stats().bytes_saved > 4000, ours.compression != "none");
      EXPECT_EQ(b.network->stats().bytes_saved > 4000, theirs.compression != "none");
    }
  }
}

TEST(WireTest, ByDefaultOnlyLongCompressibleFramesBetweenDatacentersAreCompressed) {
  TwoPeers two;
  SimPeer& far = two.cluster.Add("far", [](auto& options) { options.identity.datacenter = "far"; });
  const auto saved_after = [&](const SimPeer& to, const std::string& body) {
    two.a.network->Tell(to.address(), Letter(body));
    two.cluster.time.RunFor(1s);
    EXPECT_EQ(to.bodies().back(), body);
    return two.a.network->stats().bytes_saved;
  };

  EXPECT_EQ(saved_after(two.b, std::string(5000, 'x')), 0u);
  EXPECT_EQ(saved_after(far, std::string(500, 'x')), 0u);
  EXPECT_EQ(saved_after(far, Noise(5000)), 0u);
  EXPECT_GT(saved_after(far, std::string(5000, 'x')), 4000u);
}

TEST(WireTest, ByDefaultNothingIsCompressedBehindAProxyWithTls) {
  TwoPeers two;
  SimPeer& far = two.cluster.Add("far", [](Network::Options& options) {
    options.identity.datacenter = "far";
    options.identity.advertised_address = "wss://shop.example/far";
  });
  Outcome outcome;

  far.network->Ask(two.a.address(), Letter(std::string(5000, 'x')), outcome.Take());
  two.cluster.time.RunFor(1s);

  EXPECT_EQ(outcome.reply.body.size(), 5004u);
  EXPECT_EQ(two.a.network->stats().bytes_saved + far.network->stats().bytes_saved, 0u);
}

TEST(WireTest, EachReceiverKeepsItsOrderOnSeveralLanes) {
  SimCluster cluster(1);
  cluster.net.SetDefaultLink({.delay = 50us, .jitter = 2ms});
  SimPeer& a = cluster.Add("a", With({.user_lanes = 4}));
  SimPeer& b = cluster.Add("b");
  a.network->KeepSession(b.address());
  cluster.time.RunFor(1s);

  for (int i = 0; i < 5000; ++i) {
    a.network->Tell(b.address(), For("box", i % 50, std::to_string(i / 50)));
    cluster.time.RunFor(5us);
  }
  cluster.time.RunFor(1s);

  std::map<std::string, int> next;
  for (const auto& [from, message] : b.received)
    ASSERT_EQ(std::stoi(message.body), next[message.grain.key]++);
  EXPECT_EQ(b.received.size(), 5000u);
  EXPECT_EQ(a.network->stats().connections, 5u);
}

TEST(WireTest, ALargeMessageHoldsBackOnlyItsOwnSenderAndReceiver) {
  auto [cluster, a, b] = TwoPeers();
  UserMessage of_another = Letter("22");
  of_another.sender.actor_id = 7;

  a.network->Tell(b.address(), Letter(Noise(kMebibyte)));
  a.network->Tell(b.address(), Letter("1"));
  a.network->Tell(b.address(), of_another);
  cluster.time.RunFor(1s);

  EXPECT_TRUE(b.bodies() == (std::vector<std::string>{"22", Noise(kMebibyte), "1"}));
  EXPECT_EQ(a.network->stats().chunks_sent, 16u);
  EXPECT_EQ(a.network->stats().connections, 2u);
  cluster.time.RunFor(limits::kLargeLaneIdle + 1s);
  EXPECT_EQ(a.network->stats().connections, 1u);
}

TEST(WireTest, TheLargestMessageArrivesAndALargerOneIsRefused) {
  SimCluster cluster(1);
  SimPeer& a = cluster.Add("a", With({.message_bytes_max = limits::kLargeBytesMax}));
  SimPeer& b = cluster.Add("b");
  const std::string body = Noise(limits::kLargeBytesMax);

  EXPECT_EQ(a.network->Tell(b.address(), Letter(body)), TellResult::kAccepted);
  EXPECT_EQ(a.network->Tell(b.address(), Letter(body + "x")), TellResult::kUnreachable);
  cluster.time.RunFor(2s);

  ASSERT_EQ(b.received.size(), 1u);
  EXPECT_TRUE(b.received[0].second.body == body);
}

TEST(WireTest, ALargeReplyArrivesWithOrWithoutALargeLane) {
  for (const bool refused : {false, true}) {
    auto [cluster, a, b] = TwoPeers();
    a.network->Tell(b.address(), Letter("connects"));
    cluster.time.RunFor(1s);
    cluster.net.RefuseConnect("b", refused);
    b.on_user = [](const NodeIdentity&, UserMessage&, NetworkHandler::ReplyUser& reply) {
      reply({.body = Noise(kMebibyte)});
    };
    Outcome outcome;

    a.network->Ask(b.address(), Letter("x"), outcome.Take());
    cluster.time.RunFor(refused ? 4s : 1s);

    EXPECT_TRUE(outcome.reply.body == Noise(kMebibyte));
    EXPECT_EQ(a.network->stats().connections, refused ? 1u : 2u);
  }
}

TEST(WireTest, ASlowReceiverIsFullWhileOthersContinue) {
  SimCluster cluster(1);
  SimPeer& a = cluster.Add("a", With({.receiver_messages_max = 100}));
  SimPeer& b = cluster.Add("b");

  for (int i = 0; i < 1000; ++i) {
    ASSERT_EQ(a.network->Tell(b.address(), For("slow", 1, "x")),
              i < 100 ? TellResult::kAccepted : TellResult::kFull);
    ASSERT_EQ(a.network->Tell(b.address(), Letter("x")), TellResult::kAccepted);
    cluster.time.RunFor(20us);
  }
  b.unhandled.pop_back();
  cluster.time.RunFor(1s);

  EXPECT_EQ(b.received.size(), 1100u);
  EXPECT_EQ(a.network->Tell(b.address(), For("slow", 1, "x")), TellResult::kAccepted);
  EXPECT_EQ(a.network->Tell(b.address(), For("slow", 1, "x")), TellResult::kFull);
}

TEST(WireTest, SlowReceiversStayWithinTheBudgetsAndLeaveRoom) {
  for (const WireOptions& wire : {WireOptions{.connection_bytes_max = 8 * kMebibyte},
                                  WireOptions{.node_bytes_max = 8 * kMebibyte}}) {
    SimCluster cluster(1);
    SimPeer& a = cluster.Add("a");
    SimPeer& b = cluster.Add("b", With(wire));

    for (int i = 0; i < 3000; ++i) {
      a.network->Tell(b.address(), For("slow", i % 10, std::string(10000, 'x')));
      cluster.time.RunFor(100us);
    }
    a.network->Tell(b.address(), Letter("quick"));
    cluster.time.RunFor(1s);

    EXPECT_TRUE(b.received.back().second.body == "quick");
    EXPECT_GT(b.network->stats().bytes_unhandled, 4 * kMebibyte);
    EXPECT_LT(b.network->stats().bytes_unhandled, 8 * kMebibyte);
    cluster.Kill(a);
    cluster.time.RunFor(1s);
    b.unhandled.clear();
    EXPECT_EQ(b.network->stats().bytes_unhandled, 0u);
  }
}

TEST(WireTest, ALargeMessageDoesNotTakeTheRoomThatIsKeptForOthers) {
  SimCluster cluster(1);
  SimPeer& a = cluster.Add("a", With({.connection_bytes_max = 8 * kMebibyte}));
  SimPeer& b = cluster.Add("b");
  const std::string large(3 * kMebibyte, 'x');
  for (int key : {1, 2})
    ASSERT_EQ(a.network->Tell(b.address(), For("slow", key, large)), TellResult::kAccepted);

  EXPECT_EQ(a.network->Tell(b.address(), For("slow", 3, large)), TellResult::kFull);
  EXPECT_EQ(a.network->Tell(b.address(), Letter("quick")), TellResult::kAccepted);
}

// With pieces of n bytes, each write is split after its nth byte. So the sizes up to the longest
// write put a boundary into every header, Hello, batch, chunk and report, compressed or not.
TEST(WireTest, AConversationMayBeSplitAtEveryByte) {
  constexpr size_t kSentBytesMax = 800;
  const std::string large(limits::kChunkBytes + 1, 'x');
  const WireOptions wire{.compression = "drops-x",
                         .compressors = {std::make_shared<DropsX>()},
                         .large_above_bytes = limits::kChunkBytes};
  for (size_t piece = 1; piece <= kSentBytesMax; ++piece) {
    SimCluster cluster(1);
    cluster.net.SplitWritesEvery(piece);
    SimPeer& a = cluster.Add("a", With(wire));
    SimPeer& b = cluster.Add("b", With(wire));
    Outcome small;
    Outcome chunked;

    a.network->Tell(b.address(), Letter("first"));
    a.network->Ask(b.address(), Letter(std::string(2000, 'x')), small.Take());
    a.network->Ask(b.address(), Letter(large), chunked.Take());
    cluster.time.RunFor(100ms);

    ASSERT_TRUE(b.bodies() == (std::vector<std::string>{"first", std::string(2000, 'x'), large}))
        << "in pieces of " << piece;
    ASSERT_TRUE(small.reply.body == "re: " + std::string(2000, 'x'));
    ASSERT_TRUE(chunked.reply.body == "re: " + large);
    ASSERT_FALSE(a.network->HasUndeliveredMessages());
    for (const SimPeer* peer : {&a, &b}) {
      const NetworkStats stats = peer->network->stats();
      ASSERT_EQ(stats.chunks_sent, 2u);
      ASSERT_LT(stats.bytes_sent - stats.bytes_saved, kSentBytesMax);
    }
  }
}

TEST(WireTest, AMillionTellsUnderResetsKeepTheirOrderAndEachLossHasAnEvent) {
  constexpr uint64_t kTells = 1'000'000;
  auto [cluster, a, b] = TwoPeers();
  const auto random = SeededRandom(1);
  std::vector<uint64_t> arrived;
  b.on_user = [&](const NodeIdentity&, UserMessage& message, NetworkHandler::ReplyUser&) {
    arrived.push_back(std::stoull(message.body));
  };

  uint64_t reset_at = 0;
  for (uint64_t number = 1; number <= kTells; ++number) {
    if (number % 10'000 == 1) reset_at = number + random->Below(10'000);
    const std::string body =
        std::to_string(number) + std::string(number % 3001 == 0 ? 300'000 : 0, ' ');
    while (a.network->Tell(b.address(), Letter(body)) != TellResult::kAccepted)
      cluster.time.RunFor(1ms);
    if (number == reset_at) cluster.net.Reset("a", "b");
    if (number % 100 == 0) cluster.time.RunFor(30us);
  }
  cluster.time.RunFor(5s);

  EXPECT_EQ(std::ranges::adjacent_find(arrived, std::greater_equal<>()), arrived.end());
  std::vector<bool> covered(kTells + 1);
  for (const UnsureMessages& event : a.unsure) {
    EXPECT_EQ(event.node, "b");
    for (uint64_t number = event.first; number <= event.last; ++number) covered.at(number) = true;
  }
  EXPECT_LT(std::count(covered.begin(), covered.end(), true), kTells / 2)
      << "the ranges are narrow";
  for (const uint64_t number : arrived) covered.at(number) = true;
  EXPECT_EQ(std::count(covered.begin(), covered.end(), true), kTells);
  EXPECT_LT(arrived.size(), kTells);
  EXPECT_FALSE(a.network->HasUndeliveredMessages());
}

TEST(WireTest, AWrongOptionIsNamed) {
  EXPECT_THAT(WireOptions{.compression = "lz4"}.Validate().ToString(), HasSubstr("zstd, brotli"));
  EXPECT_THAT(WireOptions{.user_lanes = 17}.Validate().ToString(), HasSubstr("user_lanes is 17"));
}

}  // namespace
}  // namespace quern::remoting
