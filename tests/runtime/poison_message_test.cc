// Supervisor::SkipAfter(), which retries a message that has crashed its actor.

#include <stdexcept>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "life_test_kit.h"
#include "quern/runtime/supervision.h"

namespace quern {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class PoisonMessageTest : public LifeTest {};

// Restarts without a pause.
Supervisor Prompt() {
  return Supervisor()
      .Otherwise(Directive::kRestart)
      .Backoff({.min = Duration::zero(), .max = Duration::zero()});
}

struct Poison {
  int number;
};
struct Plain {};
struct Taken {};
struct PickyApi : Protocol<void(Poison), void(Plain), void(Taken)> {};
struct Picky : Actor<PickyApi> {
  explicit Picky(Diary* diary) : diary_(diary) {}
  void On(const Poison& m) {
    diary_->Write("poison " + std::to_string(m.number));
    throw std::runtime_error("poisoned");
  }
  void On(const Plain&) { diary_->Write("plain"); }
  void On(Taken&&) {
    diary_->Write("taken");
    throw std::runtime_error("taken");
  }
  Diary* diary_;
};

TEST_F(PoisonMessageTest, AMessageThatKeepsCrashingIsDeadLetteredAndSkipped) {
  auto letters = system_.events().Subscribe<DeadLetter>().value();
  for (const auto& policy : {Prompt(), Supervisor(Directive::kResume)}) {
    auto picky = system_.Spawn<Picky>({.supervisor = policy.SkipAfter(3)}, "a", &diary_).value();

    picky.Tell(Poison{1});
    picky.Tell(Plain{});
    picky.Tell(Poison{2});
    Settle();

    EXPECT_THAT(diary_.Take(), ElementsAre("poison 1", "poison 1", "poison 1", "plain", "poison 2",
                                           "poison 2", "poison 2"));
    EXPECT_EQ(letters.TryNext().value().reason, DeadLetterReason::kPoison);
    EXPECT_EQ(letters.TryNext().value().reason, DeadLetterReason::kPoison);
    picky.Stop();
    Settle();
  }
}

TEST_F(PoisonMessageTest, AnAskThatIsSkippedIsAnswered) {
  auto picky = system_.Spawn<Picky>({.supervisor = Prompt().SkipAfter(2)}, "a", &diary_).value();

  const Status answer = picky.Ask(Poison{1});

  EXPECT_EQ(answer.code(), absl::StatusCode::kUnknown);
  EXPECT_THAT(answer.ToString(), HasSubstr("poisoned"));
  EXPECT_THAT(diary_.Take(), ElementsAre("poison 1", "poison 1"));
}

TEST_F(PoisonMessageTest, AMessageThatWasMovedOutIsNotRetried) {
  auto picky = system_.Spawn<Picky>({.supervisor = Prompt().SkipAfter(3)}, "a", &diary_).value();

  picky.Tell(Taken{});
  picky.Tell(Plain{});
  Settle();

  EXPECT_THAT(diary_.Take(), ElementsAre("taken", "plain"));
}

TEST_F(PoisonMessageTest, AStopDeadLettersAMessageThatWaitsForARetry) {
  auto picky =
      system_.Spawn<Picky>({.supervisor = Supervisor().SkipAfter(3)}, "a", &diary_).value();
  picky.Tell(Poison{1});
  Settle();

  picky.Stop();
  Settle();

  EXPECT_EQ(system_.dead_letters(), 1u);
  EXPECT_THAT(diary_.Take(), ElementsAre("poison 1"));
}

}  // namespace
}  // namespace quern
