// Topics in one process and on a simulated cluster.

#include <cstdlib>
#include <map>
#include <set>

#include "quern/channel/select.h"
#include "quern/channel/v1/topic.pb.h"
#include "quern/gossip/internal/extension.h"
#include "sim_topics.h"
#include "topic/interests.h"
#include "topic/out_stream.h"
#include "topic/pattern_index.h"

namespace quern::topic {
namespace {

using namespace std::chrono_literals;
using namespace std::string_literals;
using Text = std::string;

TEST(TopicNameTest, TheIndexAgreesWithTopicMatches) {
  const Strings patterns = {"a",   "a.b",   "a.*",   "*.b", "*",  ">",
                            "a.>", "*.*.c", "a.b.>", "a*",  "b.>"};
  PatternIndex<Text> index;
  for (const Text& pattern : patterns) index.Add(pattern, pattern);
  index.Add("a.b.c"s, "removed");
  index.Remove("a.b.c"s, "removed");

  for (const auto& [topic, expected] :
       std::map<Text, Strings>{{"a", {"a", "*", ">"}},
                               {"ab", {"*", ">"}},
                               {"a*", {"*", ">", "a*"}},
                               {"a.b", {"a.b", "a.*", "*.b", ">", "a.>"}},
                               {"a.b.c", {">", "a.>", "*.*.c", "a.b.>"}}}) {
    Strings indexed;
    Strings matched;
    index.ForEachMatch(topic, [&](const Text& pattern) { indexed.push_back(pattern); });
    for (const Text& pattern : patterns) {
      if (TopicMatches(pattern, topic)) matched.push_back(pattern);
    }
    EXPECT_EQ(matched, expected) << topic;
    EXPECT_THAT(indexed, ::testing::UnorderedElementsAreArray(expected)) << topic;
  }
  EXPECT_EQ(TopicLevel("v1.0 *>%") + TopicLevel(""), "v1%2e0 %2a%3e%25%");
}

TEST(TopicPatternTest, WideningKeepsOnlyTheFirstLevel) {
  Strings widened;
  for (const Text& pattern : Strings{"a", "*", ">", "a.b", "*.b.c", "a*.>"}) {
    widened.push_back(TopicPattern(pattern).Widened());
  }

  EXPECT_THAT(widened, ElementsAre("a", "*", ">", "a.>", "*.>", "a*.>"));
}

class TopicsTest : public SimTopics {};

TEST_F(TopicsTest, RefusesBadInputAndSaysWhy) {
  Topics& topics = NewHub();
  const auto invalid = [](const char* text) {
    return StatusIs(Code::kInvalidArgument, HasSubstr(text));
  };
  for (const char* topic : {"a..b", ".a", "a.", "."}) {
    EXPECT_THAT(topics.Publish(topic, "x"), invalid("empty level"));
  }
  EXPECT_THAT(topics.Publish("", "x"), invalid("is empty"));
  EXPECT_THAT(topics.Publish("a.*", "x"), invalid("wildcard"));
  EXPECT_THAT(topics.Publish(Text(256, 'a'), "x"), invalid("256 bytes"));
  EXPECT_THAT(topics.Publish(Text(255, 'a'), Text(1 << 20, 'x')), IsOk());
  EXPECT_THAT(topics.Publish("a", Text((1 << 20) + 1, 'x')), invalid("1048577 bytes"));
  EXPECT_THAT(topics.Publish("a", "x", {.id = "7"}), invalid("durable"));
  EXPECT_THAT(topics.Subscribe<Text>(">.a"), invalid("last level"));
  EXPECT_THAT(topics.Subscribe<Text>("a", {.buffer = 0}), invalid("buffer"));
  EXPECT_THAT(topics.Publish("a", "x", {.durable = true}), StatusIs(Code::kFailedPrecondition));
  EXPECT_THAT(topics.Subscribe<Text>("a", {.name = "n"}), StatusIs(Code::kFailedPrecondition));

  const auto open = topics.Subscribe<Text>("a\n").value();
  ASSERT_THAT(topics.Publish("a\n", "last"), IsOk());
  EXPECT_THAT(topics.Stats().ToString(), HasSubstr(R"("a\n"  string  1 of 1024 queued)"));
  topics.Stop();
  EXPECT_THAT(topics.Publish("a", "x"), StatusIs(Code::kUnavailable));
  EXPECT_THAT(topics.Subscribe<Text>("a"), StatusIs(Code::kUnavailable));
  EXPECT_EQ(open.Receive()->value, "last");
  EXPECT_THAT(open.Receive(), StatusIs(Code::kOutOfRange));
}

TEST_F(TopicsTest, ASubscriberWorksInSelectAndEndsWithItsLastHandle) {
  Topics& topics = NewHub();
  const auto words = topics.Subscribe<Text>("words").value();
  auto numbers = topics.Subscribe<int>("numbers.*").value();
  After(1s, [&] { EXPECT_EQ(topics.Publish("numbers.odd", 7)->subscribers, 1); });

  int got = 0;
  EXPECT_THAT(Select(OnReceive(words), OnReceive(numbers, [&](auto m) { got = m->value; })),
              IsOkAndHolds(1));
  EXPECT_EQ(got, 7);

  numbers = {};
  words.Close();
  EXPECT_EQ(topics.Publish("numbers.odd", 9)->subscribers, 0);
  EXPECT_THAT(topics.Stats().subscriptions, IsEmpty());
}

TEST_F(TopicsTest, ASlowSubscriberGetsItsPolicyAndHarmsNoOther) {
  FormHubs(2);
  const auto open = [&](SlowSubscriber policy, size_t buffer = 2, size_t bytes = 1000) {
    return hub(1).Subscribe<Text>("t", {buffer, bytes, policy}).value();
  };
  const auto oldest = open(SlowSubscriber::kDropOldest);
  const auto by_bytes = open(SlowSubscriber::kDropOldest, 100, 1);
  const auto newest = open(SlowSubscriber::kDropNewest);
  const auto cut = open(SlowSubscriber::kDisconnect);
  const auto roomy = open(SlowSubscriber::kDisconnect, 10);
  ASSERT_THAT(hub(0).WaitForSubscribers<Text>("t"), IsOk());

  for (const char* value : {"1", "2", "3", "4"}) ASSERT_THAT(hub(0).Publish("t", value), IsOk());
  ASSERT_THAT(hub(0).Flush(), IsOk());

  EXPECT_THAT(Drain(oldest), ElementsAre("t=3 (lost 1)", "t=4 (lost 2)"));
  EXPECT_THAT(Drain(by_bytes), ElementsAre("t=4 (lost 3)"));
  EXPECT_THAT(Drain(newest), ElementsAre("t=1", "t=2"));
  EXPECT_THAT(Drain(cut), ElementsAre("t=1", "t=2"));
  EXPECT_THAT(cut.Receive(), StatusIs(Code::kOutOfRange, HasSubstr("too slow")));
  EXPECT_EQ(cut.close_reason().value_or(CloseReason()).cause, CloseCause::kTooSlow);
  EXPECT_THAT(Drain(roomy), ElementsAre("t=1", "t=2", "t=3", "t=4"));
  EXPECT_EQ(hub(1).Publish("t", "5")->subscribers, 4);
  EXPECT_THAT(Drain(newest), ElementsAre("t=5 (lost 2)"));
  EXPECT_EQ(hub(1).Stats().lost, 8);
}

TEST_F(TopicsTest, ASubscriptionUnderAKnownPatternOfItsHubMissesNothing) {
  FormHubs(2);
  const auto standing = hub(1).Subscribe<Text>("room.*", {.buffer = 1}).value();
  ASSERT_THAT(hub(0).WaitForSubscribers<Text>("room.lobby"), IsOk());

  const auto joined = hub(1).Subscribe<Text>("room.lobby").value();
  for (const char* line : {"1", "2"}) ASSERT_THAT(hub(0).Publish("room.lobby", line), IsOk());
  ASSERT_THAT(hub(0).Flush(), IsOk());

  EXPECT_THAT(Drain(joined), ElementsAre("room.lobby=1", "room.lobby=2"));
}

TEST_F(TopicsTest, ABlockingSubscriberMakesPublishersWaitHereAndElsewhere) {
  FormHubs(3);
  const auto slow =
      hub(1).Subscribe<Text>("t", {.buffer = 1, .when_full = SlowSubscriber::kBlock}).value();
  const auto other = hub(2).Subscribe<Text>("u").value();
  ASSERT_THAT(hub(0).WaitForSubscribers<Text>("t"), IsOk());
  ASSERT_THAT(hub(0).WaitForSubscribers<Text>("u"), IsOk());

  ASSERT_THAT(hub(1).Publish("t", "1"), IsOk());
  EXPECT_THAT(hub(1).Publish("t", "no"), StatusIs(Code::kResourceExhausted, HasSubstr("is full")));
  After(1s, [&] { EXPECT_EQ(slow.TryReceive()->value, "1"); });
  ASSERT_THAT(hub(1).Publish("t", "2"), IsOk());
  EXPECT_EQ(slow.Receive()->value, "2");

  int sent = 0;
  Status full;
  while ((full = hub(0).Publish("t", std::to_string(sent) + Text(100'000, ' ')).status()).ok()) {
    ASSERT_LT(++sent, 50);
  }
  EXPECT_THAT(full, StatusIs(Code::kResourceExhausted, HasSubstr("member \"b\"")));
  EXPECT_THAT(hub(0).Flush(1s), StatusIs(Code::kDeadlineExceeded));
  ASSERT_THAT(hub(0).Publish("u", "passes", {.timeout = 0s}), IsOk());
  EXPECT_EQ(other.Receive()->value, "passes");
  for (int i = 0; i < sent; ++i) EXPECT_EQ(std::stoi(slow.Receive()->value), i);
  EXPECT_THAT(hub(0).Flush(), IsOk());
  EXPECT_EQ(hub(1).Stats().lost + hub(0).Stats().resent, 0);
}

TEST_F(TopicsTest, AMemberGetsOneCopyAndMembersWithoutASubscriberGetNothing) {
  FormHubs(4);
  const auto all = hub(1).Subscribe<Text>("prices.>").value();
  auto gold = hub(1).Subscribe<Text>("*.gold").value();
  const auto news = hub(2).Subscribe<Text>("news").value();
  Run(5s);
  const uint64_t before = host(0).sent.bytes;

  EXPECT_EQ(hub(0).Publish("prices.gold", Text(500'000, 'x'))->members, 1);
  EXPECT_EQ(hub(0).Publish("weather", Text(500'000, 'x'))->members, 0);
  ASSERT_THAT(hub(0).Flush(), IsOk());

  EXPECT_LT(host(0).sent.bytes - before, 600'000);
  EXPECT_EQ(all.Receive()->node, "a");
  EXPECT_EQ(gold.size() + all.size() + news.size(), 1);
  EXPECT_THAT(hub(0).Stats().ToString(),
              HasSubstr(R"(member "b"  0 queued, 0 dropped; listens on "*.gold" "prices.>")"));
  gold = {};
  Run(5s);
  EXPECT_EQ(hub(0).Publish("old.gold", "x")->members, 0);
}

TEST_F(TopicsTest, ThousandsOfPatternsAreAnnouncedAsWiderOnes) {
  FormHubs(2);
  std::vector<Subscriber<Text>> rooms;
  const auto open = [&](const Text& prefix) {
    for (int i = 0; i < 1000; ++i)
      rooms.push_back(*hub(1).Subscribe<Text>(prefix + std::to_string(i)));
    Run(5s);
    return hub(0).Stats().members.at(0).patterns;
  };

  EXPECT_THAT(open("room."), ElementsAre("room.>"));
  EXPECT_THAT(open("user"), ElementsAre(">"));
  ASSERT_THAT(hub(0).Publish("room.7", "hello"), IsOk());
  EXPECT_EQ(rooms[7].Receive()->value, "hello");
  rooms.resize(1);
  Run(5s);
  EXPECT_THAT(hub(0).Stats().members.at(0).patterns, ElementsAre("room.0"));
}

TEST_F(TopicsTest, OneTopicWithTwoTypesIsRefusedAndAWildcardSelectsItsType) {
  FormHubs(2);
  const auto text = hub(1).Subscribe<Text>("t").value();
  const auto any_text = hub(1).Subscribe<Text>(">").value();
  Run(5s);
  const auto both =
      StatusIs(Code::kInvalidArgument, AllOf(HasSubstr("string"), HasSubstr("int64")));

  EXPECT_THAT(hub(0).Publish("t", 1), both);
  EXPECT_THAT(hub(1).Publish("t", 1), both);
  EXPECT_THAT(hub(0).Subscribe<int>("t"), StatusIs(Code::kInvalidArgument, HasSubstr("on \"b\"")));
  EXPECT_THAT(hub(1).Subscribe<int>("t"), both);
  EXPECT_THAT(hub(0).WaitForSubscribers<int>("t"), both);
  EXPECT_EQ(hub(0).Publish("u", 1)->members, 0);
  EXPECT_EQ(hub(0).Stats().other_type, 1);
}

TEST_F(TopicsTest, AMemberThatWasCutOffLearnsHowManyMessagesItHasLost) {
  FormHubs(3);
  const auto t = hub(1).Subscribe<Text>("t").value();
  const auto u = hub(1).Subscribe<Text>("u").value();
  Run(5s);
  ASSERT_THAT(hub(0).Publish("t", "before"), IsOk());
  Run(1s);

  host(1).side = 1;
  ASSERT_THAT(hub(0).Publish("t", "queued"), IsOk());
  Run(1min);
  ASSERT_EQ(at(0).size(), 2);
  for (int i = 0; i < 3; ++i) EXPECT_EQ(hub(0).Publish("t", "dropped")->members, 0);
  fabric_.Heal();
  ASSERT_THAT(hub(0).WaitForSubscribers<Text>("t"), IsOk());
  ASSERT_THAT(hub(0).Publish("t", "after"), IsOk());
  ASSERT_THAT(hub(0).Publish("u", "other"), IsOk());
  Run(1min);

  EXPECT_THAT(Drain(t), ElementsAre("t=before", "t=queued", "t=after (lost 3)"));
  const TopicMessage<Text> other = u.Receive().value();
  EXPECT_EQ(other.lost, 0);
  EXPECT_EQ(other.interruptions, 1);
  EXPECT_EQ(hub(0).Stats().dropped, 3);
}

TEST_F(TopicsTest, ADeadMemberDelaysPublishersBrieflyAndIsForgotten) {
  FormHubs(3);
  const auto dead = hub(1).Subscribe<Text>(">").value();
  Run(5s);
  host(1).down = true;
  const Time start = time_.Now();

  for (size_t i = 0; i < 2 * topic_limits::kLostTopicsMax; ++i) {
    ASSERT_THAT(hub(0).Publish(std::to_string(i), Text(100'000, 'x')), IsOk());
  }

  EXPECT_LE(time_.Now() - start, topic_limits::kSilenceMax + topic_limits::kProbeInterval);
  const TopicStats::Member member = hub(0).Stats().members.at(0);
  EXPECT_EQ(member.queued, topic_limits::kStreamBytesMax / 100'000 + 1);
  EXPECT_EQ(member.queued + member.dropped, 2 * topic_limits::kLostTopicsMax);
  Run(topic_limits::kStreamRetention + 1min);
  ASSERT_THAT(at(2).Leave(), IsOk());
  Run(5s);
  EXPECT_THAT(hub(0).Stats().members, IsEmpty());
  EXPECT_EQ(hub(0).Stats().unconfirmed, member.queued);
}

TEST_F(TopicsTest, AHubContinuesOnAnotherGossipAndALeaveDeliversTheLastMessages) {
  FormHubs(2);
  const auto here = hub(0).Subscribe<Text>("down").value();
  const auto there = hub(1).Subscribe<Text>("up").value();
  Run(5s);
  ASSERT_THAT(hub(1).Publish("down", "1"), IsOk());
  at(1).Halt();
  ASSERT_THAT(hub(1).Publish("down", "2"), IsOk());

  hub(1).Attach(AddJoined());
  Run(1min);
  ASSERT_THAT(hub(0).Publish("up", "back"), IsOk());
  EXPECT_EQ(there.Receive()->interruptions, 1);
  ASSERT_THAT(hub(1).Publish("down", "3"), IsOk());
  ASSERT_THAT(at(2).Leave(), IsOk());

  EXPECT_THAT(Drain(here), ElementsAre("down=1", "down=3 (lost 1)"));
}

TEST_F(TopicsTest, ThePacketsNeverChangeAndDamagedOnesDoNoHarm) {
  OutStream stream(0x0102);
  stream.Push(EncodeEntry({.topic = "t", .type = "string", .value = "v", .log_sequence = 9}));
  const Text sample = stream.NextPacket("a", 1000).value();
  EXPECT_EQ(sample,
            "\x09\x02\x01\0\0\0\0\0\0\x18\x01\x20\x01\x3a\x01\x61"
            "\x2a\x10\x0a\x01t\x12\x06string\x1a\x01v\x20\x09"s);
  EXPECT_EQ((Interest{"a.*", "string"}.Encode()), "6:stringa.*");
  for (const char* bad : {"", ":", "9:a", "1:a", "0:a..b", "x:a"})
    EXPECT_FALSE(Interest::Decode(bad));
  channel::v1::TopicPacket ack;
  ack.set_stream(0x0102);
  ack.mutable_ack()->set_received(2);
  ack.mutable_ack()->set_delivered(2);
  EXPECT_FALSE(stream.OnAck(ack));
  FormHubs(2);
  const auto all = hub(1).Subscribe<Text>(">").value();
  const auto numbers = hub(1).Subscribe<int>("n").value();
  Run(5s);

  for (int i = 0; i < 3000; ++i) {
    Text packet = sample;
    for (int k = 0; k <= i % 3; ++k) {
      packet[random_->Below(packet.size())] = static_cast<char>(random_->Next());
    }
    const auto channel = static_cast<gossip::Channel>(gossip::ExtensionId::kTopics);
    ASSERT_THAT(carrier(0).SendReliable(carrier(1).self(), channel, packet), IsOk());
  }
  ASSERT_THAT(hub(0).Publish("n", 7), IsOk());

  EXPECT_EQ(numbers.Receive()->value, 7);
  EXPECT_GT(Problems(1, "malformed packet of topics"), 100);
}

// One run of publishers and subscribers under random faults.
class TopicsUnderFaults : public SimTopics {
 public:
  explicit TopicsUnderFaults(uint64_t seed) : SimTopics(seed), crashes_(seed % 2 == 0) {}

  void TestBody() override {
    FormHubs(kFounders);
    for (size_t i = 0; i < kFounders; ++i) Listen(i);
    Run(10s);
    fabric_.faults() = {.loss = 0.05, .jitter = 5ms};
    for (int step = 0; step < 400; ++step) {
      if (random_->Below(12) == 0) Disturb();
      for (uint64_t k = random_->Below(8); k > 0; --k) PublishOne();
      Run(random_->Below(40) == 0 ? 15s : 20ms);
      Collect();
    }
    fabric_.Heal();
    fabric_.faults() = {};
    for (int i = 0; i < 1800; ++i) {  // a blocking subscriber may take one message per round
      Run(100ms);
      Collect();
    }
    Check();
  }

  uint64_t received = 0, lost = 0, resent = 0;

 private:
  static constexpr size_t kFounders = 5;
  static constexpr const char* kTopics[] = {"a.x", "a.y", "b.x", "b.y.z"};
  static constexpr const char* kPatterns[] = {"a.*", "*.x", "b.>", "a.y"};

  struct Listener {
    size_t member;
    Text pattern;
    Subscriber<Text> subscriber;
    std::map<size_t, uint64_t> last{}, count{};  // by publisher
  };

  void Listen(size_t member) {
    const size_t first = random_->Below(4);
    for (const Text pattern : {kPatterns[first], kPatterns[(first + 1) % 4], "late"}) {
      const SubscriptionOptions options{.buffer = 1 + random_->Below(40),
                                        .when_full = random_->Below(2) == 0
                                                         ? SlowSubscriber::kBlock
                                                         : SlowSubscriber::kDropOldest};
      listeners_.push_back({member, pattern, *hub(member).Subscribe<Text>(pattern, options)});
    }
  }

  void Disturb() {
    const size_t a = random_->Below(hubs_.size());
    const size_t b = random_->Below(hubs_.size());
    switch (random_->Below(7)) {
      case 0:
        return fabric_.Block(AddressOf(a), AddressOf(b));
      case 1:
        host(a).side = 1;
        return;
      case 2:
        host(a).held_until = time_.Now() + 2s;
        return;
      case 3:
        fabric_.Heal();
        if (hubs_.size() < 8) {
          NewHub().Attach(Add({.discovery = {.seeds = {AddressOf(0)}}}));
          Listen(hubs_.size() - 1);
        }
        return;
      case 4:
        if (crashes_ && a > 1 && dead_.insert(a).second) at(a).Halt();
        return;
      default:
        return fabric_.Heal();
    }
  }

  // Members that joined later do not know all subscribers at once, so they have a topic of their own.
  void PublishOne() {
    const size_t from = random_->Below(hubs_.size());
    const Text topic = from < kFounders ? kTopics[random_->Below(4)] : "late";
    const Text value = std::to_string(from) + " " + std::to_string(++last_number_) +
                       Text(random_->Below(20) == 0 ? 40'000 : 0, ' ');
    if (!dead_.contains(from) && hub(from).Publish(topic, value, {.timeout = 0s}).ok()) {
      ++published_[{from, topic}];
    }
  }

  void Collect() {
    for (Listener& listener : listeners_) {
      while (const auto message = listener.subscriber.TryReceive()) {
        const size_t from = std::stoul(message->value);
        const uint64_t number = std::stoull(message->value.substr(2));
        ASSERT_TRUE(TopicMatches(listener.pattern, message->topic));
        ASSERT_GT(number, std::exchange(listener.last[from], number))
            << "a duplicate, or reordered";
        ++listener.count[from];
        ++received;
      }
    }
  }

  // Each message of a publisher that lives was received or counted as lost, and none was both.
  void Check() {
    for (Listener& listener : listeners_) {
      if (listener.member >= kFounders || dead_.contains(listener.member)) continue;
      if (listener.pattern == "late") continue;
      const TopicStats stats = hub(listener.member).Stats();
      const uint64_t missed = std::ranges::find(stats.subscriptions, listener.pattern,
                                                &TopicStats::Subscription::pattern)
                                  ->lost;
      uint64_t missing_of_all = 0, missing_of_living = 0;
      for (size_t from = 0; from < kFounders; ++from) {
        uint64_t missing = -listener.count[from];
        for (const char* topic : kTopics) {
          if (TopicMatches(listener.pattern, topic)) missing += published_[{from, topic}];
        }
        missing_of_all += missing;
        if (!dead_.contains(from)) missing_of_living += missing;
      }
      EXPECT_GE(missed, missing_of_living) << listener.member << " " << listener.pattern;
      EXPECT_LE(missed, missing_of_all) << listener.member << " " << listener.pattern;
      lost += missed;
    }
    for (const auto& one : hubs_) resent += one->Stats().resent;
  }

  const bool crashes_;
  std::vector<Listener> listeners_;
  std::set<size_t> dead_;
  std::map<std::pair<size_t, Text>, uint64_t> published_;
  uint64_t last_number_ = 0;
};

// QUERN_TOPIC_SEEDS=2000 runs more of them.
TEST(TopicsPropertyTest, EachMessageArrivesOnceAndInOrderOrIsCountedAsLost) {
  const char* const wanted = std::getenv("QUERN_TOPIC_SEEDS");
  const uint64_t seeds = wanted != nullptr ? std::stoull(wanted) : 12;
  uint64_t received = 0, lost = 0, resent = 0;
  for (uint64_t seed = 1; seed <= seeds && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    TopicsUnderFaults run(seed);
    run.TestBody();
    received += run.received;
    lost += run.lost;
    resent += run.resent;
  }
  std::cout << received << " received, " << lost << " lost, " << resent << " resent\n";
  EXPECT_GT(received, lost);
  EXPECT_GT(std::min(lost, resent), 0);
}

}  // namespace
}  // namespace quern::topic
