#include "actor/restart_budget.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <string>

namespace quern::internal {
namespace {

using ::testing::HasSubstr;
using namespace std::chrono_literals;

class RestartBudgetTest : public ::testing::Test {
 protected:
  StatusOr<Duration> Next() { return budget_.Next(limits_, now_); }

  const Supervisor supervisor_ =
      Supervisor().Restarts(3, 10s).Backoff({.min = 100ms, .max = 300ms, .reset_after = 20s});
  RestartLimits limits_{supervisor_, /*start_tries=*/2, /*start_timeout=*/1s, /*repeatable=*/true};
  RestartBudget budget_;
  Time now_ = Time(1h);
};

TEST_F(RestartBudgetTest, PausesBeginAnewAfterATimeWithoutFailures) {
  (void)Next();
  (void)Next();

  now_ += 200ms + 20s;

  EXPECT_EQ(Next().value(), 100ms);
}

TEST_F(RestartBudgetTest, APauseIsNoTimeWithoutFailures) {
  const Supervisor slow = Supervisor().Backoff({.min = 40s, .max = 5min, .reset_after = 1min});
  const RestartLimits limits{slow, /*start_tries=*/1, /*start_timeout=*/1s, /*repeatable=*/true};

  for (int failure = 0; failure < 4; ++failure) now_ += budget_.Next(limits, now_).value();

  EXPECT_EQ(budget_.Next(limits, now_).value(), 5min);
}

TEST_F(RestartBudgetTest, RestartsAreLimitedWithinAWindow) {
  for (int i = 0; i < 3; ++i) ASSERT_TRUE(Next().ok());

  const Status spent = Next().status();

  EXPECT_EQ(spent.code(), absl::StatusCode::kResourceExhausted);
  EXPECT_THAT(std::string(spent.message()), HasSubstr("only 3 restarts within 10000 ms"));
  now_ += 10s;
  EXPECT_TRUE(Next().ok());
}

TEST_F(RestartBudgetTest, AFirstStartIsTriedALimitedNumberOfTimes) {
  budget_.CountFailedStart(limits_, now_);
  EXPECT_EQ(Next().value(), 100ms);
  budget_.CountFailedStart(limits_, now_);

  const Status spent = Next().status();

  EXPECT_EQ(spent.code(), absl::StatusCode::kResourceExhausted);
  EXPECT_THAT(std::string(spent.message()), HasSubstr("failed to start 2 times"));
}

TEST_F(RestartBudgetTest, ASingleAttemptIsNamedInTheSingular) {
  const Supervisor once = Supervisor().Restarts(1, 10s);
  const RestartLimits limits{once, /*start_tries=*/1, /*start_timeout=*/1s, /*repeatable=*/true};
  ASSERT_TRUE(budget_.Next(limits, now_).ok());

  const Status restarts = budget_.Next(limits, now_).status();
  budget_.CountFailedStart(limits, now_);
  const Status starts = budget_.Next(limits, now_).status();

  EXPECT_THAT(std::string(restarts.message()), HasSubstr("only 1 restart within"));
  EXPECT_THAT(std::string(starts.message()), HasSubstr("failed to start 1 time ("));
}

TEST_F(RestartBudgetTest, AFirstStartHasALimitedTime) {
  limits_.start_tries = 100;
  budget_.CountFailedStart(limits_, now_);
  EXPECT_EQ(budget_.start_deadline(), now_ + 1s);

  now_ += 900ms;  // the pause would end at the deadline
  const Status spent = Next().status();

  EXPECT_EQ(spent.code(), absl::StatusCode::kResourceExhausted);
  EXPECT_THAT(std::string(spent.message()), HasSubstr("cannot start within 1000 ms"));
}

TEST_F(RestartBudgetTest, ArgumentsThatCannotBeCopiedAllowNoRestart) {
  limits_.repeatable = false;

  EXPECT_EQ(Next().status().code(), absl::StatusCode::kFailedPrecondition);
}

TEST_F(RestartBudgetTest, ALateFirstStartIsNoRestart) {
  budget_.CountFailedStart(limits_, now_);

  EXPECT_FALSE(budget_.Started());
  EXPECT_EQ(budget_.restarts(), 0u);
  EXPECT_TRUE(budget_.Started());
  EXPECT_EQ(budget_.restarts(), 1u);
}

}  // namespace
}  // namespace quern::internal
