// Work pools with real actors and grains, in virtual time.

#include <chrono>
#include <map>
#include <memory>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/delivery.h"
#include "quern/named_actors.h"
#include "quern/quern.h"
#include "quern/runtime/dump.h"
#include "quern/runtime/function_actor.h"
#include "quern/runtime/header_scope.h"
#include "quern/runtime/metrics.h"
#include "quern/runtime/network_port.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/step_system.h"

namespace quern::work_pool_test {

using namespace std::chrono_literals;
using Code = absl::StatusCode;
using quern::testing::IsOk;
using quern::testing::StatusIs;
using quern::testing::StepSystem;
using ::testing::AllOf;
using ::testing::HasSubstr;
using Pool = WorkPool<int, int>;

struct SquareApi : Protocol<int(int)> {
  static constexpr std::string_view kKind = "square";
  using Arguments = int;
};
struct TextApi : Protocol<int(std::string)> {
  static constexpr std::string_view kKind = "text";
};
enum class Habit : uint8_t { kWorks, kDies, kHangs };

struct Squarer : Actor<SquareApi> {
  Squarer(Duration takes, Habit habit, int* jobs, std::vector<Deferred<int>>* held)
      : takes_(takes), habit_(habit), jobs_(jobs), held_(held) {}
  void On(const int& job, Context& context, Deferred<int> result) {
    ++*jobs_;
    context.Sleep(takes_).IgnoreError();
    if (habit_ == Habit::kWorks) result.Answer(context.Header("trace").empty() ? job * job : 0);
    if (habit_ == Habit::kDies) context.Stop();
    if (result) held_->push_back(std::move(result));
  }
  Duration takes_;
  Habit habit_;
  int* jobs_;
  std::vector<Deferred<int>>* held_;  // unanswered, also after the stop
};

struct SquareGrain : Grain<SquareApi> {
  int On(const int& job) { return job * job; }
};

// Takes an hour for each job, unless it is stopped.
struct Sleeper : Actor<SquareApi> {
  StatusOr<int> On(const int& job, Context& context) {
    if (Status slept = context.Sleep(1h); !slept.ok()) return slept;
    return job * job;
  }
};

class WorkPoolTest : public ::testing::Test {
 protected:
  Pool Open(WorkPoolOptions options = {}) {
    return Pool::Open(system_, std::move(options),
                      [this](int job, const StatusOr<int>& result) {
                        EXPECT_TRUE(results_.emplace(job, result).second);
                      })
        .value();
  }
  Ref<SquareApi> Hire(const Pool& pool, const std::string& name, Duration takes,
                      Habit habit = Habit::kWorks) {
    auto worker = system_.Spawn<Squarer>(name, takes, habit, &jobs_[name], &held_).value();
    EXPECT_THAT(pool.AddWorker(worker), IsOk());
    return worker;
  }
  static void SubmitUpTo(const Pool& pool, int last) {
    for (int job = 1; job <= last; ++job) ASSERT_THAT(pool.Submit(job, 1min), IsOk());
  }
  void ExpectSquares(int last) {
    ASSERT_EQ(results_.size(), last);
    for (const auto& [job, result] : results_) EXPECT_EQ(result.value_or(-1), job * job);
  }

  std::map<int, StatusOr<int>> results_;
  std::map<std::string, int> jobs_;
  std::vector<Deferred<int>> held_;
  StepSystem system_{{.system = {.logger = &NullLogger()}}};
};

TEST_F(WorkPoolTest, EachWorkerTakesJobsAtItsOwnPace) {
  const Pool pool = Open({.capacity = 4});
  Hire(pool, "quick", 1s);
  Hire(pool, "slow", 9500ms);

  SubmitUpTo(pool, 20);

  EXPECT_THAT(pool.Flush(20s), IsOk());
  ExpectSquares(20);
  EXPECT_EQ(jobs_["slow"], 2);
}

TEST_F(WorkPoolTest, JobsWaitForAWorkerAndAFullPoolHoldsTheProducerBack) {
  const Pool pool = Open({.name = "squares", .capacity = 3});
  SubmitUpTo(pool, 3);

  EXPECT_THAT(pool.Submit(9, 0s), StatusIs(Code::kResourceExhausted));
  EXPECT_THAT(pool.Submit(9, 1min), StatusIs(Code::kResourceExhausted, HasSubstr("0 workers")));
  EXPECT_THAT(pool.Flush(1s), StatusIs(Code::kDeadlineExceeded, HasSubstr("3 waiting")));
  ASSERT_THAT(system_.Host<SquareGrain>(), IsOk());
  EXPECT_THAT(JoinWorkPool(system_.Find<WorkPoolApi>("/squares").value(),
                           system_.Grain<SquareApi>("g"), /*slots=*/2),
              IsOk());

  EXPECT_THAT(pool.Flush(1s), IsOk());
  ExpectSquares(3);
  EXPECT_EQ(system_.Metrics().Value(metric_names::kWorkWorkers), 1);
  EXPECT_EQ(system_.Metrics().Value(metric_names::kWorkDone), 3);
  EXPECT_THAT(DumpActors(system_), HasSubstr("work pool \"squares\"  3 done"));
}

struct NamedSquarer : Actor<SquareApi> {
  explicit NamedSquarer(int /*unused*/) {}
  int On(const int& job) { return job * job; }
};

TEST_F(WorkPoolTest, JobsWaitWhileANamedWorkerIsAbsent) {
  const Pool pool = Open();
  ASSERT_THAT(HostNamed<NamedSquarer>(system_), IsOk());
  const auto anna = SpawnNamed<SquareApi>(system_, "anna", 0).value();
  ASSERT_THAT(pool.AddWorker(anna), IsOk());
  ASSERT_THAT(anna.StopAndWait(1s), IsOk());

  SubmitUpTo(pool, 4);
  system_.RunFor(1min);
  ASSERT_THAT(SpawnNamed<SquareApi>(system_, "anna", 0), IsOk());

  EXPECT_THAT(pool.Flush(1min), IsOk());
  ExpectSquares(4);
}

TEST_F(WorkPoolTest, TheJobOfADeadWorkerGoesToAnotherAtOnce) {
  const Pool pool = Open();
  Hire(pool, "dies", 1s, Habit::kDies);
  Hire(pool, "works", 1s);

  SubmitUpTo(pool, 3);

  EXPECT_THAT(pool.Flush(4s), IsOk());
  ExpectSquares(3);
  EXPECT_EQ(pool.stats().workers, 1);
  EXPECT_EQ(pool.stats().resent, 1);
}

TEST_F(WorkPoolTest, TheJobOfAWorkerThatHangsGoesToAnotherAfterItsTimeout) {
  const Pool pool = Open({.job_timeout = 10s});
  Hire(pool, "hangs", 1s, Habit::kHangs);
  Hire(pool, "works", 1s);

  SubmitUpTo(pool, 3);

  EXPECT_THAT(pool.Flush(9s), StatusIs(Code::kDeadlineExceeded));
  EXPECT_THAT(pool.Flush(3s), IsOk());
  ExpectSquares(3);
}

TEST_F(WorkPoolTest, AJobThatKillsEachWorkerIsGivenUpWithTheReason) {
  const Pool pool = Open({.tries = 2});
  for (const char* name : {"a", "b", "c"}) Hire(pool, name, 1s, Habit::kDies);

  SubmitUpTo(pool, 1);

  EXPECT_THAT(pool.Flush(1min), StatusIs(Code::kFailedPrecondition, HasSubstr("given up")));
  EXPECT_THAT(results_.at(1),
              StatusIs(Code::kDeadlineExceeded,
                       "given up after 2 tries: its worker /b has ended: outcome unknown"));
  EXPECT_EQ(pool.stats().workers, 1);
  EXPECT_THAT(pool.Flush(0s), IsOk());
}

struct Picky : Actor<SquareApi> {
  int On(const int& job) { return job < 0 ? throw std::runtime_error("poison") : job * job; }
};

TEST_F(WorkPoolTest, PoisonJobsNeitherStopNorSlowTheirWorker) {
  const Pool pool = Open();
  ASSERT_THAT(pool.AddWorker(system_.Spawn<Picky>("picky").value()), IsOk());

  for (int round = 1; round <= 20; ++round) {
    ASSERT_THAT(pool.Submit(-round, 1s), IsOk());
    ASSERT_THAT(pool.Flush(1500ms), StatusIs(Code::kFailedPrecondition, HasSubstr("given up")))
        << round;
    for (int i = 0; i < 4; ++i) ASSERT_THAT(pool.Submit(4 * round + i, 1s), IsOk());
    ASSERT_THAT(pool.Flush(1s), IsOk()) << round;

    EXPECT_FALSE(results_.at(-round).ok());
    EXPECT_THAT(results_.at(4 * round), IsOk());
  }
}

TEST_F(WorkPoolTest, AJobThatAStopOfItsWorkerCancelsUsesNoTry) {
  const Pool pool = Open({.tries = 1, .job_timeout = 2h});
  SubmitUpTo(pool, 1);

  for (int i = 0; i < 4; ++i) {
    const auto worker = system_.SpawnUnnamed<Sleeper>().value();
    ASSERT_THAT(pool.AddWorker(worker), IsOk());
    system_.RunFor(1s);
    ASSERT_THAT(worker.StopAndWait(1s), IsOk());
  }
  Hire(pool, "works", 1s);

  EXPECT_THAT(pool.Flush(1min), IsOk());
  ExpectSquares(1);
  EXPECT_EQ(pool.stats().resent, 4);
}

TEST_F(WorkPoolTest, AWorkerThatLeavesFinishesItsJobAndGetsNoOther) {
  const Pool pool = Open();
  const Ref<SquareApi> leaver = Hire(pool, "leaver", 1s);
  EXPECT_THAT(JoinWorkPool(pool.ref(), leaver), IsOk());  // a second time
  SubmitUpTo(pool, 3);

  EXPECT_THAT(LeaveWorkPool(pool.ref(), leaver), IsOk());
  EXPECT_THAT(pool.RemoveWorker(leaver), IsOk());
  Hire(pool, "other", 5s);

  EXPECT_THAT(pool.Flush(1min), IsOk());
  ExpectSquares(3);
  EXPECT_EQ(jobs_["leaver"], 1);
  EXPECT_EQ(jobs_["other"], 2);
}

TEST_F(WorkPoolTest, AJobCarriesTheHeadersOfItsProducerOnly) {
  const Pool pool = Open();
  Hire(pool, "worker", 1s);

  {
    const HeaderScope headers({{"trace", "1"}});
    EXPECT_THAT(pool.Submit(2), IsOk());
  }
  EXPECT_THAT(pool.Submit(3), IsOk());

  EXPECT_THAT(pool.Flush(1min), IsOk());
  EXPECT_EQ(results_.at(2).value(), 0);
  EXPECT_EQ(results_.at(3).value(), 9);
}

TEST_F(WorkPoolTest, AStopOfTheSystemCancelsTheJobsAndADestroyedPoolFreesItsName) {
  SubmitUpTo(Open({.name = "squares"}), 5);
  const Pool pool = Open({.name = "squares"});
  EXPECT_THAT(pool.Flush(1s), IsOk());
  SubmitUpTo(pool, 1);

  system_.Stop();

  ASSERT_EQ(results_.size(), 1);
  EXPECT_THAT(results_.at(1), StatusIs(Code::kCancelled));
  EXPECT_THAT(pool.Submit(2), StatusIs(Code::kFailedPrecondition));
  EXPECT_THAT(pool.Flush(1s), StatusIs(Code::kFailedPrecondition));
}

TEST_F(WorkPoolTest, JobsNeedNoCodecOrResultAndCallbacksMayThrow) {
  using Chore = std::function<void()>;
  int runs = 0;
  const auto pool = WorkPool<Chore>::Open(system_, {}, [&runs](const Chore&, const Status&) {
                      if (runs == 1)
                        throw runs;  // NOLINT(*-exception-baseclass): as some libraries do
                      throw std::runtime_error("callback");
                    }).value();
  const auto worker =
      SpawnFunction<Protocol<void(Chore)>>(system_, "worker", [](const Chore& chore) { chore(); });

  EXPECT_THAT(pool.AddWorker(*worker), IsOk());
  for (int i = 0; i < 2; ++i) EXPECT_THAT(pool.Submit([&] { ++runs; }), IsOk());

  EXPECT_THAT(pool.Flush(1s), IsOk());
  EXPECT_EQ(runs, 2);
  EXPECT_THAT(JoinWorkPool(pool.ref(), system_.Grain<SquareApi>("g")),
              StatusIs(Code::kFailedPrecondition, HasSubstr("AddWorker()")));
}

TEST_F(WorkPoolTest, BadOptionsAndWorkersAreRefused) {
  for (const WorkPoolOptions& options : std::vector<WorkPoolOptions>{
           {.name = "a/b"}, {.capacity = 0}, {.tries = 0}, {.job_timeout = -1s}}) {
    EXPECT_THAT(Pool::Open(system_, options), StatusIs(Code::kInvalidArgument));
  }
  const Pool pool = Open({.name = "squares"});
  const auto grain = [&](size_t i) { return system_.Grain<SquareApi>(std::to_string(i)); };

  EXPECT_THAT(Pool::Open(system_, {.name = "squares"}), StatusIs(Code::kAlreadyExists));
  EXPECT_THAT(pool.AddWorker({}), StatusIs(Code::kInvalidArgument));
  EXPECT_THAT(pool.AddWorker(grain(0), 0), StatusIs(Code::kInvalidArgument));
  EXPECT_THAT(pool.ref().Ask(delivery::JoinRequest{"\xff", {"int64"}, 1}),
              StatusIs(Code::kDataLoss));
  EXPECT_THAT(
      JoinWorkPool(pool.ref(), system_.Grain<TextApi>("a")),
      StatusIs(Code::kInvalidArgument, AllOf(HasSubstr("int64,"), HasSubstr("only string"))));
  for (size_t i = 0; i < kPoolWorkersMax; ++i) ASSERT_THAT(pool.AddWorker(grain(i)), IsOk());
  EXPECT_THAT(pool.AddWorker(grain(kPoolWorkersMax)), StatusIs(Code::kResourceExhausted));
}

// Plays the other nodes: it keeps their jobs and watches, so that a test can end them.
class OtherNodes : public MessageRouter {
 public:
  enum class State : uint8_t { kReachable, kGone, kThisNodeIsEvicted };

  TellResult RouteActor(const std::string&, RemoteMessage message) override {
    jobs.push_back(std::move(message));
    return TellResult::kAccepted;
  }
  void RequestActor(ActorRequest request, Duration, FoundDone done) override {
    done(FoundActor{.actor = "there#1.7/" + request.actor.substr(request.actor.rfind('/') + 1),
                    .kind = "square"});
  }
  void WatchActor(const std::string&, std::shared_ptr<const ActorWatch> watch) override {
    ++watches_asked;
    if (state == State::kThisNodeIsEvicted) return watch->on_begun(absl::UnavailableError("left"));
    watch->on_begun(absl::OkStatus());
    if (state == State::kGone) return watch->on_ended(/*node_lost=*/true);
    watches_.push_back(std::move(watch));
  }
  void UnwatchActor(const std::string&, std::shared_ptr<const ActorWatch> watch) override {
    std::erase(watches_, watch);
  }
  TellResult RouteGrain(const GrainId&, RemoteMessage) override { return TellResult::kUnreachable; }
  void Spawn(std::string_view, std::string_view, std::string_view, std::string, Duration,
             std::function<void(StatusOr<std::string>)> done) override {
    done(Unsupported());
  }
  void OnDeactivated(const GrainId&, const Epoch&) override {}

  // Ends all watches with the report that the node is lost.
  void Lose(State why) {
    state = why;
    for (const auto& watch : std::exchange(watches_, {})) watch->on_ended(/*node_lost=*/true);
  }
  void FailJobs(const Status& why) {
    for (RemoteMessage& job : std::exchange(jobs, {})) std::move(job).Fail(why);
  }

  State state = State::kReachable;
  std::vector<RemoteMessage> jobs;
  int watches_asked = 0;

 private:
  std::vector<std::shared_ptr<const ActorWatch>> watches_;
};

class RemoteWorkerTest : public WorkPoolTest {
 protected:
  using State = OtherNodes::State;

  RemoteWorkerTest() { system_.network_port().SetRouter(&nodes_); }
  ~RemoteWorkerTest() override {
    nodes_.FailJobs(absl::UnavailableError("the test has ended"));
    system_.Stop();
    system_.network_port().SetRouter(nullptr);
  }

  Ref<SquareApi> HireRemote(const Pool& pool, const std::string& name, int slots = 1) {
    const auto worker = system_.Find<SquareApi>("//there/" + name).value();
    EXPECT_THAT(pool.AddWorker(worker, slots), IsOk());
    system_.RunUntilIdle();
    return worker;
  }

  OtherNodes nodes_;
};

TEST_F(RemoteWorkerTest, ANodeThatLeavesBeforeItStopsItsWorkerCostsNoTry) {
  const Pool pool = Open({.tries = 1});
  SubmitUpTo(pool, 1);

  for (const Status& last_answer :
       {WithReason(absl::CancelledError("/w is stopping"), Reason::kCancelled),
        absl::AbortedError("the Deferred was destroyed without an answer")}) {
    nodes_.state = State::kReachable;
    HireRemote(pool, absl::StatusCodeToString(last_answer.code()));
    nodes_.Lose(State::kGone);
    system_.RunFor(200ms);
    ASSERT_EQ(pool.stats().running, 1);
    nodes_.FailJobs(last_answer);
  }
  Hire(pool, "works", 1s);

  EXPECT_THAT(pool.Flush(1min), IsOk());
  ExpectSquares(1);
}

TEST_F(RemoteWorkerTest, ALostNodeThatStaysSilentCostsATry) {
  const Pool pool = Open({.tries = 1});
  SubmitUpTo(pool, 1);
  HireRemote(pool, "w");

  nodes_.Lose(State::kGone);

  EXPECT_THAT(pool.Flush(2s), StatusIs(Code::kFailedPrecondition, HasSubstr("outcome unknown")));
}

TEST_F(RemoteWorkerTest, WorkersReturnWithTheirSlotsAfterEachEvictionOfThePoolsNode) {
  const Pool pool = Open();
  HireRemote(pool, "w", /*slots=*/2);

  for (const Duration away : {Duration(1s), Duration(10min)}) {
    nodes_.Lose(State::kThisNodeIsEvicted);
    system_.RunFor(away);
    EXPECT_EQ(pool.stats().workers, 0);
    nodes_.state = State::kReachable;
    system_.RunFor(3s);
    EXPECT_EQ(pool.stats().workers, 1);
  }

  SubmitUpTo(pool, 3);
  system_.RunUntilIdle();
  EXPECT_EQ(nodes_.jobs.size(), 2);
}

TEST_F(RemoteWorkerTest, AWorkerWhoseNodeIsGoneGetsNoJobAndIsForgotten) {
  const Pool pool = Open();
  HireRemote(pool, "w");

  nodes_.Lose(State::kGone);
  system_.RunUntilIdle();
  SubmitUpTo(pool, 1);
  system_.RunFor(3min);
  const int asked = nodes_.watches_asked;
  system_.RunFor(10min);

  EXPECT_TRUE(nodes_.jobs.empty());
  EXPECT_EQ(nodes_.watches_asked, asked);
}

TEST_F(RemoteWorkerTest, ALostWorkerThatWasRemovedDoesNotReturn) {
  const Pool pool = Open();
  const Ref<SquareApi> worker = HireRemote(pool, "w");
  nodes_.Lose(State::kThisNodeIsEvicted);
  system_.RunUntilIdle();

  ASSERT_THAT(pool.RemoveWorker(worker), IsOk());
  nodes_.state = State::kReachable;
  system_.RunFor(1min);

  EXPECT_EQ(pool.stats().workers, 0);
}

TEST_F(RemoteWorkerTest, AWorkerThatIsAddedWithoutANetworkIsWatchedLater) {
  const Pool pool = Open();
  const auto worker = system_.Find<SquareApi>("//there/w").value();
  system_.network_port().SetRouter(nullptr);

  ASSERT_THAT(pool.AddWorker(worker), IsOk());
  system_.RunUntilIdle();
  system_.network_port().SetRouter(&nodes_);
  system_.RunFor(3s);

  EXPECT_EQ(nodes_.watches_asked, 1);
}

}  // namespace quern::work_pool_test
