// Grains, actors and routers that get more asks than they can answer, in virtual time.

#include <chrono>
#include <functional>
#include <ostream>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "quern/named_actors.h"
#include "quern/quern.h"
#include "quern/runtime/future.h"
#include "quern/runtime/router.h"
#include "quern/testing/step_system.h"
#include "quern/testing/test_cluster.h"

namespace hot_receiver {

using namespace std::chrono_literals;
using quern::Duration;
using quern::testing::StepSystem;

struct Work {
  int millis = 10;
  int caller = 0;
  int number = 0;
  bool throws = false;
};
struct Peek {};
struct WorkApi : quern::Protocol<int(Work), int(Peek)> {
  static constexpr std::string_view kKind = "work";
  using Arguments = Peek;
};

struct Ledger {
  int count = 0;
  bool in_order = true;
  std::vector<int> last = std::vector<int>(64, -1);
};

template <typename Base>
struct Handlers : Base {
  explicit Handlers(Ledger* its) : handled(its) {}
  int On(const Work& m, quern::Context& context) {
    if (m.throws) throw std::invalid_argument("malformed");
    ++handled->count;
    handled->in_order &= std::exchange(handled->last[m.caller], m.number) <= m.number;
    if (m.millis != 0) (void)context.Sleep(m.millis * 1ms);
    return 1;
  }
  int On(const Peek&) { return 1; }
  Ledger* const handled;
};
using WorkGrain = Handlers<quern::Grain<WorkApi>>;
using WorkActor = Handlers<quern::Actor<WorkApi>>;

struct SavingGrain : quern::Grain<WorkApi> {
  explicit SavingGrain(Ledger* its) : handled(its) {}
  quern::StatusOr<int> On(const Work& m, quern::Context& context) {
    ++handled->count;
    (void)context.Sleep(m.millis * 1ms);
    return count.Update([](int& n) { return ++n; });
  }
  int On(const Peek&) { return 1; }
  Ledger* const handled;
  quern::State<int> count{this};
};

// After its work, it lets other handlers run while it asks.
struct AskingGrain : quern::Grain<WorkApi> {
  explicit AskingGrain(Ledger* its) : handled(its) {}
  quern::StatusOr<int> On(const Work& m, quern::Context& context) {
    ++handled->count;
    (void)context.Sleep(m.millis * 1ms);
    return context.Grain<WorkApi>("other").Ask(Peek{});
  }
  int On(const Peek&) { return 1; }
  Ledger* const handled;
};

struct Outcomes {
  int answered = 0;
  int refused = 0;
  int unknown = 0;
  Duration until_refused{};  // the sum

  friend std::ostream& operator<<(std::ostream& out, const Outcomes& o) {
    return out << o.answered << " answered, " << o.refused << " refused, " << o.unknown
               << " unknown";
  }
};

template <typename M>
void Send(quern::Clock& clock, const quern::Ref<WorkApi>& to, M message, Duration timeout,
          Outcomes* outcomes) {
  quern::AskThen(to, message, timeout, [=, &clock, sent = clock.Now()](quern::StatusOr<int> r) {
    const bool is_refused = absl::IsUnavailable(r.status());
    if (is_refused) outcomes->until_refused += clock.Now() - sent;
    ++(r.ok() ? outcomes->answered : is_refused ? outcomes->refused : outcomes->unknown);
  });
}

struct Task {
  std::function<void()> function;
};
struct CallerApi : quern::Protocol<void(Task)> {};
struct Caller : quern::Actor<CallerApi> {
  void On(const Task& m) { m.function(); }
};

struct Stream {
  int per_second = 0;
  Duration timeout = 1s;
  bool is_actor = false;
};

// Sends the streams for 15 s, always in the same order. Returns the outcomes of the last 10 s.
template <typename World>
std::vector<Outcomes> Offer(World& world, quern::System& system, const quern::Ref<WorkApi>& to,
                            const std::vector<Stream>& streams, Duration tick = 5ms) {
  std::vector<Outcomes> outcomes(streams.size() + 1);
  std::vector<int> sent(streams.size());
  std::vector<quern::Ref<CallerApi>> callers;
  for (size_t i = 0; i < streams.size(); ++i)
    callers.push_back(system.Spawn<Caller>("caller-" + std::to_string(i)).value());
  for (Duration time{}; time < 15s; time += tick) {
    for (size_t i = 0; i < streams.size(); ++i) {
      while (sent[i] < streams[i].per_second * (time + tick) / 1s) {
        const auto send = [&, i, work = Work{.caller = static_cast<int>(i), .number = sent[i]++},
                           into = &outcomes[time < 5s ? streams.size() : i]] {
          Send(system.clock(), to, work, streams[i].timeout, into);
        };
        streams[i].is_actor ? (void)callers[i].Tell(Task{send}) : send();
      }
    }
    world.RunFor(tick);
  }
  world.RunFor(20s);
  outcomes.pop_back();
  return outcomes;
}

void ExpectUsefulWork(const Outcomes& outcomes, int capacity_per_second = 100) {
  SCOPED_TRACE(::testing::PrintToString(outcomes));
  EXPECT_GE(outcomes.answered, capacity_per_second * 9);
  EXPECT_EQ(outcomes.unknown, 0);
  EXPECT_LE(outcomes.until_refused, outcomes.refused * 20ms);
}

class HotReceiverTest : public ::testing::Test {
 protected:
  template <typename G = WorkGrain>
  quern::Ref<WorkApi> Host(quern::GrainOptions options = {}) {
    EXPECT_TRUE(system_.Host<G>(std::move(options), &handled_).ok());
    return system_.Grain<WorkApi>("hot");
  }
  quern::Ref<WorkApi> Spawn(quern::SpawnOptions options = {}) {
    return system_.Spawn<WorkActor>(options, "hot", &handled_).value();
  }
  std::vector<Outcomes> Load(const quern::Ref<WorkApi>& to, const std::vector<Stream>& streams,
                             Duration tick = 5ms) {
    return Offer(system_, system_, to, streams, tick);
  }
  template <typename M = Work>
  void Ask(const quern::Ref<WorkApi>& to, int count, Duration timeout, M message = {}) {
    for (int i = 0; i < count; ++i) Send(system_.clock(), to, message, timeout, &outcomes_);
  }
  std::string Result() {
    system_.RunFor(2min);
    return ::testing::PrintToString(outcomes_);
  }

  Ledger handled_;
  Outcomes outcomes_;
  StepSystem system_;
};

class OverloadTest : public HotReceiverTest, public ::testing::WithParamInterface<int> {
 protected:
  int rate() const { return 100 * GetParam(); }
};
INSTANTIATE_TEST_SUITE_P(TimesTheCapacity, OverloadTest, ::testing::Values(2, 10));

TEST_P(OverloadTest, AGrainAnswersAtItsCapacityAndInOrder) {
  ExpectUsefulWork(Load(Host(), {{rate()}})[0]);
  EXPECT_TRUE(handled_.in_order);
}

TEST_P(OverloadTest, AGrainThatSavesAnswersAtItsCapacity) {
  ExpectUsefulWork(Load(Host<SavingGrain>(), {{rate()}})[0]);
}

TEST_P(OverloadTest, AReentrantGrainAnswersAtItsCapacity) {
  const auto grain = Host<AskingGrain>({.reentrancy = quern::Reentrancy::kAllowAll});
  ExpectUsefulWork(Load(grain, {{rate()}})[0]);
}

TEST_P(OverloadTest, StatelessWorkersAnswerAtTheirCapacity) {
  ExpectUsefulWork(Load(Host({.stateless_workers = 3}), {{3 * rate()}})[0], 300);
}

TEST_P(OverloadTest, AnActorAnswersAtItsCapacity) {
  ExpectUsefulWork(Load(Spawn(), {{.per_second = rate(), .is_actor = true}})[0]);
}

TEST_P(OverloadTest, ARouterAnswersAtItsCapacity) {
  const auto router = system_.SpawnRouter<WorkActor>("pool", {.size = 3}, &handled_).value();
  ExpectUsefulWork(Load(router, {{3 * rate()}})[0], 300);
}

TEST_P(OverloadTest, ALargeBoundedMailboxAnswersAtItsCapacity) {
  const Outcomes outcomes = Load(Host({.mailbox_capacity = 5'000}), {{rate()}})[0];
  EXPECT_GE(outcomes.answered, 850) << outcomes;
}

TEST_P(OverloadTest, ThreadsInAFixedRhythmGetEqualShares) {
  for (const Outcomes& one : Load(Host(), std::vector<Stream>(4, {rate() / 4}), 20ms))
    EXPECT_NEAR(one.answered, 250, 50);
}

TEST_P(OverloadTest, ActorsInAFixedRhythmGetEqualShares) {
  const Stream stream{.per_second = rate() / 20, .is_actor = true};
  for (const Outcomes& one : Load(Host(), std::vector<Stream>(20, stream), 100ms))
    EXPECT_NEAR(one.answered, 50, 8);
}

TEST_P(OverloadTest, BurstsWithPausesBetweenThemShareTheCapacity) {
  for (const Outcomes& one : Load(Host(), std::vector<Stream>(4, {rate() / 4}), 1s))
    EXPECT_NEAR(one.answered, 250, 60);
}

TEST_P(OverloadTest, AModestCallerGetsThroughBesideAFlood) {
  const auto outcomes = Load(Host(), {{rate(), 1s, true}, {20, 1s, true}});
  EXPECT_EQ(outcomes[1].answered, 200);
  EXPECT_GE(outcomes[0].answered, 750);
}

TEST_P(OverloadTest, AModestCallerGetsThroughBesideAMorePatientFlood) {
  const auto outcomes = Load(Host(), {{2 * rate(), 3s, true}, {10, 200ms, true}});
  EXPECT_GE(outcomes[1].answered, 75);
}

TEST_P(OverloadTest, CallersWithDifferentTimeoutsAllGetAShare) {
  const int each = rate() * 2 / 3;
  for (const Outcomes& one : Load(Host(), {{each, 200ms}, {each, 1s}, {each, 5s}})) {
    EXPECT_GE(one.answered, 230) << one;
    EXPECT_EQ(one.unknown, 0);
  }
}

TEST_P(OverloadTest, AsksWithoutANearDeadlineAreNotRefused) {
  const auto outcomes = Load(Host(), {{rate()}, {30, 1h}, {30, Duration::max()}});
  EXPECT_EQ(outcomes[1].answered + outcomes[2].answered, 600);
}

TEST_F(HotReceiverTest, ARefusedAskHasNotRun) {
  Ask(Host(), 1'000, 1s);
  system_.RunFor(100ms);
  EXPECT_GE(outcomes_.refused, 900);

  system_.RunFor(5s);
  EXPECT_GE(outcomes_.answered, 90);
  EXPECT_EQ(outcomes_.unknown, 0);
  EXPECT_EQ(handled_.count, outcomes_.answered);
}

TEST_F(HotReceiverTest, ABurstThatCanFinishIsNotRefused) {
  Ask(Host<SavingGrain>(), 99, 1s);
  EXPECT_EQ(Result(), "99 answered, 0 refused, 0 unknown");
}

TEST_F(HotReceiverTest, ABurstAfterAnOverloadIsNotRefused) {
  const auto grain = Host();
  for (int i = 0; i < 100; ++i, system_.RunFor(50ms)) Ask(grain, 50, 1s);
  system_.RunFor(1s);
  outcomes_ = {};
  Ask(grain, 95, 1s);
  EXPECT_EQ(Result(), "95 answered, 0 refused, 0 unknown");
}

TEST_F(HotReceiverTest, AnImpatientCallerCausesNoRefusalOfOthers) {
  const auto grain = Host();
  Outcomes impatient;
  for (int i = 0; i < 100; ++i, system_.RunFor(20ms)) {
    Ask(grain, 6, 10s);
    Send(system_.clock(), grain, Work{}, 50ms, &impatient);
  }
  EXPECT_EQ(Result(), "600 answered, 0 refused, 0 unknown");
}

TEST_F(HotReceiverTest, OneSlowCallCausesNoRefusals) {
  const auto grain = Host();
  for (int i = 0; i < 1'000; ++i, system_.RunFor(12ms))
    Ask(grain, 1, 1s, Work{.millis = i == 100 ? 3'000 : 10});
  system_.RunFor(2s);
  EXPECT_EQ(outcomes_.refused, 0);
  EXPECT_GE(outcomes_.answered, 800);
}

TEST_F(HotReceiverTest, CheapMessagesDoNotCountAsDearOnes) {
  const auto grain = Host();
  Ask(grain, 8, 1s, Work{.millis = 100});
  Ask(grain, 2'000, 1s, Peek{});
  EXPECT_EQ(Result(), "2008 answered, 0 refused, 0 unknown");
}

TEST_F(HotReceiverTest, TellsAreNeverRefused) {
  const auto grain = Host();
  for (int i = 0; i < 1'000; ++i, system_.RunFor(5ms)) {
    grain.Tell(Work{});
    Ask(grain, 1, 1s);
  }
  system_.RunFor(20s);
  EXPECT_GE(handled_.count, 1'000 + outcomes_.answered);
  EXPECT_GE(outcomes_.refused, 900);
}

TEST_F(HotReceiverTest, CallersThatRetryAtOnceDoNotStopTheWork) {
  const auto grain = Host();
  const quern::Time end = system_.clock().Now() + 5s;
  const std::function<void()> ask = [&] {
    quern::AskThen(grain, Work{}, 200ms, [&](const quern::StatusOr<int>& r) {
      outcomes_.answered += r.ok();
      if (system_.clock().Now() < end) ask();
    });
  };
  for (int i = 0; i < 100; ++i) ask();
  system_.RunFor(6s);
  EXPECT_GE(outcomes_.answered, 480);
}

TEST_F(HotReceiverTest, AStopDuringAnOverloadEndsEveryAsk) {
  const auto actor = Spawn();
  for (int i = 0; i < 40; ++i, system_.RunFor(50ms)) Ask(actor, 50, 1s);
  actor.Stop();
  system_.RunUntilIdle();
  EXPECT_EQ(outcomes_.answered + outcomes_.refused + outcomes_.unknown, 2'000);
}

TEST(RemoteOverloadTest, AGrainOnAnotherNodeAnswersAtItsCapacity) {
  for (const int rate : {200, 1'000}) {
    Ledger handled;
    quern::testing::TestCluster cluster(
        {.nodes = 2, .kinds = {quern::KindOf<WorkGrain>({}, &handled)}});
    ASSERT_TRUE(cluster.system(0).Grain<WorkApi>("hot").Ask(Peek{}).ok());
    quern::System& other = cluster.system(1 - cluster.NodeOf({"work", "hot"}).value());
    ExpectUsefulWork(Offer(cluster, other, other.Grain<WorkApi>("hot"), {{rate}})[0]);
  }
}

struct NamedWorker : quern::Actor<WorkApi> {
  explicit NamedWorker(const Peek&) {}
  int On(const Work& m, quern::Context& context) { return context.Sleep(m.millis * 1ms).ok(); }
  int On(const Peek&) { return 1; }
};

TEST(RemoteOverloadTest, ANamedActorAnswersAtItsCapacityOnEachNode) {
  for (const int node : {0, 1}) {
    quern::testing::TestCluster cluster({.nodes = 2, .kinds = {quern::NamedKindOf<NamedWorker>()}});
    const auto actor = quern::SpawnNamed<WorkApi>(cluster.system(node), "hot").value();
    ExpectUsefulWork(Offer(cluster, cluster.system(node), actor, {{1'000}})[0]);
  }
}

// ---- New grains

// Each handler takes 1 ms of the only worker, and the asks that are due meanwhile arrive.
struct BusyGrain : quern::Grain<WorkApi> {
  explicit BusyGrain(const std::function<void()>* its) : compute(its) {}
  int On(const Work&) { return (*compute)(), 1; }
  int On(const Peek&) { return 1; }
  const std::function<void()>* const compute;
};

class StarvationTest : public ::testing::Test {
 protected:
  // Returns the outcomes of the asks after the first `skipped` ones.
  Outcomes AskNewGrains(int per_milli, int asks, int skipped, Duration timeout) {
    Outcomes outcomes[2];
    int sent = 0;
    const std::function<void()> compute = [&] {
      static_cast<quern::testing::FakeClock&>(system_.clock()).AdvanceBy(1ms);
      for (int i = 0; i < per_milli && sent < asks; ++i, ++sent) {
        Send(system_.clock(), system_.Grain<WorkApi>(std::to_string(sent)), Work{}, timeout,
             &outcomes[sent >= skipped]);
      }
    };
    EXPECT_TRUE(system_.Host<BusyGrain>({}, &compute).ok());
    compute();
    system_.RunUntilIdle();
    return outcomes[1];
  }

  StepSystem system_{{.workers = 1}};
};

TEST_F(StarvationTest, NewGrainsAreAnsweredOrRefusedAtTwiceTheCapacity) {
  const Outcomes outcomes = AskNewGrains(2, 8'000, 4'000, 1s);
  EXPECT_GE(outcomes.answered, 1'600) << outcomes;
  EXPECT_LE(outcomes.unknown, 200) << outcomes;
}

TEST_F(StarvationTest, NewGrainsAreAnsweredOrRefusedAtTenTimesTheCapacity) {
  const Outcomes outcomes = AskNewGrains(10, 40'000, 20'000, 1s);
  EXPECT_GE(outcomes.answered, 1'600) << outcomes;
  EXPECT_LE(outcomes.unknown, 200) << outcomes;
}

TEST_F(StarvationTest, ABurstToNewGrainsThatCanFinishIsNotRefused) {
  EXPECT_EQ(AskNewGrains(10, 4'000, 0, 5s).answered, 4'000);
}

// ---- Failures

class RareFailureTest : public HotReceiverTest {
 protected:
  // Sends 200 jobs per second for two minutes.
  void SendJobs(const quern::Ref<WorkApi>& to, int one_bad_in) {
    for (int i = 1; i <= 24'000; ++i) {
      Ask(to, 1, 1s, Work{.millis = 0, .throws = i % one_bad_in == 0});
      if (i % 10 == 0) system_.RunFor(50ms);
    }
  }
};

TEST_F(RareFailureTest, AnActorLosesOnlyTheBadJobs) {
  SendJobs(Spawn(), 100);
  EXPECT_EQ(Result(), "23760 answered, 0 refused, 240 unknown");
}

TEST_F(RareFailureTest, ARouterLosesOnlyTheBadJobs) {
  SendJobs(system_.SpawnRouter<WorkActor>("pool", {.size = 4}, &handled_).value(), 100);
  EXPECT_EQ(Result(), "23760 answered, 0 refused, 240 unknown");
}

TEST_F(RareFailureTest, AGrainLosesOnlyTheBadJobs) {
  SendJobs(Host(), 100);
  EXPECT_EQ(Result(), "23760 answered, 0 refused, 240 unknown");
}

TEST_F(RareFailureTest, ALimitThatTheProgramHasSetCountsThem) {
  SendJobs(Spawn({.supervisor = quern::Supervisor().Restarts(3, 1min)}), 100);
  EXPECT_EQ(outcomes_.answered, 396);
}

TEST_F(RareFailureTest, ExpiredAsksDoNotEndTheBackoff) {
  int restarts = 0;
  const auto actor =
      Spawn({.supervisor =
                 quern::Supervisor().Restarts(1'000, 1min).Otherwise(quern::Directive::kRestart)});
  for (int i = 0; i < 12'000; ++i, system_.RunFor(5ms)) {
    quern::AskThen(actor, Work{.throws = true}, 20ms,
                   [&](const quern::StatusOr<int>& r) { restarts += absl::IsUnknown(r.status()); });
  }
  system_.RunFor(1s);
  EXPECT_EQ(restarts, 11);
}

}  // namespace hot_receiver
