// The state machine of work pulling, without actors.

#include <algorithm>
#include <chrono>
#include <map>
#include <string>
#include <variant>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "delivery/job_board.h"
#include "delivery/retry.h"
#include "quern/runtime/codec.h"
#include "quern/runtime/random.h"
#include "quern/testing/status_matchers.h"

namespace quern::delivery {
namespace {

using namespace std::chrono_literals;

constexpr Time kNow{1s};

// Returns the assignments that are possible now, as "job>worker".
std::string Assign(JobBoard& board, Time now = kNow) {
  std::string text;
  while (const auto next = board.Next(now)) {
    text +=
        (text.empty() ? "" : " ") + std::to_string(next->job) + ">" + std::to_string(next->worker);
  }
  return text;
}

TEST(JobBoardTest, AWorkerGetsAJobOnlyForAFreeSlot) {
  JobBoard board(3);
  for (int i = 0; i < 6; ++i) board.AddJob();
  EXPECT_EQ(Assign(board), "");
  board.SetWorker(1, 1);
  board.SetWorker(2, 2);

  EXPECT_EQ(Assign(board), "1>1 2>2 3>2");
  board.OnAnswer(1, absl::OkStatus(), kNow);
  EXPECT_EQ(Assign(board), "4>1");
  board.SetWorker(2, 1);
  board.OnAnswer(2, absl::OkStatus(), kNow);
  EXPECT_EQ(Assign(board), "");
}

TEST(JobBoardTest, AFailedJobWaitsForAWorkerOnWhichItHasNotFailed) {
  JobBoard board(3);
  board.SetWorker(1, 1);
  board.SetWorker(2, 1);
  board.AddJob();
  board.AddJob();
  EXPECT_EQ(Assign(board), "1>1 2>2");

  board.OnAnswer(1, absl::NotFoundError("broken"), kNow);
  EXPECT_EQ(Assign(board), "");
  board.OnAnswer(2, absl::OkStatus(), kNow);

  EXPECT_EQ(Assign(board), "1>2");
}

TEST(JobBoardTest, AJobThatOnlyANewerWorkerCanReadUsesNoTry) {
  std::string bytes;
  Codec<std::variant<int, std::string>>::Encode("refund", &bytes);
  std::variant<int> old;
  const Status unreadable = Codec<std::variant<int>>::Decode(bytes, &old);
  JobBoard board(1);
  board.SetWorker(1, 1);
  board.AddJob();
  EXPECT_EQ(Assign(board), "1>1");

  const Status of_worker = WithCause(unreadable, internal::ErrorCause::kReceiverTooOld);
  EXPECT_FALSE(board.OnAnswer(1, of_worker, kNow));

  EXPECT_EQ(Assign(board), "");  // the worker pauses
  board.SetWorker(2, 1);
  EXPECT_EQ(Assign(board), "1>2");
  EXPECT_TRUE(board.OnAnswer(1, unreadable, kNow));  // the pool cannot read the result
}

TEST(JobBoardTest, TheCauseAndNotTheWordingSaysThatAWorkerIsTooOld) {
  const auto ends_the_job = [](const Status& answer) {
    JobBoard board(1);
    board.SetWorker(1, 1);
    board.AddJob();
    Assign(board);
    return board.OnAnswer(1, answer, kNow).has_value();
  };
  const Status text = absl::NotFoundError("node-1 may run an older program than the sender");

  EXPECT_FALSE(ends_the_job(internal::WithCause(absl::NotFoundError("another wording"),
                                                internal::ErrorCause::kReceiverTooOld)));
  EXPECT_TRUE(ends_the_job(text));
}

TEST(JobBoardTest, AJobThatNeverRunsUsesNoTryAndHoldsUpNoOther) {
  JobBoard board(1);
  board.SetWorker(1, 1);
  board.AddJob();
  board.AddJob();
  EXPECT_EQ(Assign(board), "1>1");

  EXPECT_EQ(board.OnAnswer(1, absl::UnavailableError("later"), kNow), std::nullopt);

  EXPECT_EQ(Assign(board), "");
  EXPECT_EQ(Assign(board, board.due(kNow)), "2>1");
}

TEST(JobBoardTest, InterruptionsUseNoTryUpToTheirBound) {
  const Status stopping = WithReason(absl::CancelledError("g/x is stopping"), Reason::kCancelled);
  JobBoard board(1);
  board.SetWorker(1, 1);
  board.AddJob();
  Time now = kNow;

  for (int i = 0; i < kFreeInterruptions; ++i, now += kResendPauseMax) {
    ASSERT_EQ(Assign(board, now), "1>1");
    ASSERT_EQ(board.OnAnswer(1, stopping, now), std::nullopt);
  }

  ASSERT_EQ(Assign(board, now), "1>1");
  EXPECT_NE(board.OnAnswer(1, stopping, now), std::nullopt);
}

// Runs a board while workers join, die and fail. Every seventh job kills its worker.
void RunBoard(uint64_t seed) {
  constexpr int kTries = 3;
  constexpr JobId kJobs = 100;
  const auto random = SeededRandom(seed);
  JobBoard board(kTries);
  std::map<WorkerId, int> room;  // of the living workers
  std::vector<JobBoard::Assignment> running;
  std::map<JobId, int> failures;
  std::map<JobId, Status> outcomes;
  WorkerId last_worker = 0;
  Time now = kNow;
  for (int step = 0; step < 20'000 && outcomes.size() < kJobs; ++step, now += 20ms) {
    if (board.last_job() < kJobs && random->Below(2) == 0) board.AddJob();
    if (room.size() < 4 && random->Below(5) == 0) {
      const int slots = room[++last_worker] = 1 + static_cast<int>(random->Below(3));
      board.SetWorker(last_worker, slots);
    }
    while (const auto next = board.Next(now)) {
      ASSERT_TRUE(room.contains(next->worker) && room[next->worker]-- > 0);
      ASSERT_EQ(std::ranges::count(running, next->job, &JobBoard::Assignment::job), 0);
      running.push_back(*next);
    }
    if (running.empty()) continue;
    std::swap(running[random->Below(running.size())], running.back());
    const auto [job, worker] = running.back();
    running.pop_back();
    if (job % 7 == 0 || random->Below(20) == 0) {
      room.erase(worker);
      board.RemoveWorker(worker);
    }
    Status answer = absl::DeadlineExceededError("died");
    if (room.contains(worker)) {
      ++room[worker];
      answer = random->Below(5) == 0 ? absl::UnavailableError("busy") : absl::OkStatus();
    }
    failures[job] += absl::IsDeadlineExceeded(answer) ? 1 : 0;
    if (const auto outcome = board.OnAnswer(job, answer, now)) {
      ASSERT_TRUE(outcomes.emplace(job, *outcome).second);
      ASSERT_EQ(outcome->ok(), answer.ok());
    }
  }
  ASSERT_EQ(outcomes.size(), kJobs);
  for (const auto& [job, outcome] : outcomes)
    ASSERT_EQ(!outcome.ok(), failures[job] == kTries) << job;
}

TEST(JobBoardTest, EachJobEndsOnceWhileWorkersJoinFailAndDie) {
  for (uint64_t seed = 1; seed <= 500 && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    RunBoard(seed);
  }
}

}  // namespace
}  // namespace quern::delivery
