// The topics of a System: actors and grains as subscribers, metrics, and real sockets.

#include <thread>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "../../../runtime/collecting_logger.h"
#include "quern/channel/durable_queue.h"
#include "quern/channel/memory_durable_store.h"
#include "quern/channels.h"
#include "quern/gossip/gossip.h"
#include "quern/named_actors.h"
#include "quern/quern.h"
#include "quern/runtime/dump.h"
#include "quern/runtime/metrics.h"
#include "quern/testing/status_matchers.h"
#include "quern/topics.h"

namespace quern::topic_test {

using namespace std::chrono_literals;
using Code = absl::StatusCode;
using ::testing::HasSubstr;
using testing::IsOk, testing::IsOkAndHolds, testing::StatusIs;

constexpr Duration kPatience = 30s;

struct Note {
  std::string text;
};

// It takes the bare value, and passes it on to the test. A note "fail" fails.
struct RelayApi : Protocol<void(Note)> {};
struct Relay : Actor<RelayApi> {
  explicit Relay(Sender<std::string> out) : out_(std::move(out)) {}
  Status On(const Note& note) const {
    out_.Send(note.text);
    if (note.text == "full") return absl::ResourceExhaustedError("no quota");
    return note.text == "fail" ? absl::InternalError("it has failed") : absl::OkStatus();
  }
  Sender<std::string> out_;
};

struct RoomApi : Protocol<void(TopicMessage<Note>)> {
  static constexpr std::string_view kKind = "topic_test.room";
};
struct Room : Grain<RoomApi> {
  explicit Room(Topics* topics) : topics_(topics) {}
  Status OnActivate() override { return topics_->Publish("seen", "activated").status(); }
  Status On(const TopicMessage<Note>& message) {
    return topics_->Publish("seen", message.topic + ": " + message.value.text).status();
  }
  Topics* topics_;
};

// It reports each activation and message to the test, and returns the next result that the test has
// queued, or OK.
struct ScriptedApi : Protocol<void(Note)> {
  static constexpr std::string_view kKind = "topic_test.scripted";
};
struct Scripted : Grain<ScriptedApi> {
  Scripted(Sender<std::string> out, Receiver<absl::StatusCode> results)
      : out_(std::move(out)), results_(std::move(results)) {}
  Status OnActivate() override { return On(Note{"activate"}); }
  Status On(const Note& note) const {
    const Code code = results_.TryReceive().value_or(Code::kOk);
    out_.Send(note.text);
    const Status stopping = WithReason(absl::CancelledError("g is stopping"), Reason::kCancelled);
    if (code == Code::kUnknown) (void)StatusOr<int>(stopping).value();
    return {code, "scripted"};
  }
  Sender<std::string> out_;
  Receiver<absl::StatusCode> results_;
};

// Yields until a condition holds that no call waits for.
template <typename Condition>
bool Eventually(Condition condition) {
  const Time end = TimeAfter(SystemClock().Now(), kPatience);
  while (!condition() && SystemClock().Now() < end) std::this_thread::yield();
  return condition();
}

TEST(SystemTopicsTest, AnActorSubscribesOnceAndUntilItStops) {
  System system("test");
  SystemTopics& topics = system.topics();
  const auto [out, seen] = MakeChannel<std::string>(10);
  const Ref<RelayApi> relay = system.Spawn<Relay>("relay", out).value();
  ASSERT_THAT(topics.Subscribe<Note>("notes.*", relay), IsOk());
  ASSERT_THAT(topics.Subscribe<Note>("notes.*", relay), IsOk());
  ASSERT_THAT(topics.Subscribe<Note>("more", relay), IsOk());
  EXPECT_THAT(topics.Subscribe<Note>("more", Ref<RelayApi>()), StatusIs(Code::kNotFound));

  EXPECT_EQ(topics.Publish("notes.a", Note{"hello"})->subscribers, 1);
  EXPECT_THAT(seen.Receive(kPatience), IsOkAndHolds("hello"));
  EXPECT_THAT(DumpActors(system), HasSubstr(R"("notes.*"  quern.topic_test.Note  "/relay"  0 of)"));
  EXPECT_EQ(system.Metrics().Value(metric_names::kTopicSubscribers, "notes.*"), 1);
  EXPECT_EQ(system.Metrics().Value(metric_names::kTopicMessages, "published"), 1);

  EXPECT_THAT(topics.Unsubscribe<Note>("more", relay), IsOk());
  EXPECT_THAT(topics.Unsubscribe<Note>("more", relay), StatusIs(Code::kNotFound));
  EXPECT_TRUE(Eventually([&] { return topics.Stats().subscriptions.size() == 1; }));
  ASSERT_THAT(relay.StopAndWait(kPatience), IsOk());
  EXPECT_TRUE(Eventually([&] { return topics.Stats().subscriptions.empty(); }));
}

TEST(SystemTopicsTest, MoreActorsSubscribeThanHandlersMayWait) {
  constexpr size_t kActors = 2 * kRunnersMax;
  System system({.name = "test", .workers = 1});
  const auto [out, seen] = MakeChannel<std::string>(kActors);
  for (size_t i = 0; i < kActors; ++i) {
    const Ref<RelayApi> relay = system.SpawnUnnamed<Relay>(out).value();
    ASSERT_THAT(system.topics().Subscribe<Note>("user." + std::to_string(i), relay), IsOk());
  }
  system.WaitUntilQuiet();

  for (size_t i = 0; i < kActors; ++i) {
    ASSERT_THAT(system.topics().Publish("user." + std::to_string(i), Note{"hello"}), IsOk());
  }

  for (size_t i = 0; i < kActors; ++i) ASSERT_THAT(seen.Receive(kPatience), IsOk()) << i;
}

TEST(SystemTopicsTest, AMessageActivatesAGrainAgainAndAgain) {
  System system("test");
  ASSERT_THAT(system.Host<Room>({}, &system.topics()), IsOk());
  const auto seen = system.topics().Subscribe<std::string>("seen").value();
  const auto room = system.Grain<RoomApi>("lobby");
  ASSERT_THAT(system.topics().Subscribe<Note>("room.lobby", room), IsOk());

  for (const std::string text : {"one", "two"}) {
    ASSERT_THAT(system.topics().Publish("room.lobby", Note{text}), IsOk());
    EXPECT_EQ(seen.Receive(kPatience)->value, "activated");
    EXPECT_EQ(seen.Receive(kPatience)->value, "room.lobby: " + text);
    ASSERT_THAT(system.Deactivate(room), IsOk());
  }
}

TEST(SystemTopicsTest, AMessageCanTravelToAGrainOnAnotherNode) {
  std::string bytes;
  TopicMessage<Note> read;

  Codec<TopicMessage<Note>>::Encode({{.topic = "t", .lost = 2}, {"x"}}, &bytes);

  ASSERT_THAT(Codec<TopicMessage<Note>>::Decode(bytes, &read), IsOk());
  EXPECT_EQ(read.topic + read.value.text + std::to_string(read.lost), "tx2");
  EXPECT_EQ(std::string_view(Codec<TopicMessage<Note>>::kName),
            "quern.TopicMessage<quern.topic_test.Note>");
}

TEST(SystemTopicsTest, ManyPatternsShareOneLabel) {
  System system("test");
  std::vector<Subscriber<int>> subscribers;
  for (size_t i = 0; i < topic_limits::kListedMax + 10; ++i) {
    subscribers.push_back(system.topics().Subscribe<int>("a\"\n" + std::to_string(i)).value());
  }

  EXPECT_EQ(system.Metrics().Value(metric_names::kTopicSubscribers, "(others)"), 10);
  EXPECT_THAT(system.Metrics().ToPrometheus(),
              HasSubstr(R"(quern_topic_depth{pattern="a\"\n0"} 0)"));
  EXPECT_THAT(DumpActors(system), HasSubstr("  and 10 more\n"));
}

TEST(SystemTopicsTest, ADurableJobIsAcknowledgedByTheHandlerOfAnActor) {
  System system("test");
  system.Service<SystemChannels>().SetDurableStore(MemoryDurableStore());
  const auto [out, seen] = MakeChannel<std::string>(10);
  const auto jobs = system.Send<Note>("jobs", {.delivery = DeliveryMode::kDurable}).value();
  for (const char* text : {"fail", "good"}) ASSERT_TRUE(jobs.Send(Note{text}).accepted());

  const auto feed =
      system.Receive<Note>("jobs", {.delivery = DeliveryMode::kDurable, .retry_delay = 0s})
          ->ReceiveInto(system.Spawn<Relay>("relay", out).value());

  for (const char* text : {"fail", "fail", "fail", "good"}) {
    EXPECT_THAT(seen.Receive(kPatience), IsOkAndHolds(text));
  }
}

TEST(SystemTopicsTest, ADurableJobThatIsAlwaysRefusedAsTooMuchFreesItsWorker) {
  System system("test");
  system.Service<SystemChannels>().SetDurableStore(MemoryDurableStore());
  const auto [out, seen] = MakeChannel<std::string>(1000);
  const auto jobs = system.Send<Note>("jobs", {.delivery = DeliveryMode::kDurable}).value();
  for (const char* text : {"full", "good"}) ASSERT_TRUE(jobs.Send(Note{text}).accepted());

  const auto feed =
      system.Receive<Note>("jobs", {.delivery = DeliveryMode::kDurable, .visibility = 1s})
          ->ReceiveInto(system.Spawn<Relay>("relay", out).value());

  for (int offers = 0; seen.Receive(kPatience).value() != "good"; ++offers) ASSERT_LT(offers, 500);
}

TEST(SystemTopicsTest, TheStoreOfASystemShowsItsDeadLetters) {
  System system("test");
  SystemChannels& channels = system.Service<SystemChannels>();
  EXPECT_EQ(channels.durable_store(), nullptr);
  channels.SetDurableStore(MemoryDurableStore());
  const DurableQueue<Note> queue(channels.durable_store(), "jobs");
  EXPECT_TRUE(absl::IsFailedPrecondition(DurableQueue<Note>(nullptr, "jobs").Depth().status()));
  const auto jobs =
      system.Receive<Note>("jobs", {.delivery = DeliveryMode::kDurable, .tries_max = 1}).value();
  ASSERT_THAT(queue.Add({"bad"}), IsOk());

  ASSERT_THAT(jobs.Receive(kPatience), IsOk());
  jobs.Nack(absl::InternalError("no"));

  EXPECT_TRUE(Eventually([&] { return queue.DeadLetters().value().size() == 1; }));
}

TEST(SystemTopicsTest, ANameIsFreeAfterAnUnsubscribeOrTheStopOfItsActor) {
  System system("test");
  SystemTopics& topics = system.topics();
  ASSERT_THAT(topics.SetDurableStore(MemoryDurableStore()), IsOk());
  const auto [out, seen] = MakeChannel<std::string>(10);

  for (int round = 0; round < 50; ++round) {
    const Ref<RelayApi> relay = system.SpawnUnnamed<Relay>(out).value();
    ASSERT_THAT(topics.Subscribe<Note>("t", relay, {.name = "audit"}), IsOk());
    ASSERT_THAT(topics.Unsubscribe<Note>("t", relay), IsOk());
    ASSERT_THAT(topics.Subscribe<Note>("t", relay, {.name = "audit"}), IsOk());
    ASSERT_THAT(relay.StopAndWait(kPatience), IsOk());
  }
}

class DurableListenerTest : public ::testing::TestWithParam<const char*> {
 protected:
  // Publishes "a" and "b", and subscribes a grain that returns `results` in turn.
  void Start(const std::vector<Code>& results) {
    const auto [queue, queued] = MakeChannel<Code>(1000);
    for (const Code code : results) queue.Send(code);
    ASSERT_THAT(system_.Host<Scripted>({}, seen_.sender(), queued), IsOk());
    ASSERT_THAT(topics_.SetDurableStore(MemoryDurableStore()), IsOk());
    for (const char* text : {"a", "b"}) {
      ASSERT_THAT(topics_.Publish("t", Note{text}, {.timeout = kPatience, .durable = true}),
                  IsOk());
    }
    ASSERT_THAT(topics_.Subscribe<Note>("t", grain_, options_), IsOk());
  }

  std::string SeenUntil(const std::string& last) const {
    std::string all;
    while (!all.ends_with(" " + last)) all += " " + seen_.Receive(kPatience).value();
    return all;
  }

  CollectingLogger log_;
  const Channel<std::string> seen_{1000};
  System system_{SystemOptions{.logger = &log_}};
  SystemTopics& topics_ = system_.topics();
  const Ref<ScriptedApi> grain_ = system_.Grain<ScriptedApi>("g");
  SubscriptionOptions options_{.replay = Replay::FromStart(), .name = GetParam()};
};
INSTANTIATE_TEST_SUITE_P(WithAndWithoutAName, DurableListenerTest, ::testing::Values("audit", ""));

TEST_P(DurableListenerTest, AMessageComesAgainAfterAFailedActivationOrAnErrorThatMayPass) {
  Start({Code::kInternal, Code::kOk, Code::kUnavailable, Code::kDeadlineExceeded, Code::kAborted});

  EXPECT_EQ(SeenUntil("b"), " activate activate a a a a b");
  EXPECT_EQ(topics_.Stats().lost, 0);
}

TEST_P(DurableListenerTest, AMessageComesAgainIfAStopHasMadeItsHandlerThrow) {
  Start({Code::kOk, Code::kUnknown});

  EXPECT_EQ(SeenUntil("b"), " activate a activate a b");
}

struct EchoApi : Protocol<void(Note)> {
  static constexpr std::string_view kKind = "topic_test.echo";
  using Arguments = int;
};
struct Echo : Actor<EchoApi> {
  explicit Echo(int /*unused*/) {}
  Status On(const Note& note, Context& context) {
    return context.system().topics().Publish("seen", note.text).status();
  }
};

TEST_P(DurableListenerTest, MessagesWaitWhileANameHasNoActor) {
  ASSERT_THAT(HostNamed<Echo>(system_), IsOk());
  ASSERT_THAT(topics_.SetDurableStore(MemoryDurableStore()), IsOk());
  const auto seen = topics_.Subscribe<std::string>("seen").value();
  ASSERT_THAT(topics_.Publish("t", Note{"a"}, {.timeout = kPatience, .durable = true}), IsOk());
  ASSERT_THAT(topics_.Subscribe<Note>("t", Named<EchoApi>(system_, "x"), options_), IsOk());
  ASSERT_TRUE(Eventually([&] { return log_.Count("a durable subscription") > 0; }));

  ASSERT_THAT(SpawnSingleton<EchoApi>(system_, "x"), IsOk());

  EXPECT_EQ(seen.Receive(kPatience).value().value, "a");
}

TEST_P(DurableListenerTest, AMessageThatTheHandlerRefusesIsCountedAndLogged) {
  options_.tries = 1;
  Start({Code::kOk, Code::kInvalidArgument});

  EXPECT_EQ(SeenUntil("b"), " activate a b");
  EXPECT_EQ(topics_.Stats().subscriptions.at(0).lost, 1);
  EXPECT_EQ(log_.Count("loses a message pattern=t subscriber=topic_test.scripted/g sequence=1"), 1);
}

TEST_P(DurableListenerTest, AMessageThatWaitsWhenItsSubscriptionEndsGoesToTheNext) {
  std::vector<Code> results(100, Code::kUnavailable);
  results[0] = Code::kOk;
  Start(results);
  SeenUntil("a");

  ASSERT_THAT(topics_.Unsubscribe<Note>("t", grain_), IsOk());
  ASSERT_TRUE(Eventually([&] { return topics_.Stats().subscriptions.empty(); }));

  EXPECT_EQ(topics_.Subscribe<Note>("t", options_)->Receive(kPatience).value().value.text, "a");
}

TEST(TopicsOnSocketsTest, ThreadsOfThreeMembersGetAllMessagesInOrder) {
  constexpr int kMembers = 3;
  constexpr int kEach = 5000;
  std::vector<std::unique_ptr<gossip::Gossip>> members;
  std::array<Topics, kMembers> hubs;
  std::vector<Subscriber<int>> subscribers;
  for (Topics& hub : hubs) {
    members.push_back(gossip::Gossip::Start().value());
    if (members.size() > 1) {
      ASSERT_THAT(members.back()->Join({members[0]->address()}), IsOk());
    }
    hub.Attach(*members.back());
    subscribers.push_back(
        *hub.Subscribe<int>("from.*", {.buffer = 16, .when_full = SlowSubscriber::kBlock}));
  }

  std::vector<std::jthread> threads;
  for (int i = 0; i < kMembers; ++i) {
    threads.emplace_back([&, i] {
      const std::string topic = "from." + std::to_string(i);
      ASSERT_THAT(hubs[i].WaitForSubscribers<int>(topic, kMembers, kPatience), IsOk());
      for (int n = 0; n < kEach; ++n) {
        ASSERT_THAT(hubs[i].Publish(topic, n, {.timeout = kPatience}), IsOk());
      }
    });
    threads.emplace_back([&, i] {
      std::map<std::string, int> next;
      for (int n = 0; n < kMembers * kEach; ++n) {
        const auto message = subscribers[i].Receive(kPatience);
        ASSERT_THAT(message, IsOk());
        ASSERT_EQ(message->value, next[message->topic]++);
      }
    });
  }
}

}  // namespace quern::topic_test
