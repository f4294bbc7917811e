// Durable channels on the store in memory, in virtual time.

#include "quern/channel/hub.h"
#include "with_store.h"

namespace quern::topic::with_store {
namespace {

using namespace std::chrono_literals;

constexpr DeliveryMode kDurable = DeliveryMode::kDurable;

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
  EXPECT_THAT(process_->Receive<Text>("jobs", {.delivery = kDurable, .retry_delay = Duration(-1)}),
              StatusIs(Code::kInvalidArgument, HasSubstr("retry_delay")));
  EXPECT_THAT(process_->Receive<Text>("jobs", {.delivery = kDurable, .extend_up_to = Duration(-1)}),
              StatusIs(Code::kInvalidArgument, HasSubstr("extend_up_to")));
  EXPECT_THAT(
      process_->Send<Text>("jobs", {.delivery = kDurable, .choice = ReceiverChoice::kBroadcast}),
      StatusIs(Code::kInvalidArgument, HasSubstr("durable topic")));
}

TEST_F(DurableChannelTest, NeitherAgeNorTriesNorFullDeadLettersDropAJob) {
  queue_.jobs_max = 1;
  State();
  for (const char* job : {"first", "second"}) {
    Send({job});
    Run(30 * 24h);
    const auto worker = Worker({.tries_max = 1});
    EXPECT_THAT(worker.Receive(1s), IsOkAndHolds(job));
    worker.Close(absl::InternalError("bad"));
    Run(1min);
  }

  Run(30 * 24h);

  EXPECT_THAT(State(), ElementsAre("1", "first, 1, INTERNAL: bad"));
  EXPECT_EQ(log_.Count("the job stays queued"), 1);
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

}  // namespace
}  // namespace quern::topic::with_store
