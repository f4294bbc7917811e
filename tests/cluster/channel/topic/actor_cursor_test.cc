// Actors that share the messages of a topic, and get them on their own turns.

#include <algorithm>
#include <array>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <random>
#include <set>
#include <thread>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "../../../runtime/collecting_logger.h"
#include "quern/channels.h"
#include "quern/gossip/gossip.h"
#include "quern/quern.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/step_system.h"
#include "quern/topics.h"

namespace quern::cursor_test {

// Two programs' structs for one topic, whose codecs count their work.
template <int kRelease>
struct Counted {
  static inline int decoded = 0;
  std::string text;
};

// A const handler could change it.
struct Pointing {
  std::shared_ptr<std::string> text = std::make_shared<std::string>();
};

}  // namespace quern::cursor_test

template <int kRelease>
struct quern::Codec<quern::cursor_test::Counted<kRelease>> {
  using Value = cursor_test::Counted<kRelease>;
  static constexpr std::string_view kName = "cursor_test.Counted";
  static constexpr bool kAlwaysDecodes = true;
  static void Encode(const Value& value, std::string* out) { out->append(value.text); }
  static Status Decode(std::string_view bytes, Value* value) {
    ++Value::decoded;
    value->text = bytes;
    return bytes == "malformed" ? absl::DataLossError("no") : absl::OkStatus();
  }
};

template <>
struct quern::Codec<quern::cursor_test::Pointing> {
  static constexpr std::string_view kName = "cursor_test.Pointing";
  static void Encode(const cursor_test::Pointing& value, std::string* out) { *out += *value.text; }
  static Status Decode(std::string_view bytes, cursor_test::Pointing* value) {
    *value->text = bytes;
    return absl::OkStatus();
  }
};

namespace quern::cursor_test {

using namespace std::chrono_literals;
using ::testing::ElementsAre, ::testing::IsEmpty;
using testing::IsOk, testing::StepSystem;
using Text = std::string;
using Texts = std::vector<Text>;
using Message = TopicMessage<Text>;

struct Tree {
  std::map<Text, std::optional<std::variant<int, WallTime>>> leaves;
  std::vector<Tree> branches;
};
struct Caching {
  mutable int reads = 0;
};
struct Nesting {
  std::vector<Caching> parts;
};
static_assert(topic::IsPlainData<Tree>() && topic::IsPlainData<Counted<1>>());
static_assert(!topic::IsPlainData<Pointing>() && !topic::IsPlainData<Nesting>());

template <typename M>
struct TakesApi : Protocol<void(M), void(ChannelClosed)> {};
using Api = TakesApi<Message>;

// These two pass each message to a function of the test.
template <typename M>
struct Reader : Actor<TakesApi<M>> {
  using Handler = std::function<Status(const M&, Context&)>;
  explicit Reader(Handler handler, Texts* closes = nullptr)
      : handler_(std::move(handler)), closes_(closes) {}
  Status On(const M& message, Context& context) { return handler_(message, context); }
  void On(const ChannelClosed& closed) const { closes_->push_back(closed.reason); }
  Handler handler_;
  Texts* closes_;
};
struct Taker : Actor<Api> {
  explicit Taker(Reader<Message>::Handler handler, Texts* closes = nullptr)
      : handler_(std::move(handler)), closes_(closes) {}
  Status On(Message&& message, Context& context) {
    const Message taken = std::move(message);
    return handler_(taken, context);
  }
  void On(const ChannelClosed& closed) const { closes_->push_back(closed.reason); }
  Reader<Message>::Handler handler_;
  Texts* closes_;
};

Text Describe(const Message& message) {
  return message.topic + "=" + message.value + " lost " + std::to_string(message.lost);
}

class ActorCursorTest : public ::testing::Test {
 protected:
  // Subscribes an actor that notes each value, and then calls `then`.
  template <typename Class = Reader<Message>>
  Ref<Api> Listen(const Reader<Message>::Handler& then = nullptr, const SpawnOptions& spawn = {},
                  const SubscriptionOptions& options = {}) {
    const Reader<Message>::Handler note = [this, then](const Message& message, Context& context) {
      seen_.push_back(message.value);
      return then == nullptr ? Status() : then(message, context);
    };
    const Ref<Api> actor = system_.SpawnUnnamed<Class>(spawn, note, &seen_).value();
    EXPECT_THAT(topics_.Subscribe<Text>("t", actor, options), IsOk());
    return actor;
  }

  void Publish(const Texts& values) {
    for (const Text& value : values) ASSERT_THAT(topics_.Publish("t", value), IsOk());
  }

  Texts SeenWithin(Duration time) {
    system_.RunFor(time);
    return std::exchange(seen_, {});
  }

  CollectingLogger log_;
  Texts seen_;
  StepSystem system_{{.system = {.logger = &log_}}};
  SystemTopics& topics_ = system_.topics();
};

TEST_F(ActorCursorTest, AValueIsDecodedOncePerTypeAndNotCopiedForActors) {
  using Old = TopicMessage<Counted<1>>;
  std::map<const void*, int> reads;
  const auto note = [&](const auto& message, Context&) { return ++reads[&message], Status(); };
  std::vector<Subscriber<Counted<1>>> receivers;
  for (int i = 0; i < 100; ++i) {
    const char* const pattern = i % 2 == 0 ? "a.*" : "a.b";
    const auto old = system_.SpawnUnnamed<Reader<Old>>(note).value();
    const auto bare = system_.SpawnUnnamed<Reader<Counted<2>>>(note).value();
    ASSERT_THAT(topics_.Subscribe<Counted<1>>(pattern, old), IsOk());
    ASSERT_THAT(topics_.Subscribe<Counted<2>>(pattern, bare), IsOk());
    receivers.push_back(topics_.Subscribe<Counted<1>>(pattern).value());
  }
  Counted<1>::decoded = Counted<2>::decoded = 0;

  EXPECT_EQ(topics_.Publish("a.b", Counted<1>{"x"})->subscribers, 300);
  system_.RunUntilIdle();

  EXPECT_EQ(Counted<1>::decoded, 1);
  EXPECT_EQ(Counted<2>::decoded, 1);
  EXPECT_THAT(reads,
              ElementsAre(::testing::Pair(::testing::_, 100), ::testing::Pair(::testing::_, 100)));
  for (const auto& receiver : receivers) EXPECT_EQ(receiver.TryReceive()->value.text, "x");
}

TEST_F(ActorCursorTest, SubscribersThatHaveLostTheSameShareOneCopy) {
  using Whole = TopicMessage<Counted<1>>;
  std::map<uint64_t, std::set<const void*>> by_lost;
  const auto note = [&](const Whole& message, Context&) {
    return by_lost[message.lost].insert(&message), Status();
  };
  for (int i = 0; i < 30; ++i) {
    const auto actor = system_.SpawnUnnamed<Reader<Whole>>(note).value();
    ASSERT_THAT(topics_.Subscribe<Counted<1>>("t", actor), IsOk());
    if (i == 9 || i == 19) {
      EXPECT_EQ(topics_.Publish("t", Counted<1>{"malformed"})->subscribers, 0);
    }
  }

  ASSERT_THAT(topics_.Publish("t", Counted<1>{"x"}), IsOk());
  system_.RunUntilIdle();

  for (const uint64_t lost : {0, 1, 2}) EXPECT_EQ(by_lost[lost].size(), 1) << lost;
  EXPECT_EQ(topics_.Stats().lost, 30);
}

TEST_F(ActorCursorTest, AHandlerCannotChangeTheValueOfAnother) {
  const auto change = [&](const Pointing& value, Context&) {
    return seen_.push_back(std::exchange(*value.text, "changed")), Status();
  };
  for (int i = 0; i < 2; ++i) {
    Listen<Taker>();
    Listen();
    const auto actor = system_.SpawnUnnamed<Reader<Pointing>>(change).value();
    ASSERT_THAT(topics_.Subscribe<Pointing>("p", actor), IsOk());
  }

  Publish({"x"});
  ASSERT_THAT(topics_.Publish("p", Pointing{std::make_shared<Text>("x")}), IsOk());

  EXPECT_EQ(SeenWithin(1s), Texts(6, "x"));
}

TEST_F(ActorCursorTest, OnlyResourceExhaustedRepeatsAMessageAndOtherFailuresAreLogged) {
  for (const bool by_value : {false, true}) {
    int refusals = 2;
    const auto answer = [&](const Message& message, Context& context) {
      if (message.value == "throws") throw std::runtime_error("thrown");
      if (message.value == "unhandled") context.Unhandled();
      if (message.value == "full" && refusals-- > 0) return absl::ResourceExhaustedError("full");
      return message.value == "fails" ? absl::InternalError("returned") : Status();
    };
    const Ref<Api> actor = by_value ? Listen<Taker>(answer) : Listen(answer);

    Publish({"a", "full", "fails", "throws", "unhandled", "b"});

    EXPECT_THAT(SeenWithin(1min),
                ElementsAre("a", "full", "full", "full", "fails", "throws", "unhandled", "b"));
    ASSERT_THAT(actor.StopAndWait(1s), IsOk());
    system_.RunFor(1s);
  }
  EXPECT_EQ(log_.Count("has not handled it: INTERNAL: returned"), 2);
  EXPECT_EQ(log_.Count("total=3"), 2);
}

TEST_F(ActorCursorTest, AStashedMessageHoldsBackLaterOnesAndIsReported) {
  bool stashes = true;
  const Ref<Api> actor = Listen(
      [&](const Message& message, Context& context) {
        if (message.value == "open") context.UnstashAll();
        return stashes ? Status(context.Stash()) : Status();
      },
      {.stash_capacity = 5});
  Publish({"a", "b", "c"});
  EXPECT_THAT(SeenWithin(12s), ElementsAre("a"));
  EXPECT_EQ(log_.Count("stands still"), 1);

  stashes = false;
  actor.Tell(Message{{}, "open"});

  EXPECT_THAT(SeenWithin(1s), ElementsAre("open", "a", "b", "c"));
}

TEST_F(ActorCursorTest, TheNextMessageWaitsForTheActorToWhichOneWasForwarded) {
  const auto slow = [&](const Message& message, Context& context) {
    const Status slept = context.Sleep(1s);
    return seen_.push_back("done " + message.value), slept;
  };
  const Ref<Api> worker = system_.SpawnUnnamed<Reader<Message>>(slow).value();
  Listen([&](const Message&, Context& context) { return Status(context.Forward(worker)); });

  Publish({"a", "b"});

  EXPECT_THAT(SeenWithin(3s), ElementsAre("a", "done a", "b", "done b"));
}

TEST_F(ActorCursorTest, OtherMessagesAndARestartComeBetweenThoseOfTheTopic) {
  Ref<Api> actor;
  actor = Listen([&](const Message& message, Context&) {
    if (message.value == "a") actor.Tell(Message{{}, "told"});
    return message.value == "b" ? actor.Restart() : Status();
  });

  Publish({"a", "b", "c"});

  EXPECT_THAT(SeenWithin(1s), ElementsAre("a", "told", "b", "c"));
}

TEST_F(ActorCursorTest, AMessageDoesNotOvertakeTheTellsOfItsPublisher) {
  const Ref<Api> listener = Listen();
  const auto send = [&](const Message&, Context&) {
    for (int i = 0; i < 10; ++i) listener.Tell(Message{{}, "told"});
    return topics_.Publish("t", "published").status();
  };

  system_.SpawnUnnamed<Reader<Message>>(send)->Tell(Message{});

  EXPECT_EQ(SeenWithin(1s).back(), "published");
}

TEST_F(ActorCursorTest, AnUnsubscribeOrAStopDiscardsTheBufferWithoutADeadLetter) {
  Ref<Api> leaves;
  leaves = Listen([&](const Message&, Context&) { return topics_.Unsubscribe<Text>("t", leaves); });
  Listen([](const Message&, Context& context) { return context.Stop(), Status(); });
  Listen(nullptr, {.passivate_after_messages = 1});
  const Ref<Api> stashes =
      Listen([](const Message&, Context& context) { return Status(context.Stash()); },
             {.stash_capacity = 1});
  Publish({"a", "b", "c"});
  EXPECT_EQ(SeenWithin(1s), Texts(4, "a"));

  stashes.Stop();

  EXPECT_THAT(SeenWithin(1min), IsEmpty());
  EXPECT_THAT(topics_.Stats().subscriptions, IsEmpty());
  EXPECT_THAT(log_.lines(), IsEmpty());
}

// One subscriber as the manual describes it. The first message of `expected` is with the actor.
struct Model {
  bool IsFull() const {
    size_t bytes = 0;
    for (size_t i = 1; i < expected.size(); ++i) bytes += expected[i].value.size();
    return expected.size() > options.buffer || bytes >= options.buffer_bytes;
  }

  bool Offer(const Text& topic, const Text& value) {
    for (; IsFull(); expected.erase(expected.begin() + 1)) {
      ++lost;
      is_cut = options.when_full == SlowSubscriber::kDisconnect;
      if (options.when_full != SlowSubscriber::kDropOldest) return false;
    }
    expected.push_back({{.topic = topic, .lost = lost}, value});
    ++delivered;
    return true;
  }

  Text pattern;
  SubscriptionOptions options;
  Text path{};
  std::deque<Message> expected{};
  uint64_t lost = 0;
  uint64_t delivered = 0;
  bool is_cut = false;
  Texts closes{};
};

// One run of random publishes, subscriptions and turns.
class ModelRun {
 public:
  explicit ModelRun(uint64_t seed) : random_(seed), system_({.seed = seed}) {}

  // Returns the number of lost messages.
  uint64_t Run() {
    for (int step = 0; step < 300 && !::testing::Test::HasFailure(); ++step) {
      if (Below(25) == 0 || models_.empty()) Subscribe();
      for (size_t left = Below(Below(10) == 0 ? 80 : 4); left > 0; --left) Publish();
      for (size_t left = Below(3 * models_.size()); left > 0; --left) system_.Step();
      CompareStats();
    }
    system_.RunUntilIdle();
    for (const Model& model : models_) {
      EXPECT_EQ(model.expected.size(), 0);
      EXPECT_EQ(model.closes.size(), model.is_cut ? 1 : 0);
    }
    return topics_.Stats().lost;
  }

 private:
  size_t Below(size_t end) { return random_() % end; }

  void Subscribe() {
    Model& model = models_.emplace_back(
        Below(3) == 0 ? "t.x" : "t.*",
        SubscriptionOptions{
            .buffer = 1 + Below(Below(2) == 0 ? 5 : 100),
            .buffer_bytes = Below(3) == 0 ? 1 + Below(100) : 1'000'000,
            .when_full = static_cast<SlowSubscriber>(Below(Below(3) == 0 ? 4 : 3))});
    const Reader<Message>::Handler check = [&model](const Message& message, Context&) {
      EXPECT_EQ(Describe(message), model.expected.empty() ? "" : Describe(model.expected.front()));
      EXPECT_THAT(model.closes, IsEmpty());
      if (!model.expected.empty()) model.expected.pop_front();
      return Status();
    };
    const Ref<Api> actor =
        Below(4) == 0 ? system_.SpawnUnnamed<Taker>(check, &model.closes).value()
                      : system_.SpawnUnnamed<Reader<Message>>(check, &model.closes).value();
    model.path = actor.path();
    ASSERT_THAT(topics_.Subscribe<Text>(model.pattern, actor, model.options), IsOk());
  }

  void Publish() {
    const Text topic = Below(2) == 0 ? "t.x" : "t.y";
    const Text value = std::to_string(++number_) + Text(Below(20), '.');
    const auto wants = [&](const Model& one) {
      return !one.is_cut && TopicMatches(one.pattern, topic);
    };
    const bool is_blocked = std::ranges::any_of(models_, [&](const Model& one) {
      return wants(one) && one.options.when_full == SlowSubscriber::kBlock && one.IsFull();
    });
    // A publisher that waits would let the actors run.
    if (is_blocked) return;
    size_t subscribers = 0;
    for (Model& model : models_) subscribers += wants(model) && model.Offer(topic, value) ? 1 : 0;
    const StatusOr<Published> published = topics_.Publish(topic, value, {.timeout = 0s});
    ASSERT_THAT(published, IsOk());
    EXPECT_EQ(published->subscribers, subscribers);
  }

  void CompareStats() {
    const TopicStats stats = topics_.Stats();
    uint64_t lost = 0;
    uint64_t delivered = 0;
    for (const Model& model : models_) {
      lost += model.lost;
      delivered += model.delivered;
      const auto its =
          std::ranges::find(stats.subscriptions, model.path, &TopicStats::Subscription::name);
      ASSERT_EQ(its == stats.subscriptions.end(), model.is_cut);
      if (model.is_cut) continue;
      EXPECT_EQ(
          std::tuple(its->queued, its->lost, its->delivered),
          std::tuple(std::max<size_t>(model.expected.size(), 1) - 1, model.lost, model.delivered));
    }
    EXPECT_EQ(std::pair(stats.lost, stats.delivered), std::pair(lost, delivered));
  }

  std::mt19937_64 random_;
  std::deque<Model> models_;
  StepSystem system_;
  SystemTopics& topics_ = system_.topics();
  uint64_t number_ = 0;
};

TEST(ActorCursorPropertyTest, OrderAndCountsAreThoseOfABufferUnderEachPolicy) {
  uint64_t lost = 0;
  for (uint64_t seed = 1; seed <= 20 && !HasFailure(); ++seed) lost += ModelRun(seed).Run();
  EXPECT_GT(lost, 0);
}

TEST_F(ActorCursorTest, APublisherWaitsForABlockingActorAndFailsAfterItsTimeout) {
  Listen([](const Message&, Context& context) { return context.Sleep(10s); }, {},
         {.buffer = 1, .when_full = SlowSubscriber::kBlock});
  Publish({"a", "b"});

  EXPECT_TRUE(absl::IsResourceExhausted(topics_.Publish("t", "no", {.timeout = 9s}).status()));
  EXPECT_THAT(topics_.Publish("t", "c", {.timeout = 2s}), IsOk());

  EXPECT_THAT(SeenWithin(1min), ElementsAre("a", "b", "c"));
}

TEST(ActorCursorOnThreadsTest, ABufferedMessageKeepsItsCountOfInterruptions) {
  const auto member = gossip::Gossip::Start().value();
  const Channel<uint64_t> counts(10);
  System system("test");
  const auto note = [&](const Message& message, Context&) {
    return counts.Send(message.interruptions).status();
  };
  const Ref<Api> actor = system.SpawnUnnamed<Reader<Message>>(note).value();
  ASSERT_THAT(actor.Suspend(), IsOk());
  ASSERT_THAT(system.topics().Subscribe<Text>("t", actor), IsOk());
  system.topics().Attach(*member);

  for (int i = 0; i < 4; ++i) {
    if (i == 2) system.topics().Detach();
    ASSERT_THAT(system.topics().Publish("t", "x"), IsOk());
  }
  ASSERT_THAT(actor.Resume(), IsOk());

  for (const uint64_t count : {0, 0, 1, 1}) EXPECT_EQ(counts.Receive(30s).value(), count);
}

// Two threads publish, while a third subscribes and unsubscribes.
TEST(ActorCursorOnThreadsTest, EachMessageArrivesOnceAndInOrderOrIsCounted) {
  constexpr int kEach = 3000;
  struct Seen {
    std::map<Text, int> last;
    uint64_t count = 0;
  };
  std::array<Seen, 12> seen;
  System system({.name = "test", .workers = 3});
  SystemTopics& topics = system.topics();
  for (size_t i = 0; i < seen.size(); ++i) {
    const auto check = [&its = seen[i]](const TopicMessage<int>& message, Context&) {
      EXPECT_GT(message.value, std::exchange(its.last[message.topic], message.value));
      return ++its.count, Status();
    };
    const auto actor = system.SpawnUnnamed<Reader<TopicMessage<int>>>(check).value();
    constexpr SlowSubscriber kPolicies[] = {SlowSubscriber::kBlock, SlowSubscriber::kDropOldest,
                                            SlowSubscriber::kDropNewest};
    const SubscriptionOptions options{.buffer = i % 3 == 0 ? 50 + i : i,
                                      .when_full = kPolicies[i % 3]};
    ASSERT_THAT(topics.Subscribe<int>("t.*", actor, options), IsOk());
  }
  const auto guest =
      system.SpawnUnnamed<Reader<int>>([](int, Context&) { return Status(); }).value();

  {
    const auto publish = [&](const Text& topic) {
      for (int n = 1; n <= kEach; ++n)
        ASSERT_THAT(topics.Publish(topic, n, {.timeout = 30s}), IsOk());
    };
    const std::jthread first(publish, "t.a");
    const std::jthread second(publish, "t.b");
    for (int i = 0; i < 300; ++i) {
      ASSERT_THAT(topics.Subscribe<int>("t.*", guest), IsOk());
      ASSERT_THAT(topics.Unsubscribe<int>("t.*", guest), IsOk());
    }
  }
  system.WaitUntilQuiet();

  uint64_t total = 0;
  for (const Seen& one : seen) total += one.count;
  for (const TopicStats::Subscription& one : topics.Stats().subscriptions) total += one.lost;
  EXPECT_EQ(total, seen.size() * 2 * kEach);
  for (size_t i = 0; i < seen.size(); i += 3) EXPECT_EQ(seen[i].count, 2 * kEach) << i;
}

}  // namespace quern::cursor_test
