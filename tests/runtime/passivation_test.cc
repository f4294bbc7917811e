#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "life_test_kit.h"
#include "quern/runtime/fiber_group.h"
#include "quern/runtime/future.h"

namespace quern {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using namespace std::chrono_literals;

class PassivationTest : public LifeTest {};

struct PauseIt {
  bool pause;
};
struct PausableApi : Protocol<int(Count), void(PauseIt)> {};
struct Pausable : Actor<PausableApi> {
  int On(const Count&) { return ++count_; }
  void On(const PauseIt& m, Context& context) {
    m.pause ? context.PausePassivation() : context.ResumePassivation();
  }
  int count_ = 0;
};

TEST_F(PassivationTest, AnIdleActorStopsWithItsChildrenAndPublishesAnEvent) {
  auto events = system_.events().Subscribe<ActorPassivated>().value();
  auto actor = Spawn("a", {.passivate_after = 1s});
  SpawnUnder(actor, "child");

  Advance(1s);

  EXPECT_THAT(diary_.Take(), ElementsAre("child stopped", "child gone", "a stopped", "a gone"));
  EXPECT_EQ(events.TryNext().value().path, "/a");
  EXPECT_EQ(actor.Tell(Count{}), TellResult::kStopped);
  EXPECT_TRUE(system_.Spawn<LifeActor>("a", &diary_, "a").ok());
}

TEST_F(PassivationTest, AnActorThatReceivesMessagesIsNotPassivated) {
  auto actor = Spawn("a", {.passivate_after = 200ms});

  for (int i = 1; i <= 20; ++i) {
    Advance(100ms);
    EXPECT_EQ(CountOf(actor), i);
    Settle();
  }
  Advance(200ms);

  EXPECT_EQ(CountOf(actor), -1);
}

TEST_F(PassivationTest, TheIdleTimeIsNeverCutShort) {
  auto actor = Spawn("a", {.passivate_after = 1s});
  Advance(90ms);
  EXPECT_EQ(CountOf(actor), 1);  // within 100 ms of the start: not noted
  Settle();

  Advance(999ms);
  EXPECT_THAT(diary_.Take(), IsEmpty());
  Advance(11ms);  // at most 100 ms late

  EXPECT_THAT(diary_.Take(), ElementsAre("a stopped", "a gone"));
}

TEST_F(PassivationTest, AnActorStopsAfterItsNumberOfMessages) {
  auto actor = Spawn("a", {.passivate_after_messages = 2});

  EXPECT_EQ(CountOf(actor), 1);
  EXPECT_EQ(CountOf(actor), 2);
  Settle();

  EXPECT_EQ(actor.Tell(Count{}), TellResult::kStopped);
  EXPECT_THAT(diary_.Take(), ElementsAre("a stopped", "a gone"));
}

TEST_F(PassivationTest, MessagesBehindTheLastOneAreHandled) {
  auto actor = Spawn("a", {.passivate_after_messages = 2});
  EXPECT_TRUE(actor.Suspend().ok());
  Settle();
  for (int i = 0; i < 5; ++i) actor.Tell(Count{});

  EXPECT_TRUE(actor.Resume().ok());
  Settle();

  EXPECT_EQ(system_.dead_letters(), 0u);
  EXPECT_THAT(diary_.Take(), ElementsAre("a stopped", "a gone"));
}

TEST_F(PassivationTest, ActorsAreNotPassivatedByDefault) {
  auto actor = Spawn("a");

  Advance(24h * 365);

  EXPECT_EQ(CountOf(actor), 1);
}

TEST_F(PassivationTest, APausedActorIsNotPassivatedUntilItResumes) {
  auto actor = system_.Spawn<Pausable>({.passivate_after = 1s}, "a").value();
  EXPECT_TRUE(actor.Ask(PauseIt{true}).ok());
  Settle();
  Advance(1h);
  EXPECT_EQ(actor.Ask(Count{}).value(), 1);

  EXPECT_TRUE(actor.Ask(PauseIt{false}).ok());
  Settle();
  Advance(999ms);
  EXPECT_EQ(actor.Ask(Count{}).value(), 2);
  Settle();
  Advance(1s);
  EXPECT_EQ(actor.Tell(Count{}), TellResult::kStopped);
}

TEST_F(PassivationTest, ANumberOfMessagesReachedDuringAPauseTakesEffectAfterIt) {
  auto actor = system_.Spawn<Pausable>({.passivate_after_messages = 2}, "a").value();
  EXPECT_TRUE(actor.Ask(PauseIt{true}).ok());
  for (int i = 1; i <= 5; ++i) EXPECT_EQ(actor.Ask(Count{}).value(), i);

  EXPECT_TRUE(actor.Ask(PauseIt{false}).ok());
  Settle();

  EXPECT_EQ(actor.Tell(Count{}), TellResult::kStopped);
}

TEST_F(PassivationTest, TheIdleTimeOfASuspendedActorBeginsWhenItIsReinstated) {
  auto actor = Spawn("a", {.passivate_after = 1s});
  EXPECT_TRUE(actor.Suspend().ok());
  Settle();
  Advance(1h);

  EXPECT_TRUE(actor.Resume().ok());
  Settle();
  Advance(999ms);
  EXPECT_THAT(diary_.Take(), IsEmpty());
  Advance(1ms);
  EXPECT_THAT(diary_.Take(), ElementsAre("a stopped", "a gone"));
}

TEST_F(PassivationTest, AnActorThatResumesAfterAFailureIsNotPassivatedAtOnce) {
  auto actor = Spawn("a", {.supervisor = Directive::kResume, .passivate_after = 200ms});
  clock_.AdvanceBy(199ms);
  actor.Tell(Crash{});
  Settle();

  Advance(1ms);
  EXPECT_EQ(CountOf(actor), 1);
  Settle();
  Advance(199ms);
  EXPECT_THAT(diary_.Take(), IsEmpty());
}

TEST_F(PassivationTest, ARestartedActorIsPassivated) {
  auto actor = Spawn("a", {.passivate_after = 1s});
  EXPECT_TRUE(actor.Restart().ok());
  Settle();
  diary_.Take();

  Advance(1s);

  EXPECT_THAT(diary_.Take(), ElementsAre("a stopped", "a gone"));
}

struct Owe {};
struct Pay {};
struct PipeFor {
  Duration how_long;
};
struct AskLater {};
struct AskByCallback {};
struct Arrivals {};
struct DebtorApi : Protocol<int(Owe), void(Pay), void(PipeFor), void(AskLater), void(AskByCallback),
                            int(Arrivals)> {};
struct Arrived {
  Status status;
};

// Has work under way after its handlers have returned.
struct Debtor : Actor<DebtorApi, void(Arrived)> {
  explicit Debtor(Ref<DebtorApi> other = {}) : other_(std::move(other)) {}
  void On(const Owe&, Deferred<int> answer) { owed_ = std::move(answer); }
  void On(const Pay&) { owed_.Answer(5); }
  Status On(const PipeFor& m, Context& context) {
    return context.PipeTo(
        Self(), [how_long = m.how_long] { return SleepFor(how_long); },
        [](Status status) { return Arrived{std::move(status)}; });
  }
  void On(const AskLater&) { pending_.emplace(other_.AskAsync(Owe{}, 1h)); }
  void On(const AskByCallback&) {
    AskThen(other_, Owe{}, 1h,
            [self = Self()](StatusOr<int> answer) { self.Tell(Arrived{answer.status()}); });
  }
  void On(const Arrived&) { ++arrivals_; }
  int On(const Arrivals&) { return arrivals_; }

  Ref<DebtorApi> other_;
  Deferred<int> owed_;
  std::optional<Pending<int>> pending_;
  int arrivals_ = 0;
};

class PassivationWithWorkTest : public LifeTest {
 protected:
  Ref<DebtorApi> SpawnDebtor() {
    return system_.Spawn<Debtor>({.passivate_after = 1s}, "debtor", lender_).value();
  }
  // Long enough for several checks whether the actor is idle.
  void LetTimePass() {
    Settle();
    for (int i = 0; i < 5; ++i) Advance(1s);
  }
  bool Lives() { return system_.Find<DebtorApi>("/debtor").ok(); }

  Ref<DebtorApi> lender_ = system_.Spawn<Debtor>("lender").value();
};

TEST_F(PassivationWithWorkTest, AnActorWithAnOpenPipeIsNotPassivated) {
  auto debtor = SpawnDebtor();
  debtor.Tell(PipeFor{6s});

  LetTimePass();
  ASSERT_TRUE(Lives());
  Advance(1s);
  EXPECT_EQ(debtor.Ask(Arrivals{}).value_or(-1), 1);
  LetTimePass();

  EXPECT_FALSE(Lives());
}

TEST_F(PassivationWithWorkTest, AnActorWithAnOpenDeferredIsNotPassivated) {
  auto debtor = SpawnDebtor();
  auto answer = debtor.AskAsync(Owe{}, 1h);

  LetTimePass();
  debtor.Tell(Pay{});
  EXPECT_EQ(answer.Await().value_or(-1), 5);
  LetTimePass();

  EXPECT_FALSE(Lives());
}

TEST_F(PassivationWithWorkTest, ADeferredWhoseAskHasTimedOutDoesNotPreventPassivation) {
  auto debtor = SpawnDebtor();
  auto answer = debtor.AskAsync(Owe{}, 2s);

  LetTimePass();

  EXPECT_FALSE(Lives());
}

TEST_F(PassivationWithWorkTest, AnActorWithAPendingAskIsNotPassivated) {
  auto debtor = SpawnDebtor();
  debtor.Tell(AskLater{});

  LetTimePass();
  EXPECT_TRUE(Lives());
  lender_.Tell(Pay{});
  LetTimePass();

  EXPECT_FALSE(Lives());
}

TEST_F(PassivationWithWorkTest, AnActorWithACallbackAskIsNotPassivated) {
  auto debtor = SpawnDebtor();
  debtor.Tell(AskByCallback{});

  LetTimePass();
  lender_.Tell(Pay{});
  Settle();

  EXPECT_EQ(debtor.Ask(Arrivals{}).value_or(-1), 1);
}

TEST_F(PassivationWithWorkTest, ANumberOfMessagesTakesEffectWhenNoWorkIsOpen) {
  auto debtor = system_.Spawn<Debtor>({.passivate_after_messages = 1}, "debtor", lender_).value();
  auto answer = debtor.AskAsync(Owe{}, 1h);
  LetTimePass();
  ASSERT_TRUE(Lives());

  debtor.Tell(Pay{});
  Settle();

  EXPECT_EQ(answer.Await().value_or(-1), 5);
  EXPECT_FALSE(Lives());
}

TEST_F(PassivationWithWorkTest, AStopReportsOpenDeferredsAndPipes) {
  auto debtor = SpawnDebtor();
  auto answer = debtor.AskAsync(Owe{}, 1h);
  debtor.Tell(PipeFor{1h});
  Settle();

  debtor.Stop();

  EXPECT_THAT(answer.Await().status().ToString(), ::testing::HasSubstr("the Deferred of /debtor"));
  Settle();
  ASSERT_EQ(system_.dead_letters(DeadLetterReason::kStopped), 1u);
  EXPECT_EQ(system_.RecentDeadLetters().front().message, "the result of a piped function");
}

}  // namespace
}  // namespace quern
