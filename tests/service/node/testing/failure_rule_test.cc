// Durable channels, feeds, topics and routers outlast failures with their default options.

#include <functional>
#include <numeric>
#include <stdexcept>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/channel/durable_queue.h"
#include "quern/channel/internal/parking.h"
#include "quern/channel/metric_names.h"
#include "quern/channels.h"
#include "quern/runtime/fiber_group.h"
#include "quern/runtime/metrics.h"
#include "quern/runtime/router.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/step_system.h"
#include "quern/testing/test_cluster.h"
#include "quern/topics.h"

namespace quern::testing::failure_rule_test {

using namespace std::chrono_literals;
using Code = absl::StatusCode;
using ::testing::ElementsAre, ::testing::HasSubstr, ::testing::IsEmpty, ::testing::SizeIs;
using ::testing::UnorderedElementsAreArray;

constexpr DeliveryMode kDurable = DeliveryMode::kDurable;
constexpr int kClosed = -1;

std::vector<int> UpTo(int last) {
  std::vector<int> numbers(last);
  std::iota(numbers.begin(), numbers.end(), 1);
  return numbers;
}

struct Job {
  static constexpr std::string_view kQuernName = "job";
  int number = 0;
};

// The behaviour of all workers of a test, and what they have done.
struct Script {
  Status Run(const Job& job) {
    ++runs;
    Status result = handle ? handle(job.number) : Status();
    if (result.ok()) done.push_back(job.number);
    return result;
  }

  ReceiveOptions options{.delivery = kDurable};
  bool receives = true;
  std::function<Status(int)> handle{};
  int runs = 0;
  std::vector<int> done{};
};

struct WorkerApi : Protocol<void(Job), void(ChannelClosed)> {};
struct Worker : Actor<WorkerApi> {
  explicit Worker(Script* given) : script(given) {}
  void OnStart(Context& context) {
    if (!script->receives) return;
    feed =
        context.system().Receive<Job>("jobs", script->options).value().ReceiveInto(Self()).value();
  }
  Status On(const Job& job) const { return script->Run(job); }
  void On(const ChannelClosed& /*closed*/) const { script->done.push_back(kClosed); }

  Script* script;
  Feed feed;
};

struct UnhostedApi : Protocol<void(Job)> {
  static constexpr std::string_view kKind = "unhosted";
};

class DurableJobTest : public ::testing::Test {
 protected:
  System& system() { return cluster_.system(0); }
  std::shared_ptr<DurableStore> store() {
    return system().Service<SystemChannels>().durable_store();
  }
  Ref<WorkerApi> Spawn(const SpawnOptions& options = {}) {
    return system().SpawnUnnamed<Worker>(options, &script_).value();
  }
  Receiver<Job> Open() { return system().Receive<Job>("jobs", script_.options).value(); }
  void Add(const std::vector<int>& numbers) {
    for (const int number : numbers)
      ASSERT_THAT(DurableQueue<Job>(store(), "jobs").Add({number}), IsOk());
  }
  QueueDepth Depth() { return DurableQueue<Job>(store(), "jobs").Depth().value(); }
  double Blocked() { return system().Metrics().Value(metric_names::kDeliveryBlocked); }

  Script script_;
  TestCluster cluster_{{.nodes = 1}};
};

TEST_F(DurableJobTest, JobsOutlastAnOutageOfTheirHandlerAndACrash) {
  script_.handle = [](int) { return absl::UnavailableError("the database restarts"); };
  Add(UpTo(20));
  Spawn();
  cluster_.RunFor(2min);
  EXPECT_EQ(Blocked(), 1);
  EXPECT_LT(script_.runs, 20 * 20);

  cluster_.Restart(0);
  cluster_.RunFor(1min);
  script_.handle = nullptr;
  Spawn();
  cluster_.RunFor(1min);

  EXPECT_THAT(script_.done, UnorderedElementsAreArray(UpTo(20)));
  EXPECT_EQ(Depth().jobs + Depth().dead_letters, 0);
}

TEST_F(DurableJobTest, AFullQueueOutlastsAnOutage) {
  constexpr int kJobs = 100;  // more than may rest in a worker
  store()->Depth({.name = "jobs", .type = "job", .jobs_max = kJobs}, 1s, [](const auto&) {});
  script_.handle = [](int) { return absl::UnavailableError("the database restarts"); };
  Add(UpTo(kJobs));
  Spawn();
  cluster_.RunFor(3min);

  script_.handle = nullptr;
  cluster_.RunFor(1min);

  EXPECT_THAT(script_.done, UnorderedElementsAreArray(UpTo(kJobs)));
  EXPECT_EQ(Blocked(), 0);
}

TEST_F(DurableJobTest, AJobWaitsForAGrainWithoutAHost) {
  Add({1});
  const Feed feed = Open().ReceiveInto(system().Grain<UnhostedApi>("a")).value();

  cluster_.RunFor(5min);

  EXPECT_EQ(Depth().dead_letters, 0);
}

TEST_F(DurableJobTest, APostponedJobKeepsItsSequenceAndItsTries) {
  Add({1});
  const Receiver<Job> jobs = Open();

  for (int i = 0; i < 6; ++i) {
    ASSERT_EQ(jobs.ReceiveWithOrigin(1min).value().origin,
              (Origin{.sequence = 1, .redelivered = i > 0}));
    jobs.Nack(i % 2 == 0 ? absl::UnavailableError("later") : Status());
  }

  EXPECT_THAT(jobs.Receive(1min), StatusIs(Code::kDeadlineExceeded));
  EXPECT_EQ(Depth().dead_letters, 1);
}

TEST_F(DurableJobTest, AJobThatTimesOutForAnHourIsParked) {
  script_.handle = [](int) { return absl::DeadlineExceededError("too large"); };
  Add({1});
  Spawn();

  cluster_.RunFor(59min);
  EXPECT_EQ(Depth().dead_letters, 0);
  cluster_.RunFor(2min);
  EXPECT_EQ(Depth().dead_letters, 1);
}

TEST_F(DurableJobTest, AJobThatKillsItsProcessIsParked) {
  for (const bool alternates : {false, true}) {
    Add({1});
    int crashes = 0;

    for (std::vector<Receiver<Job>> ends{Open()}; ends.back().Receive(1min).ok();
         ends.push_back(Open())) {
      if (alternates) {
        ends.back().Nack(absl::UnavailableError("later"));
        ASSERT_THAT(ends.back().Receive(1min), IsOk());
      }
      ASSERT_LT(++crashes, 20);
      cluster_.Restart(0);
      cluster_.RunFor(1min);
    }

    cluster_.RunFor(1s);
    EXPECT_EQ(crashes, alternates ? 10 : 3);
  }
  EXPECT_EQ(Depth().dead_letters, 2);
}

TEST_F(DurableJobTest, ALimitOfTriesThatIsSetCountsEveryDelivery) {
  script_.options.tries_max = 3;
  script_.handle = [](int) { return absl::UnavailableError("the database restarts"); };
  Add({1});
  Spawn();

  cluster_.RunFor(1min);

  EXPECT_EQ(script_.runs, 3);
  EXPECT_EQ(Depth().dead_letters, 1);
}

TEST_F(DurableJobTest, ALongJobRunsOnceAndHoldsBackNoOther) {
  script_.options.prefetch = 2;
  script_.handle = [](int number) { return number == 1 ? SleepFor(10min) : Status(); };
  Add({1, 2});
  Spawn();
  cluster_.RunFor(1s);
  Spawn();

  cluster_.RunFor(11min);

  EXPECT_THAT(script_.done, ElementsAre(2, 1));
  EXPECT_EQ(script_.runs, 2);
}

TEST_F(DurableJobTest, AJobThatHangsForAnHourGoesToAnotherWorker) {
  Add({1});
  const Receiver<Job> hangs = Open();
  ASSERT_THAT(hangs.Receive(1s), IsOk());
  const Receiver<Job> other = Open();

  EXPECT_THAT(other.Receive(59min), StatusIs(Code::kDeadlineExceeded));
  EXPECT_THAT(other.Receive(2min), IsOk());
}

Status ThrowOnZero(int number) {
  if (number == 0) throw std::invalid_argument("bad job");
  return absl::OkStatus();
}

TEST_F(DurableJobTest, JobsThatThrowAreParkedAndDoNotStopTheirWorker) {
  script_.handle = ThrowOnZero;
  Add(std::vector<int>(8, 0));
  Spawn();
  cluster_.RunFor(65s);

  Add(UpTo(20));
  cluster_.RunFor(5s);

  EXPECT_THAT(script_.done, UnorderedElementsAreArray(UpTo(20)));
  EXPECT_EQ(Depth().dead_letters, 8);
}

TEST_F(DurableJobTest, ASupervisorThatIsSetStillStopsAWorker) {
  script_.handle = ThrowOnZero;
  Add({0});
  const Ref<WorkerApi> worker = Spawn({.supervisor = Supervisor().Restarts(1, 1min)});

  cluster_.RunFor(1min);

  EXPECT_THAT(worker.Ask(Job{1}), StatusIs(Code::kUnavailable));
}

TEST(FailingRouteeTest, ARouterKeepsItsSizeThroughTwoMinutesOfExceptions) {
  Script script{.receives = false, .handle = ThrowOnZero};
  StepSystem system({.system = {.logger = &NullLogger()}});
  const auto router = system.SpawnRouter<Worker>("pool", {.size = 3}, &script).value();

  for (int i = 0; i < 13; ++i) router.Broadcast(Job{0});
  system.RunFor(3min);

  EXPECT_THAT(router.Routees(), SizeIs(3));
  EXPECT_THAT(router.Ask(Job{1}), IsOk());
}

// Returns a handler that throws on the first try of every seventh job.
std::function<Status(int)> ThrowAtTimes() {
  return [last = 0](int number) mutable {
    return ThrowOnZero(number % 7 == 0 && std::exchange(last, number) != number ? 0 : number);
  };
}

TEST(RestartedFeedTest, ValuesAndTheCloseKeepTheirOrder) {
  std::vector<int> expected = UpTo(30);
  expected.push_back(kClosed);
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    Script script{.options = {.buffer = seed % 5 * 8}, .handle = ThrowAtTimes()};
    StepSystem system({.seed = seed, .system = {.logger = &NullLogger()}});
    const Supervisor supervisor = Supervisor().Backoff({.min = seed % 2 * 50ms});
    const auto worker = system.Spawn<Worker>({.supervisor = supervisor}, "w", &script).value();
    system.RunUntilIdle();
    const auto jobs = system.Send<Job>("jobs", {.delivery = DeliveryMode::kAtLeastOnce}).value();

    for (const int number : UpTo(30)) {
      ASSERT_TRUE(jobs.Send({number}).accepted());
      if (number % 4 == 0) worker.Restart().IgnoreError();
    }
    ASSERT_THAT(jobs.Close(), IsOk());
    system.RunFor(1min);

    ASSERT_EQ(script.done, expected);
  }
}

TEST(RestartedFeedTest, ValuesAndTheCloseFromAnotherNodeSurvive) {
  Script script{.options = {}, .handle = ThrowOnZero};
  TestCluster cluster({.nodes = 2});
  ASSERT_THAT(cluster.system(0).Spawn<Worker>("w", &script), IsOk());
  const auto jobs = cluster.system(1).Send<Job>("jobs", {.buffer = 9}).value();

  for (const int number : {1, 0, 2, 0, 3}) jobs.Send({number});
  ASSERT_THAT(jobs.Close(), IsOk());
  cluster.RunFor(1min);

  EXPECT_THAT(script.done, ElementsAre(1, 2, 3, kClosed));
}

TEST(RestartedFeedTest, ABufferThatIsNotOpenedAgainGoesToTheNextReceiver) {
  for (const bool stops : {false, true}) {
    Script script{.options = {}, .handle = ThrowOnZero};
    StepSystem system({.system = {.logger = &NullLogger()}});
    const auto worker = system.Spawn<Worker>("w", &script).value();
    for (const int number : {0, 1, 2})
      ASSERT_TRUE(system.Send<Job>("jobs")->Send({number}).accepted());
    system.RunFor(1ms);

    script.receives = false;
    if (stops) worker.Stop();
    system.RunFor(1s);

    EXPECT_EQ(system.Receive<Job>("jobs")->size(), 2);
  }
}

class FullLogTest : public DurableJobTest {
 protected:
  FullLogTest() {
    EXPECT_THAT(topics().SetDurableStore(store(), log_), IsOk());
    EXPECT_THAT(other_.SetDurableStore(store(), log_), IsOk());
  }

  SystemTopics& topics() { return system().topics(); }
  Subscriber<Job> Audit() { return topics().Subscribe<Job>("quiet", {.name = "audit"}).value(); }
  void PublishQuiet(int number) {
    ASSERT_THAT(topics().Publish("quiet", Job{number}, {.durable = true}), IsOk());
  }
  // Lets two hubs publish three times what the log holds. Returns the first error.
  Status Flood() {
    Status result;
    for (int i = 0; i < 60 && result.ok(); ++i) {
      result = (i % 3 == 0 ? topics() : other_).Publish("busy", Job{i}, {.durable = true}).status();
    }
    return result;
  }

  const LogSpec log_{.name = "short", .records_max = 20};
  Topics other_{{.clock = &system().clock()}};
};

TEST_F(FullLogTest, ABusyTopicCostsAnotherNoMessage) {
  Audit().Close();
  PublishQuiet(7);

  EXPECT_THAT(Flood(), StatusIs(Code::kResourceExhausted, HasSubstr("audit")));

  const Subscriber<Job> audit = Audit();
  EXPECT_EQ(audit.Receive(1s).value().value.number, 7);
  audit.Close();
  EXPECT_THAT(Flood(), IsOk());
}

TEST_F(FullLogTest, ANameHoldsTheLogWhileItIsOpenAndOverARestart) {
  const Subscriber<Job> audit = Audit();
  PublishQuiet(7);
  cluster_.RunFor(70min);
  EXPECT_THAT(Flood(), StatusIs(Code::kResourceExhausted));

  audit.Close();
  cluster_.RunFor(70min);
  EXPECT_THAT(Flood(), StatusIs(Code::kResourceExhausted));

  EXPECT_EQ(Audit().Receive(1s).value().value.number, 7);
}

using UnreadableMessageTest = FullLogTest;

TEST_F(UnreadableMessageTest, AMalformedMessageIsParkedOnce) {
  auto& parking = system().Service<durable::Parking>();
  const Subscriber<Job> audit = Audit();
  store()->Append(log_, {.type = "job", .bytes = "\xff", .topic = "quiet"}, 1s, [](const auto&) {});
  PublishQuiet(7);

  EXPECT_EQ(audit.Receive(1s).value().value.number, 7);
  audit.Close(absl::CancelledError("stop"));
  EXPECT_EQ(Audit().Receive(1s).value().value.number, 7);

  EXPECT_EQ(parking.Count(1s).at("quern.parked"), 1);
  const auto parked = parking.List("quern.parked", 1, 10, 1s).value();
  ASSERT_THAT(parked, SizeIs(1));
  EXPECT_EQ(parked[0].source, "subscription of audit to quiet");
  EXPECT_THAT(parked[0].why, HasSubstr("DATA_LOSS"));
}

struct ReaderApi : Protocol<void(TopicMessage<Job>)> {};
struct Reader : Actor<ReaderApi> {
  explicit Reader(Script* given) : script(given) {}
  Status On(const TopicMessage<Job>& message) const { return script->Run(message.value); }
  Script* script;
};

TEST_F(UnreadableMessageTest, ACorrectedSubscriberGetsItByAReplay) {
  const auto wrong = topics().Subscribe<std::string>("quiet", {.name = "audit"}).value();
  PublishQuiet(7);
  cluster_.RunFor(1s);
  wrong.Close();
  const auto reader = system().Spawn<Reader>("reader", &script_).value();
  ASSERT_THAT(topics().Subscribe<Job>("quiet", reader, {.name = "audit", .park_after = 1h}),
              IsOk());
  cluster_.RunFor(5s);
  ASSERT_THAT(script_.done, IsEmpty());

  EXPECT_THAT(system().Service<durable::Parking>().Replay("quern.parked", 1, 5s), IsOk());

  EXPECT_THAT(script_.done, ElementsAre(7));
}

}  // namespace quern::testing::failure_rule_test
