// Topics across three datacenters in virtual time. Each datacenter is a Gossip of three members, and the test
// carries the packets between their bridges. QUERN_TOPIC_SEEDS sets the number of seeds.

#include <cstdlib>
#include <map>
#include <set>

#include "quern/channel/v1/topic.pb.h"
#include "quern/runtime/internal/topic_bridge.h"
#include "sim_topics.h"
#include "topic/foreign_order.h"
#include "topic/interests.h"

namespace quern::topic {
namespace {

using namespace std::chrono_literals;
using ::testing::Pair;

constexpr size_t kSize = 3;  // of a datacenter
constexpr size_t kNodes = 9;
constexpr size_t kEu = 0, kUs = 3, kAsia = 6;  // their first members

class TopicBridgeTest : public SimTopics {
 protected:
  explicit TopicBridgeTest(uint64_t seed = 1) : SimTopics(seed) {
    for (size_t i = 0; i < kNodes; ++i) {
      gossip::Gossip& member = Add();
      if (i % kSize != 0) {
        EXPECT_THAT(member.Join({AddressOf(i - i % kSize)}), IsOk());
      }
      NewHub().Attach(member);
      bridges_.push_back(
          hub(i).OpenBridge({.datacenter = DatacenterOf(i),
                             .node = member.self().name,
                             .address = std::to_string(i),
                             .executor = *own_,
                             .random = *random_,
                             .send = std::bind_front(&TopicBridgeTest::Carry, this, i)}));
    }
    for (const size_t first : {kEu, kUs, kAsia}) MoveBridge(first);
    Run(gossip::limits::kEarlyMessageWait);
  }

  // The base class runs the simulation once more, after the members of this one are gone.
  ~TopicBridgeTest() override {
    cut_ = {"eu", "us", "asia"};
    Run(1s);
  }

  static std::string DatacenterOf(size_t node) {
    return node < kUs ? "eu" : node < kAsia ? "us" : "asia";
  }

  // Tells one member which is the bridge. The gateways that it knows are never the first members.
  void Tell(size_t node, size_t bridge) {
    internal::BridgeLayout layout{.bridge = std::to_string(bridge)};
    for (const size_t first : {kEu, kUs, kAsia}) {
      if (first / kSize != node / kSize)
        layout.gateways[DatacenterOf(first)] = {std::to_string(first + 1),
                                                std::to_string(first + 2)};
    }
    if (bridges_[node] != nullptr) bridges_[node]->SetLayout(layout);
  }
  void MoveBridge(size_t to) {
    for (size_t i = 0; i < kSize; ++i) Tell(to - to % kSize + i, to);
  }
  void Crash(size_t node) {
    bridges_[node].reset();
    at(node).Halt();
    carrier(node).Stop();
  }

  void Carry(size_t from, const std::string& address, const std::string& bytes) {
    const size_t to = std::stoul(address);
    if (cut_.contains(DatacenterOf(from)) || cut_.contains(DatacenterOf(to)) ||
        random_->Below(100) < percent_lost_)
      return;
    ++packets_;
    channel::v1::BridgePacket packet;
    ASSERT_TRUE(packet.ParseFromString(bytes));
    for (const auto& entry : packet.stream().entries()) {
      if (entry.number() != 0) ++crossings_[DatacenterOf(from) + ">" + DatacenterOf(to)];
    }
    // The delay depends on the sender, so the messages of a new bridge may overtake those of the former.
    After(from % kSize == 0 ? 120ms : 40ms, [=, this] {
      if (bridges_[to] != nullptr)
        bridges_[to]->OnPacket(DatacenterOf(from), std::to_string(from), bytes);
    });
  }

  Subscriber<std::string> Listen(size_t node, const char* pattern,
                                 SubscriptionOptions options = {.buffer = 100'000,
                                                                .buffer_bytes = 1u << 30}) {
    auto subscriber = hub(node).Subscribe<std::string>(pattern, options).value();
    Run(3s);
    return subscriber;
  }

  // A timeout of zero fails the test if the publisher has to wait.
  void Say(size_t node, const char* topic, const std::string& text) {
    ASSERT_THAT(hub(node).Publish(topic, text, {.timeout = 0s}), IsOk());
  }
  // Publishes 10 MB in one second.
  void Flood(size_t node, const char* topic) {
    for (int i = 0; i < 100; ++i) {
      Say(node, topic, std::string(100'000, 'x'));
      Run(10ms);
    }
  }
  static TopicMessage<std::string> Last(const Subscriber<std::string>& subscriber,
                                        uint64_t* count = nullptr) {
    TopicMessage<std::string> last;
    while (auto message = subscriber.TryReceive()) {
      last = *std::move(message);
      if (count != nullptr) ++*count;
    }
    return last;
  }

  std::vector<std::unique_ptr<internal::TopicBridge>> bridges_;
  std::set<std::string> cut_;
  uint64_t percent_lost_ = 0;
  std::map<std::string, int> crossings_;  // of messages
  int packets_ = 0;
};

TEST_F(TopicBridgeTest, EachSubscriberGetsWhatAnyMemberPublishesAndEachLinkCarriesItOnce) {
  std::vector<Subscriber<std::string>> subscribers;
  for (size_t i = 0; i < kNodes; ++i)
    subscribers.push_back(Listen(i, i % 2 == 0 ? "news.*" : "news.>"));

  Strings expected;
  for (size_t i = 0; i < kNodes; ++i) {
    Say(i, "news.a", std::to_string(i));
    expected.push_back("news.a=" + std::to_string(i));
    Run(1s);
  }

  for (const auto& subscriber : subscribers) EXPECT_EQ(Drain(subscriber), expected);
  EXPECT_THAT(crossings_, ElementsAre(Pair("asia>eu", 3), Pair("asia>us", 3), Pair("eu>asia", 3),
                                      Pair("eu>us", 3), Pair("us>asia", 3), Pair("us>eu", 3)));
}

TEST_F(TopicBridgeTest, AMessageCrossesOnlyToDatacentersThatSubscribeToItsTopicAndType) {
  auto wanted = Listen(kUs + 1, "news");
  const auto other_topic = Listen(kAsia + 1, "sport");
  const auto other_type = hub(kAsia + 2).Subscribe<int64_t>("news").value();
  Run(3s);

  Say(kEu, "news", "1");
  Say(kEu + 1, "news", "2");
  Say(kEu + 1, "weather", "3");
  Run(1s);
  const TopicMessage<std::string> last = Last(wanted);
  wanted.Close();
  Run(3s);
  Say(kEu + 1, "news", "4");
  Run(1s);

  EXPECT_EQ(last.node, "eu/b");
  EXPECT_THAT(crossings_, ElementsAre(Pair("eu>us", 2)));
}

TEST_F(TopicBridgeTest, BridgesAreSilentWithoutSubscribers) {
  Run(5s);
  packets_ = 0;

  Say(kEu, "news", "1");
  Run(1min);

  EXPECT_EQ(packets_, 0);
}

TEST_F(TopicBridgeTest, APublisherCanKeepAMessageInItsDatacenter) {
  const auto near = Listen(kEu, "news");
  const auto far = Listen(kUs + 1, "news");

  for (const size_t node : {kEu, kEu + 1}) {
    ASSERT_THAT(hub(node).Publish("news", "here", {.this_datacenter_only = true}), IsOk());
  }
  Run(1s);

  EXPECT_THAT(Drain(near), ElementsAre("news=here", "news=here"));
  EXPECT_THAT(crossings_, IsEmpty());
}

TEST_F(TopicBridgeTest, WaitForSubscribersCountsTheProcessesOfAllDatacenters) {
  std::vector<Subscriber<std::string>> subscribers;
  for (const size_t i : {kEu, kUs, kUs + 1, kAsia + 2})
    subscribers.push_back(hub(i).Subscribe<std::string>("news").value());

  for (const size_t node : {kEu, kEu + 2}) {
    EXPECT_THAT(hub(node).WaitForSubscribers<std::string>("news", 4, 5s), IsOk());
    Say(node, "news", "1");
    EXPECT_THAT(hub(node).WaitForSubscribers<std::string>("news", 5, 5s),
                StatusIs(Code::kDeadlineExceeded));
  }

  for (const auto& subscriber : subscribers)
    EXPECT_THAT(Drain(subscriber), ElementsAre("news=1", "news=1"));
}

TEST_F(TopicBridgeTest, ACutDatacenterBlocksNoPublisherAndItsSubscribersLearnWhatWasDropped) {
  const auto behind_cut =
      Listen(kUs + 1, "news",
             {.buffer = 1000, .buffer_bytes = 1u << 30, .when_full = SlowSubscriber::kBlock});
  const auto at_bridge = Listen(kUs, "news");
  const auto healthy = Listen(kAsia + 1, "weather");
  cut_ = {"us"};

  Flood(kEu + 1, "news");
  Flood(kEu, "news");
  Say(kEu + 1, "weather", "fine");
  Run(5s);
  const TopicStats stats = hub(kEu).Stats();
  cut_ = {};
  Run(5s);
  Say(kEu + 1, "news", "last");
  Run(1s);

  EXPECT_THAT(Drain(healthy), ElementsAre("weather=fine"));
  EXPECT_THAT(stats.ToString(), HasSubstr("\"us/\" (unreachable)  42 queued, 158 dropped"));
  EXPECT_EQ(stats.dropped, 158);
  for (const auto* subscriber : {&behind_cut, &at_bridge}) {
    uint64_t count = 0;
    EXPECT_EQ(Last(*subscriber, &count).lost, 158);
    EXPECT_EQ(count, 43);
  }
}

TEST_F(TopicBridgeTest, ABlockingSubscriberHoldsUpNeitherForeignPublishersNorItsNeighbours) {
  const SubscriptionOptions blocking{.buffer = 1, .when_full = SlowSubscriber::kBlock};
  const std::vector stuck{Listen(kUs, "news", blocking), Listen(kUs + 1, "news", blocking)};
  const auto neighbour = Listen(kUs + 2, "news");

  for (int i = 0; i < 100; ++i) {
    Say(kEu + 1, "news", std::string(100'000, 'x'));
    Run(50ms);
  }
  Run(1s);

  EXPECT_EQ(Drain(neighbour).size(), 100);
  std::vector<uint64_t> counts(2);
  for (int i = 0; i < 100; ++i, Run(50ms)) {
    for (size_t s = 0; s < 2; ++s) Last(stuck[s], &counts[s]);
  }
  Say(kEu + 1, "news", "last");
  Run(1s);
  for (size_t s = 0; s < 2; ++s) {
    EXPECT_EQ(Last(stuck[s]).lost, 100 - counts[s]);
    EXPECT_THAT(counts[s], AllOf(::testing::Gt(40), ::testing::Lt(50)));
  }
}

TEST_F(TopicBridgeTest, ALostDatacenterIsForgottenAndServedAgainWhenItReturns) {
  const auto subscriber = Listen(kUs + 1, "news");
  Say(kEu + 1, "news", "first");
  Run(1s);
  cut_ = {"us"};
  Say(kEu + 1, "news", "lost");

  Run(topic_limits::kStreamRetention + 5s);
  const TopicStats stats = hub(kEu).Stats();
  cut_ = {};
  Run(5s);
  Say(kEu + 1, "news", "last");
  Run(1s);

  EXPECT_THAT(stats.members, IsEmpty());
  EXPECT_EQ(stats.unconfirmed, 1);
  const TopicMessage<std::string> last = Last(subscriber);
  EXPECT_EQ(last.value, "last");
  EXPECT_EQ(last.interruptions, 1);
}

TEST_F(TopicBridgeTest, TheNextReceivingBridgeGetsWhatWasNotAcknowledgedAndNothingArrivesTwice) {
  const auto subscriber = Listen(kUs + 2, "news");
  Say(kEu, "news", "1");
  Run(50ms);
  cut_ = {"eu"};  // the message still arrives, but its acknowledgement does not
  bridges_[kEu]->OnPacket("us", "3", "not a packet");
  Say(kEu, "news", "2");
  Run(1s);

  Crash(kUs);
  MoveBridge(kUs + 1);
  cut_ = {};
  Run(5s);

  EXPECT_THAT(Drain(subscriber), ElementsAre("news=1", "news=2"));
  EXPECT_THAT(crossings_, ElementsAre(Pair("eu>us", 3)));
}

TEST_F(TopicBridgeTest, SubscribersCountAnInterruptionWhenTheSendingBridgeCrashes) {
  const auto subscriber = Listen(kUs + 2, "news");
  Say(kEu + 2, "news", "1");
  Run(1s);
  EXPECT_EQ(Last(subscriber).interruptions, 0);

  Crash(kEu);
  Say(kEu + 2, "news", "lost");
  MoveBridge(kEu + 1);
  Run(10s);
  Say(kEu + 2, "news", "2");
  Run(1s);

  const TopicMessage<std::string> last = Last(subscriber);
  EXPECT_EQ(last.value, "2");
  EXPECT_GT(last.interruptions, 0);
}

TEST_F(TopicBridgeTest, ASendingBridgeThatReturnsAtOnceLosesNothing) {
  const auto subscriber = Listen(kUs + 2, "news");
  Say(kEu, "news", "1");
  Run(1s);

  MoveBridge(kEu + 1);
  Say(kEu, "news", "2");
  MoveBridge(kEu);
  Run(3s);
  Say(kEu, "news", "3");
  Run(1s);

  EXPECT_THAT(Drain(subscriber), ElementsAre("news=1", "news=2", "news=3"));
}

// The way through the first member of a datacenter is slower than the others.
TEST_F(TopicBridgeTest, NoMessageIsLostOrOvertakenWhenTheBridgesAtBothEndsMove) {
  const std::vector subscribers{Listen(kUs + 2, "news.*"), Listen(kAsia, "news.*")};
  const std::map<int, size_t> moves{{10, kEu + 1},  {11, kUs + 1}, {200, kEu + 2}, {230, kEu},
                                    {400, kEu + 1}, {401, kUs},    {430, kEu}};
  constexpr int kSteps = 600;

  for (int step = 0; step < kSteps; ++step, Run(20ms)) {
    if (moves.contains(step)) MoveBridge(moves.at(step));
    for (const size_t node : {kEu, kEu + 1, kEu + 2}) Say(node, "news.a", std::to_string(step));
  }
  Run(10s);

  for (const auto& subscriber : subscribers) {
    std::map<std::string, int> next;
    while (const auto message = subscriber.TryReceive()) {
      ASSERT_EQ(message->value, std::to_string(next[message->node]++)) << message->node;
    }
    EXPECT_THAT(next,
                ElementsAre(Pair("eu/a", kSteps), Pair("eu/b", kSteps), Pair("eu/c", kSteps)));
  }
  EXPECT_EQ(hub(kEu + 1).ExportWait(), 0s);
}

TEST_F(TopicBridgeTest, MorePatternsThanADatacenterCanAnnounceBecomeWiderOnes) {
  std::vector<Subscriber<std::string>> rooms;
  for (size_t i = 0; i < topic_limits::kInterestsMax + 1; ++i) {
    rooms.push_back(
        hub(kUs + i % kSize).Subscribe<std::string>("room." + std::to_string(i)).value());
  }
  Run(3s);

  Say(kEu + 1, "room.7", "hello");
  Say(kEu + 1, "hall", "unheard");
  Run(1s);

  EXPECT_THAT(Drain(rooms[7]), ElementsAre("room.7=hello"));
  EXPECT_THAT(hub(kEu).Stats().members.back().patterns, ElementsAre("room.>"));
  EXPECT_THAT(crossings_, ElementsAre(Pair("eu>us", 1)));
}

TEST(ForeignOrderTest, ItKnowsThePromisedNumberOfPublishersAndForgetsOlderOnes) {
  ForeignOrder order;
  uint64_t origin = 1;
  ASSERT_TRUE(order.Admit(origin, 5));

  while (origin <= topic_limits::kForeignPublishersMin) order.Admit(++origin, 1);
  EXPECT_FALSE(order.Admit(1, 5));
  while (origin <= 4 * topic_limits::kForeignPublishersMin) order.Admit(++origin, 1);

  EXPECT_TRUE(order.Admit(1, 5));
}

TEST(InterestTest, AForeignOneBeginsWithASignThatOlderMembersDoNotRead) {
  const Interest foreign{"news.>", "text", 3};

  EXPECT_EQ(foreign.Encode(), "+3:4:textnews.>");
  EXPECT_EQ(Interest::Decode(foreign.Encode()), foreign);
  for (const char* damaged : {"+", "+3", "+:0:a", "+3:9:a", "+-1:0:a"})
    EXPECT_EQ(Interest::Decode(damaged), std::nullopt);
}

// All members publish and subscribe while links fail and bridges move.
class BridgeStorm : public TopicBridgeTest {
 public:
  explicit BridgeStorm(uint64_t seed) : TopicBridgeTest(seed), moves_(seed % 2 == 0) {}

  void TestBody() override {
    for (size_t i = 0; i < kNodes; ++i) subscribers_.push_back(Listen(i, "n"));
    for (int round = 0; round < 12; ++round) {
      Harm();
      for (int step = 0; step < 40; ++step, Run(random_->Below(100) * 1ms))
        SayNext(random_->Below(kNodes));
    }
    cut_ = {};
    percent_lost_ = 0;
    for (const size_t first : {kEu, kUs, kAsia}) MoveBridge(first);
    Run(20s);
    for (size_t i = 0; i < kNodes; ++i, Run(1s)) SayNext(i);
    for (const auto& subscriber : subscribers_) Check(subscriber);
  }

 private:
  void SayNext(size_t node) {
    Say(node, "n", std::to_string(node) + std::to_string(++sent_[node]));
  }

  // The members learn of a new bridge at different times, so there may be none or two.
  void Harm() {
    const size_t node = random_->Below(kNodes);
    percent_lost_ = random_->Below(2) * 20;
    cut_.clear();
    if (random_->Below(3) == 0) cut_.insert(DatacenterOf(random_->Below(kNodes)));
    for (size_t i = 0; moves_ && i < kSize; ++i) {
      After(random_->Below(1000) * 1ms, [=, this] { Tell(node - node % kSize + i, node); });
    }
  }

  void Check(const Subscriber<std::string>& subscriber) {
    std::map<size_t, uint64_t> last;
    bool has_gap = false;
    uint64_t interruptions = 0;
    while (const auto message = subscriber.TryReceive()) {
      const uint64_t number = std::stoul(message->value.substr(1));
      uint64_t& before = last[static_cast<size_t>(message->value[0] - '0')];
      ASSERT_GT(number, before) << "from " << message->node;
      has_gap |= number != std::exchange(before, number) + 1;
      interruptions = message->interruptions;
    }
    EXPECT_EQ(last, sent_);
    EXPECT_TRUE(!has_gap || (moves_ && interruptions > 0));
  }

  const bool moves_;
  std::vector<Subscriber<std::string>> subscribers_;
  std::map<size_t, uint64_t> sent_;
};

TEST(TopicBridgePropertyTest, MessagesArriveOnceAndInOrderAndOnlyAMovingBridgeLosesSome) {
  const char* const seeds = std::getenv("QUERN_TOPIC_SEEDS");
  for (uint64_t seed = 1; seed <= (seeds != nullptr ? std::stoul(seeds) : 12) && !HasFailure();
       ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    BridgeStorm(seed).TestBody();
  }
}

}  // namespace
}  // namespace quern::topic
