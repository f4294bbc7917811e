// The seeds of the storm that CI runs. `./dev sim service` runs any others.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <sstream>

#include "../runtime/test_size.h"
#include "choose_plan.h"
#include "oracles.h"
#include "shrink.h"
#include "verdict.h"

namespace quern::storm::service_storm_test {

// Together they take about two minutes of one core.
constexpr int kBatches = 8;
constexpr int kSeedsPerBatch = 40;

class ServiceStormTest : public ::testing::TestWithParam<int> {};
INSTANTIATE_TEST_SUITE_P(Batch, ServiceStormTest, ::testing::Range(0, kBatches));

TEST_P(ServiceStormTest, AcceptedWorkGetsDoneAndTroubleStaysWhereItStarts) {
  const int first = 1 + GetParam() * kSeedsPerBatch;
  for (int seed = first; seed < first + Rounds(kSeedsPerBatch, 3); ++seed) {
    const Plan plan = ChoosePlan(seed);

    for (const Violation& violation : RunAndJudge(plan).violations) {
      // Shrinking takes dozens of runs, so only the first violation gets its story.
      ADD_FAILURE() << "seed " << seed << ": " << violation.name << "\n"
                    << (HasFailure() ? violation.example : ShortStory(plan, violation));
    }
  }
}

TEST_P(ServiceStormTest, TheSameSeedGivesTheSameRun) {
  const auto trace_of = [](int seed) {
    return InChildProcess([seed] {
             std::ostringstream trace;
             RunStorm(ChoosePlan(seed), {.trace = &trace});
             return trace.str();
           })
        .value();
  };
  const int seed = 1 + GetParam() * kSeedsPerBatch;
  const std::string trace = trace_of(seed);

  EXPECT_TRUE(trace_of(seed) == trace) << "seed " << seed;
  EXPECT_FALSE(trace_of(seed + 1) == trace);
}

TEST(ServiceStormRunTest, EachFeatureDoesAllItsWorkWhileNothingHappens) {
  for (const int datacenters : {0, 2}) {
    Plan plan{.world = {.seconds = 5, .datacenters = datacenters, .database = 1}};
    for (int feature = 0; feature < kFeatures; ++feature) {
      Stream stream{.feature = static_cast<Feature>(feature), .callers = 2, .period_ms = 2000};
      while (!IsSound(plan.world, stream) && stream.scope < kFixedHome) ++stream.scope;
      plan.streams.push_back(stream);
    }

    const auto failures = InChildProcess([&] {
      const Ledger ledger = RunStorm(plan);
      std::string text;
      for (const Violation& violation : Judge(ledger)) text += violation.example + "\n";
      for (const Piece& piece : ledger.pieces) {
        if (piece.times_done != 1) text += Describe(piece) + "\n";
      }
      return text;
    });

    EXPECT_EQ(failures, "") << datacenters;
  }
}

TEST(ServiceStormRunTest, AVerdictCrossesFromItsProcess) {
  // The plan is not sound: its bursts overflow the mailboxes.
  const Plan plan =
      PlanFromText(
          "world seconds=3 stream router burst=40 mailbox=1 tells=1 work_ms=1 event scale_out")
          .value();

  const Verdict verdict = RunAndJudge(plan);

  EXPECT_THAT(verdict.troubles, ::testing::HasSubstr("scale_out node-2"));
  ASSERT_THAT(verdict.violations, ::testing::SizeIs(1));
  EXPECT_EQ(verdict.violations[0].name, "isolation: router: fails with UNAVAILABLE");
  EXPECT_EQ(verdict.violations[0].stream, Feature::kRouter);
  EXPECT_GT(verdict.violations[0].count, 1);
}

TEST(ServiceStormRunTest, AProcessThatDiesHasNoResult) {
  EXPECT_EQ(InChildProcess([]() -> std::string { std::_Exit(3); }), std::nullopt);
}

}  // namespace quern::storm::service_storm_test
