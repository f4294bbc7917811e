// Durable channels and durable topics on the store in memory, in virtual time.

#include "../../runtime/collecting_logger.h"
#include "quern/channel/hub.h"
#include "quern/channel/memory_durable_store.h"
#include "sim_topics.h"

namespace quern::topic {
namespace {

using namespace std::chrono_literals;
using Text = std::string;
constexpr DeliveryMode kDurable = DeliveryMode::kDurable;

// One type in two releases of a program.
struct OldEvent {
  static constexpr std::string_view kQuernName = "event";
  std::variant<int> what;
};
struct NewEvent {
  static constexpr std::string_view kQuernName = "event";
  std::variant<int, Text> what;
};

class WithStore : public SimTopics {
 protected:
  ~WithStore() override { hubs_.clear(); }

  const std::shared_ptr<DurableStore> store_ =
      MemoryDurableStore({.clock = &time_, .executor = own_.get(), .value_bytes_max = 1000});
};

class DurableChannelTest : public WithStore {
 protected:
  std::unique_ptr<Channels> NewProcess() {
    auto process =
        std::make_unique<Channels>(ChannelsOptions{.clock = &time_, .logger = &log_}, Hooks());
    process->SetDurableStore(store_);
    return process;
  }

  void Send(const Strings& jobs) {
    const auto process = NewProcess();
    const auto sender = process->Send<Text>("jobs", {.delivery = kDurable}).value();
    for (const Text& job : jobs) EXPECT_TRUE(sender.Send(job).accepted());
  }

  Receiver<Text> Worker(ReceiveOptions options = {}) {
    options.delivery = kDurable;
    return process_->Receive<Text>("jobs", options).value();
  }

  // Returns the number of jobs, and then each dead letter as "value, tries, reason".
  Strings State() {
    Strings lines;
    Run(1ms);
    store_->Depth(queue_, 1s, [&](auto depth) { lines.push_back(std::to_string(depth->jobs)); });
    store_->ReadDeadLetters(queue_, 1, 100, 1s, [&](auto letters) {
      for (const StoredRecord& dead : *letters) {
        lines.push_back(dead.record.bytes + ", " + std::to_string(dead.tries) + ", " + dead.reason);
      }
    });
    Run(1ms);
    return lines;
  }

  CollectingLogger log_;
  QueueSpec queue_{.name = "jobs", .type = "string"};
  std::unique_ptr<Channels> process_ = NewProcess();
};

TEST_F(DurableChannelTest, AJobOutlivesItsSenderAndIsAcknowledgedAfterItsHandler) {
  Send({"a", "b", "c"});
  const auto worker = Worker();

  EXPECT_THAT(worker.Receive(), IsOkAndHolds("a"));
  EXPECT_THAT(State(), ElementsAre("3"));
  EXPECT_THAT(worker.Receive(), IsOkAndHolds("b"));
  EXPECT_THAT(State(), ElementsAre("2"));
  EXPECT_THAT(Worker().Receive(), IsOkAndHolds("c"));  // and it is destroyed before an ack
  worker.Ack();
  const auto again = worker.ReceiveWithOrigin().value();
  EXPECT_EQ(again.value, "c");
  EXPECT_EQ(again.origin, (Origin{.sequence = 3, .redelivered = true}));
  worker.Close();
  process_.reset();
  EXPECT_THAT(State(), ElementsAre("0"));
}

TEST_F(DurableChannelTest, AJobOfAWorkerThatHangsGoesToAnotherAfterTheVisibility) {
  Send({"a", "b", "c"});
  const auto hangs = Worker({.visibility = 10s});
  EXPECT_THAT(hangs.Receive(), IsOkAndHolds("a"));
  Run(1s);
  const auto worker = Worker({.buffer = 0, .visibility = 10s});

  EXPECT_THAT(worker.Receive(), IsOkAndHolds("b"));
  EXPECT_THAT(worker.Receive(), IsOkAndHolds("c"));
  EXPECT_THAT(worker.Receive(8s), StatusIs(Code::kDeadlineExceeded));
  EXPECT_THAT(worker.Receive(2s), IsOkAndHolds("a"));
  worker.Ack();
  EXPECT_THAT(State(), ElementsAre("0"));
  EXPECT_EQ(hangs.size(), 0);
}

TEST_F(DurableChannelTest, AJobThatAPausingWorkerHasPrefetchedIsNeitherDoubledNorDead) {
  for (const int tries_max : {1, 3}) {
    Send({"a", "b"});
    const auto pauses = Worker({.visibility = 10s, .tries_max = tries_max});
    EXPECT_THAT(pauses.Receive(), IsOkAndHolds("a"));
    pauses.Ack();
    Run(1s);
    const auto other = Worker({.visibility = 10s, .tries_max = tries_max});

    EXPECT_THAT(other.Receive(20s), IsOkAndHolds("b"));
    other.Ack();

    EXPECT_THAT(pauses.Receive(20s), StatusIs(Code::kDeadlineExceeded));
    EXPECT_THAT(State(), ElementsAre("0"));
    pauses.Close();
    other.Close();
    Run(1s);
  }
}

// nats-server 2.9 may count a second try for a job that is given back.
TEST_F(DurableChannelTest, AJobThatIsGivenBackKeepsTwoTries) {
  Send({"a"});
  const auto pauses = Worker({.visibility = 10s, .tries_max = 2});
  Run(9s);
  const auto other = Worker({.visibility = 10s, .tries_max = 2});

  EXPECT_THAT(other.Receive(20s), IsOkAndHolds("a"));
  other.Nack(absl::InternalError("once"));

  EXPECT_THAT(other.Receive(20s), IsOkAndHolds("a"));
}

TEST_F(DurableChannelTest, AWorkerThatPausesAfterEachJobGetsEachOnce) {
  Send({"a", "b", "c"});
  const auto worker = Worker({.visibility = 10s, .tries_max = 1, .prefetch = 5});

  Strings handled;
  for (auto job = worker.Receive(3s); job.ok(); job = worker.Receive(3s)) {
    handled.push_back(*job);
    worker.Ack();
    Run(1min);
  }

  EXPECT_THAT(handled, ElementsAre("a", "b", "c"));
  EXPECT_THAT(State(), ElementsAre("0"));
}

TEST_F(DurableChannelTest, AWorkerThatPollsRarelyStillGetsAJob) {
  Send({"a"});
  const auto worker = Worker({.visibility = 10s});
  Run(1min);
  EXPECT_EQ(worker.TryReceive(), std::nullopt);

  Run(1min);

  EXPECT_EQ(worker.TryReceive(), "a");
}

TEST_F(DurableChannelTest, ALongHandlerKeepsItsJobForAsLongAsItHasAskedFor) {
  Send({"long"});
  const auto slow = Worker({.visibility = 3s, .extend_up_to = 1min});
  EXPECT_THAT(slow.Receive(), IsOkAndHolds("long"));
  const auto other = Worker({.visibility = 3s});

  EXPECT_THAT(other.Receive(1min), StatusIs(Code::kDeadlineExceeded));
  EXPECT_THAT(other.Receive(4s), IsOkAndHolds("long"));
  slow.Nack(absl::InternalError("too late to matter"));
  EXPECT_THAT(slow.Receive(2s), StatusIs(Code::kDeadlineExceeded));
}

TEST_F(DurableChannelTest, AJobThatFailsIsRetriedAfterADelayAndThenDeadLettered) {
  Send({"bad"});
  store_->Enqueue(queue_, {.type = "other", .bytes = "foreign"}, 1s, [](auto) {});
  const auto worker = Worker({.tries_max = 2, .retry_delay = 5s});

  EXPECT_THAT(worker.Receive(), IsOkAndHolds("bad"));
  worker.Nack(absl::InternalError("first"));
  EXPECT_THAT(worker.Receive(4s), StatusIs(Code::kDeadlineExceeded));
  EXPECT_THAT(worker.Receive(2s), IsOkAndHolds("bad"));
  worker.Nack(absl::InternalError("second"));

  EXPECT_THAT(State(), ElementsAre("0", "foreign, 1, DATA_LOSS: the job has the type \"other\"",
                                   "bad, 2, INTERNAL: second"));
  EXPECT_EQ(log_.Count("becomes a dead letter channel=jobs"), 2);
}

TEST_F(DurableChannelTest, AJobOfANewerProgramWaitsForANewerWorker) {
  const auto upgraded = NewProcess();
  ASSERT_TRUE(
      upgraded->Send<NewEvent>("events", {.delivery = kDurable})->Send({"refund"}).accepted());
  const auto old = process_->Receive<OldEvent>("events", {.delivery = kDurable}).value();

  EXPECT_THAT(old.Receive(1min), StatusIs(Code::kDeadlineExceeded));
  old.Close();

  EXPECT_THAT(upgraded->Receive<NewEvent>("events", {.delivery = kDurable})->Receive(1min), IsOk());
}

TEST_F(DurableChannelTest, AJobWhoseExceptionLeavesTheLoopComesAgain) {
  Send({"bad"});
  const auto worker = Worker({.retry_delay = 1s});
  const auto work = [&] {
    for (const std::string& job : worker) throw std::runtime_error(job);
  };

  EXPECT_THROW(work(), std::runtime_error);

  EXPECT_THAT(worker.Receive(2s), IsOkAndHolds("bad"));
}

TEST_F(DurableChannelTest, JobsThatAClosedWorkerHasNotReadReturnAtOnceAndNeverDie) {
  Send({"a", "b", "c"});
  const auto first = Worker({.tries_max = 1, .prefetch = 3});
  EXPECT_THAT(first.Receive(), IsOkAndHolds("a"));
  EXPECT_EQ(first.size(), 2);

  first.Close();

  const auto second = Worker({.tries_max = 1});
  EXPECT_THAT(second.Receive(1s), IsOkAndHolds("b"));
  EXPECT_THAT(second.Receive(1s), IsOkAndHolds("c"));
  EXPECT_THAT(State(), ElementsAre("1"));
}

TEST_F(DurableChannelTest, JobsThatAStoppedHubHasGivenBackCannotBeReceivedThere) {
  Send({"a", "b"});
  const auto worker = Worker({.prefetch = 2});
  Run(1s);
  ASSERT_EQ(worker.size(), 2);

  process_->Stop();

  EXPECT_THAT(worker.Receive(), StatusIs(Code::kOutOfRange));
  EXPECT_THAT(State(), ElementsAre("2"));
}

TEST_F(DurableChannelTest, RefusalsHaveTheirReasons) {
  queue_.jobs_max = 1;
  State();
  const auto sender = process_->Send<Text>("jobs", {.delivery = kDurable}).value();
  EXPECT_THAT(sender.Send(Text(1001, 'x')).status(),
              StatusIs(Code::kInvalidArgument, HasSubstr("1001 bytes")));
  EXPECT_TRUE(sender.Send("fits").accepted());
  const Receipt full = sender.Send("one too many");
  EXPECT_EQ(full.outcome(), SendOutcome::kRejected);
  EXPECT_THAT(full.status(), StatusIs(Code::kResourceExhausted));

  EXPECT_THAT(NewProcess()->Receive<int>("jobs", {.delivery = kDurable}),
              StatusIs(Code::kInvalidArgument, AllOf(HasSubstr("string"), HasSubstr("int64"))));
  EXPECT_THAT(process_->Receive<Text>("jobs", {.delivery = kDurable, .prefetch = 0}),
              StatusIs(Code::kInvalidArgument, HasSubstr("prefetch")));
  EXPECT_THAT(
      process_->Send<Text>("jobs", {.delivery = kDurable, .choice = ReceiverChoice::kBroadcast}),
      StatusIs(Code::kInvalidArgument, HasSubstr("durable topic")));
}

TEST_F(DurableChannelTest, AStopWritesWhatIsBuffered) {
  const auto sender = process_->Send<Text>("jobs", {.buffer = 1000, .delivery = kDurable}).value();
  for (int i = 0; i < 999; ++i) sender.Send("job");
  const Receipt last = sender.Send("job");
  EXPECT_EQ(last.outcome(), SendOutcome::kPending);

  process_.reset();

  EXPECT_TRUE(last.accepted());
  EXPECT_THAT(State(), ElementsAre("1000"));
}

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
}  // namespace quern::topic
