// Reliable producers with real actors and grains, in virtual time.

#include <chrono>
#include <map>
#include <numeric>
#include <stdexcept>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/delivery.h"
#include "quern/quern.h"
#include "quern/runtime/dump.h"
#include "quern/runtime/function_actor.h"
#include "quern/runtime/header_scope.h"
#include "quern/runtime/memory_state_store.h"
#include "quern/runtime/metrics.h"
#include "quern/runtime/router.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/step_system.h"

namespace quern::delivery_test {

using namespace std::chrono_literals;
using Code = absl::StatusCode;
using quern::testing::IsOk;
using quern::testing::ReasonIs;
using quern::testing::StatusIs;
using quern::testing::StepSystem;
using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using Producer = ReliableProducer<int>;

constexpr int kRefused = -1;
constexpr int kThrows = -2;

std::vector<int> UpTo(int last) {
  std::vector<int> numbers(last);
  std::iota(numbers.begin(), numbers.end(), 1);
  return numbers;
}

// A store whose operations fail with the status that `fault` returns. Only a deadline hides a write.
struct FaultyStore : MemoryStateStore {
  void Claim(const GrainId& id, const Epoch& epoch, Duration timeout,
             std::function<void(StatusOr<ClaimedState>)> done) override {
    if (const Status error = fault(id); !error.ok()) return done(error);
    MemoryStateStore::Claim(id, epoch, timeout, std::move(done));
  }
  void Save(const StateClaim& claim, StateSnapshot snapshot, Duration timeout,
            std::function<void(StatusOr<StateClaim>)> done) override {
    ++saves;
    const Status error = fault(claim.id);
    if (error.ok()) return MemoryStateStore::Save(claim, std::move(snapshot), timeout, done);
    if (absl::IsDeadlineExceeded(error)) {
      MemoryStateStore::Save(claim, std::move(snapshot), timeout, [](auto) {});
    }
    done(error);
  }
  void Fail(const std::string& kind, const Status& error) {
    fault = [=](const GrainId& id) { return id.kind == kind ? error : absl::OkStatus(); };
  }

  std::function<Status(const GrainId&)> fault = [](const GrainId&) { return absl::OkStatus(); };
  int saves = 0;
};

struct Read {};
struct LogApi : Protocol<Confirmation(Batch<int>), std::vector<int>(Read)> {
  static constexpr std::string_view kKind = "log";
};
struct Entries {
  std::vector<int> numbers;
  Marks marks;
};

Confirmation Append(const Batch<int>& batch, Entries& entries, Context& context, Duration each) {
  EXPECT_EQ(context.Header("trace"), "");
  return entries.marks.Apply(batch, [&](int number) {
    if (number == kRefused) return absl::InvalidArgumentError("not this one");
    if (each > 0s) context.Sleep(each).IgnoreError();
    entries.numbers.push_back(number);
    if (number == kThrows) throw std::runtime_error("boom");
    return absl::OkStatus();
  });
}

struct LogGrain : Grain<LogApi> {
  StatusOr<Confirmation> On(const Batch<int>& batch, Context& context) {
    return state.SaveThen(Append(batch, *state, context, key() == "slow" ? 2s : 0s));
  }
  std::vector<int> On(const Read&) { return state->numbers; }
  State<Entries> state{this};
};

struct LogActor : Actor<LogApi> {
  Confirmation On(const Batch<int>& batch, Context& context) {
    return Append(batch, entries, context, 0s);
  }
  std::vector<int> On(const Read&) { return entries.numbers; }
  Entries entries;
};

struct SourceApi : Protocol<void(int), void(Read)> {
  static constexpr std::string_view kKind = "source";
};
struct Source : Grain<SourceApi> {
  explicit Source(System* host) : system(host) {}
  Status OnActivate() override {
    out = Producer::Open(*system, system->Grain<LogApi>("a"),
                         {.name = key(), .durable = true, .epoch = epoch(), .window = 8});
    return out.status();
  }
  Status On(const int& number) {
    const Status sent = out->Send(number, 1min).status();
    if (!sent.ok()) DeactivateSoon();
    return sent;
  }
  Status On(const Read&) { return out->Flush(1min); }
  System* system;
  StatusOr<Producer> out;
};

class ReliableProducerTest : public ::testing::Test {
 protected:
  ReliableProducerTest() { EXPECT_THAT(system_.Host<LogGrain>(), IsOk()); }

  Producer Open(Producer::Consumer to, ProducerOptions options = {}) {
    return Producer::Open(system_, std::move(to), std::move(options),
                          {.on_confirmed = [this](uint64_t sequence) { confirmed_ = sequence; },
                           .on_given_up =
                               [this](uint64_t, int number, const Status& why) {
                                 given_up_.push_back(std::to_string(number) + " " + why.ToString());
                               }})
        .value();
  }
  static void SendAll(const Producer& producer, const std::vector<int>& numbers) {
    for (const int number : numbers) ASSERT_THAT(producer.Send(number), IsOk());
  }
  Ref<LogApi> Stopped() {
    const Ref<LogApi> actor = system_.SpawnUnnamed<LogActor>().value();
    EXPECT_THAT(actor.StopAndWait(1s), IsOk());
    return actor;
  }
  std::vector<int> Logged() { return log_.Ask(Read{}).value(); }

  FaultyStore store_;
  uint64_t confirmed_ = 0;
  std::vector<std::string> given_up_;
  StepSystem system_{{.system = {.logger = &NullLogger(), .state_store = &store_}}};
  const Ref<LogApi> log_ = system_.Grain<LogApi>("a");
};

TEST_F(ReliableProducerTest, DeliversInOrderAndConfirmsWithFewWrites) {
  const HeaderScope headers({{"trace", "1"}});
  const Producer producer = Open(log_);

  SendAll(producer, UpTo(5000));

  EXPECT_THAT(producer.Flush(1s), IsOk());
  EXPECT_EQ(Logged(), UpTo(5000));
  EXPECT_EQ(confirmed_, 5000);
  EXPECT_LT(store_.saves, 30);
}

TEST_F(ReliableProducerTest, ARouterIsRefusedAsAConsumer) {
  const Ref<LogApi> router = system_.SpawnRouter<LogActor>("pool", {.size = 1}).value();
  const auto refused = StatusIs(Code::kFailedPrecondition, HasSubstr("is a router"));

  EXPECT_THAT(Producer::Open(system_, router).status(), refused);
  EXPECT_THAT(Open(log_).Redirect(router), refused);
  // This is how the batch of another process arrives.
  const Batch<int> batch{{.stream = 1, .first = 1, .messages = {""}}};
  EXPECT_THAT(router.Ask(batch).status(), refused);
  EXPECT_THAT(router.Ask(Read{}).value(), ElementsAre());
}

struct TallyApi : Protocol<Confirmation(Batch<int>)> {
  static constexpr std::string_view kKind = "tally";
};
struct StatelessTally : Grain<TallyApi> {
  Confirmation On(const Batch<int>& batch) {
    return marks.Apply(batch, [](int) { ADD_FAILURE() << "the batch was applied"; });
  }
  Marks marks;
};

TEST_F(ReliableProducerTest, AStatelessGrainIsRefusedAsAConsumer) {
  const Ref<TallyApi> tally = system_.Grain<TallyApi>("a");
  const Producer unaware = Producer::Open(system_, tally).value();
  ASSERT_THAT(system_.Host<StatelessTally>({.stateless_workers = 2}), IsOk());

  SendAll(unaware, {1});

  EXPECT_THAT(unaware.Flush(1min), StatusIs(Code::kDeadlineExceeded, HasSubstr("stateless")));
  EXPECT_THAT(Producer::Open(system_, tally).status(),
              StatusIs(Code::kFailedPrecondition, HasSubstr("stateless")));
}

TEST_F(ReliableProducerTest, AnIdleProducerDoesNothing) {
  const auto steps_of_a_day = [&] {
    system_.RunFor(1min);
    const uint64_t before = system_.steps();
    system_.RunFor(24h);
    return system_.steps() - before;
  };
  const Ref<LogApi> actor = system_.Spawn<LogActor>("log").value();
  const uint64_t without_producer = steps_of_a_day();

  const Producer producer = Open(actor, {.name = "p", .durable = true});
  SendAll(producer, {1});

  EXPECT_EQ(steps_of_a_day(), without_producer);
  EXPECT_EQ(store_.saves, 2);  // with the message, and without it
}

TEST_F(ReliableProducerTest, AFullWindowHoldsTheSenderBackUntilTheConsumerTakesMessages) {
  const Ref<LogApi> actor = system_.Spawn<LogActor>("log").value();
  ASSERT_THAT(actor.Suspend(), IsOk());
  system_.RunUntilIdle();
  const Producer producer = Open(actor, {.window = 2});
  SendAll(producer, {1, 2});

  EXPECT_THAT(producer.TrySend(9), StatusIs(Code::kResourceExhausted));
  EXPECT_THAT(producer.Send(9, -1s), StatusIs(Code::kResourceExhausted));
  EXPECT_THAT(producer.Send(9, 1min),
              StatusIs(Code::kResourceExhausted, HasSubstr("2 unconfirmed: DEADLINE_EXCEEDED")));
  EXPECT_THAT(producer.Flush(0s), StatusIs(Code::kDeadlineExceeded));
  ASSERT_THAT(actor.Resume(), IsOk());
  EXPECT_THAT(producer.Send(3, Duration::max()), IsOk());

  EXPECT_THAT(producer.Close(1min), IsOk());
  EXPECT_EQ(actor.Ask(Read{}).value(), UpTo(3));
  EXPECT_THAT(producer.Send(4), StatusIs(Code::kFailedPrecondition, "producer to /log is closed"));
  EXPECT_THAT(producer.Flush(0s), IsOk());
}

TEST_F(ReliableProducerTest, WaitingSendersAreBoundedAndAStopCancelsThem) {
  const Producer producer = Open(Stopped(), {.window = 1});
  SendAll(producer, {1});
  std::map<Code, size_t> results;
  const auto send = [&](const Read&) { ++results[producer.Send(2, 1h).status().code()]; };

  for (size_t i = 0; i <= kDeliveryWaitersMax; ++i) {
    SpawnFunction<Protocol<void(Read)>>(system_, std::to_string(i), send)->Tell(Read{});
  }
  system_.RunUntilIdle();
  EXPECT_THAT(results, ElementsAre(::testing::Pair(Code::kResourceExhausted, 1)));
  const Status killed = system_.Kill("/7");
  system_.RunUntilIdle();

  EXPECT_THAT(killed, IsOk());
  EXPECT_EQ(results[Code::kCancelled], 1);
  system_.Stop();  // the senders use this scope
}

TEST_F(ReliableProducerTest, AConsumerSlowerThanTheTimeoutAppliesEachMessageOnce) {
  const Ref<LogApi> slow = system_.Grain<LogApi>("slow");
  const Producer producer = Open(slow);

  SendAll(producer, UpTo(40));

  EXPECT_THAT(producer.Flush(90s), IsOk());
  EXPECT_EQ(slow.Ask(Read{}).value(), UpTo(40));
  EXPECT_GT(producer.stats().duplicates, 0);
}

TEST_F(ReliableProducerTest, PoisonMessagesAreGivenUpAndTheOthersArrive) {
  const Producer producer = Open(log_, {.tries = 3});

  SendAll(producer, {1, kRefused, 2, kThrows, 3});

  EXPECT_THAT(producer.Flush(1min),
              StatusIs(Code::kFailedPrecondition, HasSubstr("message 2 was")));
  EXPECT_THAT(producer.Flush(1min), IsOk());
  EXPECT_EQ(Logged(), UpTo(3));
  EXPECT_THAT(given_up_, ElementsAre("-1 INVALID_ARGUMENT: given up after 3 tries: not this one",
                                     AllOf(HasSubstr("-2 UNKNOWN: given up"), HasSubstr("boom"))));
}

TEST_F(ReliableProducerTest, WithoutALimitOfTriesAPoisonMessageHoldsUpTheRest) {
  const Producer producer = Open(log_, {.tries = 0});

  SendAll(producer, {1, kRefused, 2});

  EXPECT_THAT(producer.Flush(1min), StatusIs(Code::kDeadlineExceeded, HasSubstr("not this one")));
  EXPECT_EQ(Logged(), UpTo(1));
}

TEST_F(ReliableProducerTest, AGrainThatCannotActivateCostsNoMessage) {
  store_.Fail("log", absl::DataLossError("corrupt"));
  const Producer producer = Open(log_, {.tries = 1});
  SendAll(producer, UpTo(3));
  EXPECT_THAT(producer.Flush(1min), StatusIs(Code::kDeadlineExceeded, HasSubstr("corrupt")));

  store_.Fail("", absl::OkStatus());

  EXPECT_THAT(producer.Flush(1min), IsOk());
  EXPECT_EQ(Logged(), UpTo(3));
}

TEST_F(ReliableProducerTest, AConsumerThatNeverReturnsIsGivenUpOrReplaced) {
  const Producer impatient = Open(Stopped(), {.give_up_after = 30s});
  const Producer patient = Open(Stopped());
  SendAll(impatient, {7});
  SendAll(patient, UpTo(3));

  EXPECT_THAT(impatient.Flush(1min),
              StatusIs(Code::kFailedPrecondition, HasSubstr("give_up_after")));
  EXPECT_THAT(patient.Redirect({}), StatusIs(Code::kInvalidArgument));
  EXPECT_THAT(patient.Redirect(log_), IsOk());

  EXPECT_THAT(given_up_, ElementsAre(HasSubstr("7 DEADLINE_EXCEEDED: no progress")));
  EXPECT_THAT(impatient.Send(8), StatusIs(Code::kFailedPrecondition, HasSubstr("has ended")));
  EXPECT_THAT(impatient.Close(1s), StatusIs(Code::kFailedPrecondition));
  EXPECT_THAT(impatient.Redirect(log_), StatusIs(Code::kFailedPrecondition));
  EXPECT_THAT(patient.Flush(100ms), IsOk());
  EXPECT_EQ(Logged(), UpTo(3));
}

TEST_F(ReliableProducerTest, ADestroyedHandleLingersWithoutCallbacks) {
  SendAll(Open(log_), UpTo(100));
  SendAll(Open(Stopped()), {7});

  system_.RunFor(kProducerLingerDefault - 1s);
  EXPECT_EQ(system_.Metrics().Value(metric_names::kDeliveryProducers), 1);
  system_.RunFor(2s);

  EXPECT_EQ(system_.Metrics().Value(metric_names::kDeliveryProducers), 0);
  EXPECT_EQ(Logged(), UpTo(100));
  EXPECT_EQ(confirmed_, 0);
  EXPECT_THAT(given_up_, ElementsAre());
}

TEST_F(ReliableProducerTest, ADestroyedHandleOutlastsALongOutageUnlessLingerIsSet) {
  store_.Fail("log", absl::UnavailableError("the store is down"));
  SendAll(Open(log_), UpTo(3));
  SendAll(Open(log_, {.linger = 1min}), {7});
  system_.RunFor(10min);

  store_.Fail("log", absl::OkStatus());
  system_.RunFor(1min);

  EXPECT_EQ(Logged(), UpTo(3));
  EXPECT_EQ(system_.Metrics().Value(metric_names::kDeliveryProducers), 0);
}

TEST_F(ReliableProducerTest, AStopOfTheSystemReportsTheUnconfirmedMessages) {
  const Producer producer = Open(Stopped());
  SendAll(producer, {7});
  system_.RunUntilIdle();

  system_.Stop();

  EXPECT_THAT(given_up_, ElementsAre(HasSubstr("7 CANCELLED")));
  EXPECT_THAT(producer.Send(8), StatusIs(Code::kFailedPrecondition));
  EXPECT_THAT(Producer::Open(system_, log_), StatusIs(Code::kUnavailable));
}

TEST_F(ReliableProducerTest, TheNextDurableProducerSendsTheQueueAndFencesTheFormerOne) {
  const ProducerOptions options{.name = "ü *.>/x", .durable = true};
  const Producer former = Open(Stopped(), options);
  SendAll(former, {1, 2});

  const Producer next = Open(log_, options);
  SendAll(next, {3});

  EXPECT_THAT(former.Send(9), StatusIs(Code::kDeadlineExceeded, HasSubstr("has lost its queue")));
  EXPECT_THAT(next.Close(1s), IsOk());
  EXPECT_EQ(Logged(), UpTo(3));
  EXPECT_EQ(Open(log_, options).stats().accepted, 0);
}

TEST_F(ReliableProducerTest, ADurableSendWaitsForItsStore) {
  const Producer producer = Open(log_, {.name = "p", .durable = true, .epoch = {.counter = 2}});
  EXPECT_THAT(
      Producer::Open(system_, log_, {.name = "p", .durable = true, .epoch = {.counter = 1}}),
      StatusIs(Code::kAborted));
  store_.Fail("quern.producer", absl::UnavailableError("disk"));

  EXPECT_THAT(Producer::Open(system_, log_, {.name = "q", .durable = true}),
              StatusIs(Code::kUnavailable, "open producer \"q\" to log/a: disk"));
  EXPECT_THAT(producer.Send(1), StatusIs(Code::kDeadlineExceeded, HasSubstr("disk")));
  EXPECT_EQ(Logged(), UpTo(0));
  store_.Fail("", absl::OkStatus());

  EXPECT_THAT(producer.Flush(5s), IsOk());
  EXPECT_EQ(Logged(), UpTo(1));
}

TEST_F(ReliableProducerTest, BadOptionsAndLargeMessagesAreRefused) {
  for (const ProducerOptions& options :
       std::vector<ProducerOptions>{{.name = std::string(256, 'x')},
                                    {.name = "a\nb"},
                                    {.durable = true},
                                    {.store = &store_},
                                    {.window = 0},
                                    {.window = kWindowMax + 1},
                                    {.window_bytes = 0},
                                    {.confirm_timeout = 0s},
                                    {.tries = -1},
                                    {.linger = -1s}}) {
    EXPECT_THAT(Producer::Open(system_, log_, options), StatusIs(Code::kInvalidArgument));
  }
  EXPECT_THAT(Producer::Open(system_, {}), StatusIs(Code::kInvalidArgument));

  using Texts = ReliableProducer<std::string>;
  const auto nowhere = Texts::Consumer::FromCell(Stopped().cell());
  const Texts durable = Texts::Open(system_, nowhere, {.name = "p", .durable = true}).value();
  const std::string large(kDurableMessageBytesMax, 'x');
  EXPECT_THAT(durable.Send(large + "x"), ReasonIs(Reason::kMessageTooLarge));
  EXPECT_TRUE(durable.Send(large).ok() && durable.Send(large).ok());
  EXPECT_THAT(durable.TrySend(""), StatusIs(Code::kResourceExhausted));
  EXPECT_THAT(Texts::Open(system_, nowhere)->Send(std::string(kReliableMessageBytesMax + 1, 'x')),
              ReasonIs(Reason::kMessageTooLarge));
}

TEST_F(ReliableProducerTest, CountersAppearInMetricsAndDumps) {
  bool hidden = false;
  store_.fault = [&](const GrainId&) {
    const bool hide = store_.saves == 1 && !std::exchange(hidden, true);
    return hide ? absl::DeadlineExceededError("") : absl::OkStatus();
  };
  const Producer closed = Open(log_);
  SendAll(closed, {1, kRefused});
  EXPECT_FALSE(closed.Close(1min).ok());
  const Producer waiting = Open(Stopped(), {.name = "orders"});
  SendAll(waiting, {1, 2});
  system_.RunUntilIdle();

  const MetricsSnapshot metrics = system_.Metrics();

  EXPECT_EQ(metrics.Value(metric_names::kDeliveryUnconfirmed), 2);
  EXPECT_EQ(metrics.Value(metric_names::kDeliveryConfirmed), 1);
  EXPECT_EQ(metrics.Value(metric_names::kDeliveryResent), 1 + kMessageTriesDefault);
  EXPECT_EQ(metrics.Value(metric_names::kDeliveryDuplicates), 1);
  EXPECT_EQ(metrics.Value(metric_names::kDeliveryGivenUp), 1);
  EXPECT_THAT(DumpActors(system_), AllOf(HasSubstr("producer \"orders\" to /"),
                                         HasSubstr("0 given up, 2 unconfirmed: UNAVAILABLE")));
}

// Both grains are deactivated at random, and the store fails, also after it has written.
void RunGrains(uint64_t seed) {
  const auto random = SeededRandom(seed);
  FaultyStore store;
  store.fault = [&](const GrainId&) {
    const uint64_t dice = random->Below(12);
    if (dice == 0) return absl::UnavailableError("away");
    return dice == 1 ? absl::DeadlineExceededError("unknown") : absl::OkStatus();
  };
  StepSystem system({.seed = seed, .system = {.logger = &NullLogger(), .state_store = &store}});
  ASSERT_TRUE(system.Host<LogGrain>().ok() && system.Host<Source>({}, &system).ok());
  const auto log = system.Grain<LogApi>("a");
  const auto source = system.Grain<SourceApi>("s");
  std::vector<int> acknowledged;
  for (const int number : UpTo(60)) {
    if (source.Ask(number, 2min).ok()) acknowledged.push_back(number);
    if (random->Below(6) == 0) system.Deactivate(source).IgnoreError();
    if (random->Below(6) == 0) system.Deactivate(log).IgnoreError();
  }
  store.Fail("", absl::OkStatus());
  system.Deactivate(source).IgnoreError();
  system.RunUntilIdle();
  ASSERT_THAT(source.Ask(Read{}, 2min), IsOk());

  const std::vector<int> logged = log.Ask(Read{}).value();
  EXPECT_GT(acknowledged.size(), 20);
  EXPECT_EQ(std::ranges::adjacent_find(logged, std::greater_equal<>()), logged.end());
  EXPECT_TRUE(std::ranges::includes(logged, acknowledged));
}

TEST(DeliveryPropertyTest, GrainsOnBothSidesLoseAndRepeatNothingWhileTheyRestart) {
  for (uint64_t seed = 1; seed <= 100 && !HasFailure(); ++seed) RunGrains(seed);
}

}  // namespace quern::delivery_test
