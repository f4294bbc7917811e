// The oracles and the shrinker on ledgers that the tests write, so that each is seen to fail.

#include "oracles.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

#include "choose_plan.h"
#include "shrink.h"

namespace quern::storm::oracles_test {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

// Returns the ledger of a run in which each piece succeeds at once.
Ledger FlawlessRun(const std::string& plan) {
  Ledger ledger(PlanFromText(plan).value());
  ledger.datacenter_of = {{0, ""}, {1, ""}};
  for (Piece& piece : ledger.pieces) {
    piece.sent = piece.answered = piece.done = piece.due;
    piece.tries = piece.times_done = 1;
    piece.stored = piece.copies;
  }
  return ledger;
}

void Lose(Piece& piece) {
  piece.done.reset();
  piece.tries = piece.times_done = piece.stored = 0;
}

void Fail(Piece& piece, const Status& error) {
  Lose(piece);
  piece.answer = error;
}

void Crash(Ledger& ledger, int node, Millis at) {
  ledger.troubles.push_back({{.kind = EventKind::kCrash}, at, at, {node}});
}

std::vector<std::string> Names(const Ledger& ledger) {
  std::vector<std::string> names;
  for (const Violation& violation : Judge(ledger)) names.push_back(violation.name);
  return names;
}

TEST(StormOraclesTest, ADeployExcusesNoLoss) {
  Ledger ledger = FlawlessRun("stream grain tells=1");
  ledger.troubles.push_back({{.kind = EventKind::kDeploy}, 4000, 6000, {1}, /*is_stop=*/true});
  EXPECT_THAT(Names(ledger), IsEmpty());

  Lose(ledger.pieces[5]);

  EXPECT_THAT(Names(ledger), ElementsAre("conservation: grain: lost"));
}

TEST(StormOraclesTest, ACrashExcusesOnlyTheTellsOfItsTime) {
  Ledger ledger = FlawlessRun("stream grain tells=1");
  Crash(ledger, 1, 5000);
  Lose(ledger.pieces[5]);
  EXPECT_THAT(Names(ledger), IsEmpty());

  for (const int other : {1, 15}) {
    Ledger worse = ledger;
    Lose(worse.pieces[other]);
    EXPECT_THAT(Names(worse), ElementsAre("conservation: grain: lost")) << other;
  }
}

TEST(StormOraclesTest, ACrashExcusesNeitherDurableWorkNorThatOfOtherNodes) {
  for (const std::string stream : {"outbox", "router"}) {
    Ledger ledger = FlawlessRun("stream " + stream + (stream == "router" ? " tells=1" : ""));
    Crash(ledger, 1, 5000);

    Lose(ledger.pieces[5]);

    EXPECT_THAT(Names(ledger), ElementsAre("conservation: " + stream + ": lost"));
  }
}

TEST(StormOraclesTest, AnEffectMustBeWholeSingleAndAdmitted) {
  Ledger ledger = FlawlessRun("stream transaction");

  ledger.pieces[1].stored = 4;
  ledger.pieces[2].stored = 1;
  ledger.pieces[3].answer = absl::UnavailableError("");

  EXPECT_THAT(Names(ledger), ElementsAre("conservation: transaction: stored twice",
                                         "conservation: transaction: half stored",
                                         "conservation: transaction: refused but done"));
}

TEST(StormOraclesTest, AGrainMustNotStartTwiceUnderOneEpoch) {
  Ledger ledger = FlawlessRun("stream grain");

  ledger.activations = {{.node = 0}, {.node = 1}};

  EXPECT_THAT(Names(ledger), ElementsAre("conservation: grain: starts twice under one epoch"));
}

TEST(StormOraclesTest, ASlowGrainExcusesOnlyItsOwnCallers) {
  Ledger ledger =
      FlawlessRun("stream grain keys=2 event slow stream=grain for_ms=19000 amount=4000");
  ledger.pieces[5].key = 0;
  ledger.pieces[6].key = 1;
  *ledger.pieces[5].answered += 4000;
  EXPECT_THAT(Names(ledger), IsEmpty());

  *ledger.pieces[6].answered += 4000;

  EXPECT_THAT(Names(ledger), ElementsAre("isolation: grain: late"));
}

TEST(StormOraclesTest, CallsMustSucceedAgainAfterATrouble) {
  Ledger ledger = FlawlessRun("stream grain event hang stream=grain for_ms=4000");
  Fail(ledger.pieces[2], absl::DeadlineExceededError(""));
  EXPECT_THAT(Names(ledger), IsEmpty());

  Fail(ledger.pieces[15], absl::UnavailableError(""));

  EXPECT_THAT(Names(ledger), ElementsAre("recovery: grain: fails with UNAVAILABLE"));
}

TEST(StormOraclesTest, AnOverloadedGrainMustWorkFairlyAndRefuseTheRest) {
  const auto names = [](const std::function<bool(const Piece&)>& fails, const Status& error) {
    Ledger ledger = FlawlessRun(
        "world seconds=30 stream grain work_ms=250 timeout_ms=2000 "
        "event overload stream=grain for_ms=29000 amount=2");
    for (Piece& piece : ledger.pieces) {
      if (piece.due > 2000 && fails(piece)) Fail(piece, error);
    }
    return Names(ledger);
  };
  const auto excess = [](const Piece& piece) { return piece.role == Role::kFlood && piece.id % 2; };
  const Status refused = absl::ResourceExhaustedError("");

  EXPECT_THAT(names(excess, refused), IsEmpty());
  EXPECT_THAT(names(excess, absl::DeadlineExceededError("")),
              ElementsAre("recovery: grain: overload is not refused early"));
  EXPECT_THAT(names([](const Piece& piece) { return piece.role == Role::kRegular; }, refused),
              ElementsAre("recovery: grain: unfair under overload"));
  EXPECT_THAT(names([](const Piece& piece) { return piece.id % 4 != 0; }, refused),
              ElementsAre("recovery: grain: too little useful work under overload"));
}

TEST(StormOraclesTest, EachStreamHasItsOwnViolations) {
  Ledger ledger = FlawlessRun("stream workflow stream outbox");

  Lose(ledger.pieces.front());
  Lose(ledger.pieces.back());

  EXPECT_THAT(Names(ledger),
              ElementsAre("conservation: workflow: lost", "conservation: outbox: lost"));
}

TEST(StormPlanTest, EachSeedHasASoundPlanThatItsTextRestores) {
  std::set<Feature> features;
  std::set<EventKind> events;
  for (int seed = 1; seed <= 200; ++seed) {
    const Plan plan = ChoosePlan(seed);
    for (const Stream& stream : plan.streams) features.insert(stream.feature);
    for (const Event& event : plan.events) events.insert(event.kind);

    EXPECT_TRUE(IsSound(plan)) << seed;
    EXPECT_EQ(ToText(PlanFromText(ToText(plan)).value()), ToText(plan));
  }
  EXPECT_EQ(std::ssize(features), kFeatures);
  EXPECT_EQ(std::ssize(events), kEventKinds);
}

TEST(StormPlanTest, AnUnknownWordIsRefused) {
  for (const char* text : {"seed=1", "stream gain", "stream grain kees=1", "event crash node=x"}) {
    EXPECT_FALSE(PlanFromText(text).has_value()) << text;
  }
}

TEST(StormPlanTest, ShrinkingKeepsOnlyWhatTheViolationNeeds) {
  const auto fails = [](const Plan& plan) {
    const Stream* const router = plan.Find(Feature::kRouter);
    return router != nullptr && router->tells == 1 && plan.world.seconds >= 10 &&
           router->period_ms <= 1000 &&
           std::ranges::count(plan.events, EventKind::kResize, &Event::kind) > 0;
  };
  const Plan plan = PlanFromText(
                        "world seconds=40 datacenters=2 lease_s=6 stream grain scope=2 "
                        "stream router tells=1 keys=4 period_ms=500 event deploy event slow "
                        "stream=grain amount=4000 event resize stream=router at_ms=7000")
                        .value();

  EXPECT_EQ(ToText(Shrink(plan, fails)),
            "world seconds=10 nodes=1\nstream router tells=1\nevent resize stream=router\n");
}

}  // namespace quern::storm::oracles_test
