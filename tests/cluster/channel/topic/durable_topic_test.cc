// Durable topics on the store in memory, in virtual time.

#include "with_store.h"

namespace quern::topic::with_store {
namespace {

using namespace std::chrono_literals;

class DurableTopicTest : public WithStore {
 protected:
  Topics& NewProcess(LogSpec log = {.name = "topics"}) {
    Topics& topics = NewHub();
    EXPECT_THAT(topics.SetDurableStore(store_, std::move(log)), IsOk());
    return topics;
  }

  static void Publish(Topics& topics, const Strings& values, const char* topic = "t") {
    for (const Text& value : values) {
      EXPECT_THAT(topics.Publish(topic, value, {.durable = true}), IsOk());
    }
  }

  static Text Read(const Subscriber<Text>& subscriber, size_t count = SIZE_MAX) {
    Text values;
    for (; count > 0; --count) {
      const auto message = subscriber.Receive(1s);
      if (!message.ok()) break;
      values += message->value;
    }
    return values;
  }
};

TEST_F(DurableTopicTest, ReplaysFromTheStartASequenceOrATimeAndThenFollows) {
  Topics& topics = NewProcess();
  const auto live = topics.Subscribe<Text>("t.*").value();
  Publish(topics, {"a", "b"}, "t.1");
  Run(1s);
  const WallTime later = time_.WallNow();
  Publish(topics, {"c"}, "t.2");
  Publish(topics, {"-"}, "u");
  ASSERT_THAT(topics.Publish("t.3", 7, {.durable = true}), IsOk());
  ASSERT_THAT(topics.Publish("t.1", "fleeting"), IsOk());
  const auto from = [&](Replay replay) {
    return NewProcess().Subscribe<Text>("t.*", {.buffer = 1, .replay = replay}).value();
  };
  const auto start = from(Replay::FromStart());
  const auto second = from(Replay::FromSequence(2));
  const auto timed = from(Replay::FromTime(later));
  const auto now = from(Replay::FromNow());

  EXPECT_EQ(topics.Publish("t.1", "d", {.durable = true, .id = "d"})->sequence, 6);
  EXPECT_TRUE(topics.Publish("t.1", "d", {.durable = true, .id = "d"})->duplicate);

  EXPECT_EQ(Read(start), "abcd");
  EXPECT_EQ(Read(second), "bcd");
  EXPECT_EQ(Read(timed), "cd");
  EXPECT_EQ(now.Receive()->sequence, 6);
  EXPECT_EQ(Read(live), "abcfleetingd");
  EXPECT_THAT(topics.SetDurableStore(store_), StatusIs(Code::kFailedPrecondition));
}

TEST_F(DurableTopicTest, AnIdCountsPerTopic) {
  Topics& topics = NewProcess();
  const auto publish = [&](const Text& topic, const Text& id) {
    return topics.Publish(topic, "value", {.durable = true, .id = id});
  };
  const Text longest(durable_limits::kNameBytesMax, 'x');
  const std::pair<Text, Text> messages[] = {{"order.created", "17"}, {"order.paid", "17"},
                                            {"order.paid1", "7"},    {"order.paid", longest},
                                            {longest, longest},      {longest, "17"}};

  for (const bool is_retry : {false, true}) {
    for (const auto& [topic, id] : messages) {
      EXPECT_EQ(publish(topic, id).value().duplicate, is_retry) << topic << " " << id;
    }
  }
  EXPECT_THAT(publish("t", longest + "x"),
              StatusIs(Code::kInvalidArgument, HasSubstr("the id has 256 bytes")));
}

TEST_F(DurableTopicTest, AReplayFromAFutureTimeSkipsTheMessagesBeforeIt) {
  Topics& topics = NewProcess();
  const auto subscriber =
      topics.Subscribe<Text>("t", {.replay = Replay::FromTime(time_.WallNow() + 1min)}).value();

  Publish(topics, {"-"});
  Run(59s);
  Publish(topics, {"-"});
  Run(1s);
  Publish(topics, {"a", "b"});

  EXPECT_EQ(Read(subscriber), "ab");
}

TEST_F(DurableTopicTest, ANameWithAFutureTimeGetsItsPositionWhenThatTimeHasCome) {
  Topics& topics = NewProcess();
  const SubscriptionOptions options{.replay = Replay::FromTime(time_.WallNow() + 1min),
                                    .name = "audit"};
  topics.Subscribe<Text>("t", options)->Close();
  Publish(topics, {"-"});

  const auto second = topics.Subscribe<Text>("t", options).value();
  Publish(topics, {"-"});
  EXPECT_EQ(Read(second), "");
  Run(1min);
  second.Close();
  Publish(topics, {"a"});

  EXPECT_EQ(Read(*topics.Subscribe<Text>("t", {.name = "audit"})), "a");
}

TEST_F(DurableTopicTest, ANamedSubscriberContinuesBehindWhatItHasHandled) {
  Topics& topics = NewProcess();
  const auto open = [](Topics& process) { return process.Subscribe<Text>("t", {.name = "audit"}); };
  Publish(topics, {"-"});
  open(topics)->Close();
  Publish(topics, {"a", "b", "c", "d"});

  EXPECT_EQ(Read(*open(topics), 2), "ab");  // destroyed before "b" is acknowledged
  const auto second = open(topics).value();
  EXPECT_THAT(open(topics), StatusIs(Code::kAlreadyExists));
  EXPECT_EQ(Read(second, 2), "bc");
  EXPECT_THAT(topics.Stats().ToString(), HasSubstr("durable  \"audit\"  1 of 1024 queued"));
  second.Ack();
  topics.Stop();

  EXPECT_EQ(Read(*open(NewProcess())), "d");
}

TEST_F(DurableTopicTest, ARefusedMessageComesAgainAlsoAfterALaterOneIsHandled) {
  Topics& topics = NewProcess();
  const auto first = topics.Subscribe<Text>("t", {.name = "audit"}).value();
  Publish(topics, {"a", "b"});
  EXPECT_EQ(Read(first, 1), "a");
  first.Close(absl::UnavailableError("no database"));

  const auto second = topics.Subscribe<Text>("t", {.name = "audit"}).value();
  EXPECT_EQ(Read(second, 1), "a");
  second.Nack(absl::UnavailableError("no database"));

  EXPECT_EQ(Read(second, 1), "b");
  EXPECT_EQ(Read(second, 1), "a");
  second.Close(absl::UnavailableError("no database"));
  EXPECT_EQ(Read(topics.Subscribe<Text>("t", {.name = "audit"}).value(), 1), "a");
  EXPECT_EQ(topics.Stats().lost, 0);
}

TEST_F(DurableTopicTest, ANamedSubscriberLeavesAMessageOfANewerProgramToItsSuccessor) {
  CollectingLogger log;
  Topics old({.clock = &time_, .logger = &log}, Hooks());
  ASSERT_THAT(old.SetDurableStore(store_), IsOk());
  Topics& upgraded = NewProcess();
  const SubscriptionOptions options{.replay = Replay::FromStart(), .name = "audit"};
  store_->Append({.name = "topics"}, {"event", "\xff", "", "t"}, 1s, [](auto) {});
  for (const NewEvent& event : {NewEvent{1}, NewEvent{"refund"}, NewEvent{3}}) {
    ASSERT_THAT(upgraded.Publish("t", event, {.durable = true}), IsOk());
  }

  const auto first = old.Subscribe<OldEvent>("t", options).value();
  EXPECT_EQ(first.Receive(1s).value().sequence, 2);
  EXPECT_THAT(first.Receive(1min), StatusIs(Code::kDeadlineExceeded));
  old.Stop();

  const auto second = upgraded.Subscribe<NewEvent>("t", options).value();
  EXPECT_EQ(second.Receive(1s).value().sequence, 3);
  EXPECT_EQ(second.Receive(1s).value().sequence, 4);
  EXPECT_THAT(log.lines(),
              ElementsAre(HasSubstr("parks a message pattern=t subscriber=audit sequence=1"),
                          HasSubstr("a newer program pattern=t subscriber=audit sequence=3")));
}

TEST_F(DurableTopicTest, ANameKeepsItsUnreadMessagesBeyondTheRetention) {
  Topics& topics = NewProcess();
  topics.Subscribe<Text>("t", {.name = "late"})->Close();
  Run(10s);
  Publish(topics, {"-"}, "other");
  Publish(topics, {"a"});
  Run(30 * 24h);
  Publish(topics, {"b"});
  Run(1s);
  EXPECT_THAT(topics.Stats().unused, ElementsAre("late"));

  EXPECT_EQ(Read(*topics.Subscribe<Text>("t", {.name = "late"})), "ab");
  Run(1s);
  EXPECT_EQ(Read(*topics.Subscribe<Text>(">", {.replay = Replay::FromStart()})), "b");
}

TEST_F(DurableTopicTest, ANameThatTheLogHasOvertakenIsRefusedUntilItIsDropped) {
  Topics& topics = NewProcess({.name = "short", .records_max = 2, .protect_names_for = 5min});
  const SubscriptionOptions options{.replay = Replay::FromStart(), .name = "late"};
  topics.Subscribe<Text>("t", options)->Close();
  Run(61min);
  Publish(topics, {"a", "b", "c", "d", "e"});

  EXPECT_THAT(topics.Subscribe<Text>("t", options).status(),
              StatusIs(Code::kDataLoss, HasSubstr("quern drop-subscription")));

  ASSERT_THAT(topics.DropSubscription("late"), IsOk());
  EXPECT_EQ(Read(*topics.Subscribe<Text>("t", options)), "de");
}

TEST_F(DurableTopicTest, ASubscriberOfALogThatProtectsNoNameCountsItsLosses) {
  Topics& topics = NewProcess({.name = "short", .records_max = 2, .protect_names_for = 0s});
  topics.Subscribe<Text>("t", {.name = "late"})->Close();
  Publish(topics, {"a", "b", "c", "d", "e"});

  const auto late = topics.Subscribe<Text>("t", {.name = "late"}).value();
  Run(1s);

  EXPECT_THAT(Drain(late), ElementsAre("t=d (lost 3)", "t=e (lost 3)"));
}

TEST_F(DurableTopicTest, ANameIsRefusedFurtherTopicsUnlessItDeclaresThem) {
  Topics& topics = NewProcess();
  const auto open = [&](const char* pattern, const char* former = "") {
    return topics.Subscribe<Text>(pattern, {.name = "audit", .widened_from = former}).status();
  };
  ASSERT_THAT(open("eu.*"), IsOk());

  for (const char* pattern : {"eu.>", "*.*", "us.gold", "eu", "eu.gold.bid", ">"}) {
    EXPECT_THAT(open(pattern, "eu.gold"),
                StatusIs(Code::kFailedPrecondition, HasSubstr("widened_from")));
  }
  EXPECT_THAT(open("eu.>", "eu.*"), IsOk());
  EXPECT_THAT(open("eu.*.bid"), IsOk());
}

TEST_F(DurableTopicTest, ADroppedNameNoLongerBlocksPublishers) {
  Topics& topics = NewProcess({.name = "short", .records_max = 2});
  const auto audit = topics.Subscribe<Text>("t", {.name = "audit"}).value();
  Publish(topics, {"a", "b"});
  EXPECT_THAT(topics.Publish("t", "c", {.durable = true}),
              StatusIs(Code::kResourceExhausted, HasSubstr("quern drop-subscription \"audit\"")));
  EXPECT_THAT(topics.DropSubscription("audit"), StatusIs(Code::kFailedPrecondition));
  audit.Close();

  EXPECT_THAT(topics.DropSubscription("audit"), IsOk());

  Publish(topics, {"c"});
  EXPECT_THAT(topics.DropSubscription("audit"), StatusIs(Code::kNotFound));
  EXPECT_EQ(Read(*topics.Subscribe<Text>("t", {.replay = Replay::FromStart(), .name = "audit"})),
            "bc");
}

TEST_F(DurableTopicTest, TheStatsNameWhatHoldsTheLogAndWhatItHasOvertaken) {
  Topics& topics = NewProcess({.name = "short", .records_max = 2, .protect_names_for = 5min});
  const auto stats_after = [&](Duration time) {
    Run(time);
    topics.Stats();
    Run(1s);
    return topics.Stats();
  };
  topics.Subscribe<Text>("t", {.name = "late"})->Close();
  Publish(topics, {"a", "b"});

  EXPECT_EQ(stats_after(1min).log_held_by, "late");
  EXPECT_EQ(stats_after(1h).log_held_by, "");
  Publish(topics, {"c"});
  EXPECT_THAT(stats_after(1min).overtaken, ElementsAre("late"));
  ASSERT_THAT(topics.DropSubscription("late"), IsOk());
  EXPECT_THAT(stats_after(1min).overtaken, IsEmpty());
}

}  // namespace
}  // namespace quern::topic::with_store
