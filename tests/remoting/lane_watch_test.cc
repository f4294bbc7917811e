#include "lanes/lane_watch.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <memory>

#include <gtest/gtest.h>

#include "quern/runtime/random.h"

namespace quern::remoting {
namespace {

using namespace std::chrono_literals;
using Wait = LaneWatch::Wait;

class LaneWatchTest : public ::testing::Test {
 protected:
  Wait BeginWait(const void* worker) {
    return watch_.BeginWait({.worker = worker, .has_sent = true, .others_idle = true, .now = now_});
  }

  // Lets a worker send, wait, and read the answer, after it was away for so long.
  void Converse(const void* worker, Duration away = 10us, size_t bytes = 100) {
    now_ += away;
    watch_.Count(1, now_);
    ASSERT_EQ(BeginWait(worker), Wait::kBegun);
    ASSERT_TRUE(watch_.EndWait(worker, /*readable=*/true, now_));
    watch_.EndRead(bytes, now_);
  }

  void EarnTrust(const void* worker) {
    for (int i = 0; i < 2 * LaneWatch::kDistrustedVisits; ++i) Converse(worker);
  }

  LaneWatch watch_;
  Time now_ = Time(1h);
  const std::array<char, 4> workers_{};
  const void* const first_ = workers_.data();
  const void* const second_ = &workers_[1];
};

TEST_F(LaneWatchTest, SparseTrafficNeedsNoTimerAndGoesBackToTheThread) {
  for (int i = 0; i < 100; ++i) Converse(first_, 1ms);

  EXPECT_FALSE(watch_.busy());
  EXPECT_TRUE(watch_.wants_thread());
}

TEST_F(LaneWatchTest, AWorkerThatComesBackSoonKeepsTheSockets) {
  EarnTrust(first_);

  EXPECT_TRUE(watch_.busy());
  EXPECT_FALSE(watch_.wants_thread());
}

TEST_F(LaneWatchTest, TheThreadTakesOverFromAWorkerThatStaysAwayForATick) {
  EarnTrust(first_);

  watch_.OnTick();
  watch_.Count(LaneWatch::kCalmEvents, now_);
  watch_.OnTick();

  EXPECT_TRUE(watch_.busy());
  EXPECT_TRUE(watch_.wants_thread());
}

TEST_F(LaneWatchTest, ALongTurnBesideAnIdleWorkerEndsTheTrust) {
  EarnTrust(first_);

  Converse(first_, 2 * LaneWatch::kAwayLong);

  EXPECT_TRUE(watch_.wants_thread());
}

TEST_F(LaneWatchTest, TheWorkForALargeReadIsNoLongTurn) {
  EarnTrust(first_);
  Converse(first_, 10us, LaneWatch::kBulkBytes);

  Converse(first_, 2 * LaneWatch::kAwayLong);

  EXPECT_FALSE(watch_.wants_thread());
}

TEST_F(LaneWatchTest, AWorkerTakesOverFromTheThreadAfterItsRead) {
  watch_.Count(LaneWatch::kBusyEvents, now_);
  ASSERT_TRUE(watch_.BeginReadOnThread());

  EXPECT_EQ(BeginWait(first_), Wait::kNext);
  watch_.EndRead(100, now_);

  EXPECT_FALSE(watch_.wants_thread());
  EXPECT_EQ(watch_.BeginWait({.worker = first_, .now = now_}), Wait::kBegun);
}

TEST_F(LaneWatchTest, ALoopWithoutTrafficBecomesCalm) {
  EarnTrust(first_);

  watch_.OnTick();
  watch_.OnTick();

  EXPECT_FALSE(watch_.busy());
}

TEST_F(LaneWatchTest, TheWorkerThatSentLastReads) {
  ASSERT_EQ(BeginWait(first_), Wait::kBegun);

  ASSERT_EQ(BeginWait(second_), Wait::kBegun);

  EXPECT_FALSE(watch_.BeginReadOnThread());
  EXPECT_FALSE(watch_.EndWait(first_, /*readable=*/true, now_));
  EXPECT_TRUE(watch_.EndWait(second_, /*readable=*/true, now_));
}

// Threads that take the steps of workers and of the LaneThread in any order.
class WatchModel {
 public:
  explicit WatchModel(uint64_t seed) : random_(SeededRandom(seed)) {}

  void Step() {
    now_ += std::chrono::microseconds(Below(Below(20) == 0 ? 1000 : 20));
    watch_.Count(Below(3), now_);
    if (Below(30) == 0 && watch_.busy()) watch_.OnTick();
    State& state = states_.at(Below(states_.size()));
    const LaneWatch::Visit visit{
        .worker = &state, .has_sent = Below(2) == 0, .others_idle = Below(8) == 0, .now = now_};
    if (state == State::kReading) {
      watch_.EndRead(Below(10'000), now_);
      state = State::kAway;
    } else if (state == State::kWaiting) {
      state = watch_.EndWait(&state, Below(4) != 0, now_) ? State::kReading : State::kAway;
    } else if (&state == states_.data()) {
      if (watch_.BeginReadOnThread()) state = State::kReading;
    } else if (Below(10) == 0) {
      watch_.Leave(&state);
    } else if (Below(3) == 0) {
      if (watch_.BeginReadBetweenTurns(visit)) state = State::kReading;
    } else if (watch_.BeginWait(visit) == Wait::kBegun) {
      state = State::kWaiting;
    }
  }

  ptrdiff_t readers() const { return std::ranges::count(states_, State::kReading); }

  // Returns true if a thread looks at the sockets after two ticks in which all stay where they are.
  bool IsWatchedSoon() const {
    LaneWatch later = watch_;
    for (int ticks = 0; ticks < 2 && later.busy(); ++ticks) {
      later.Count(LaneWatch::kBusyEvents, now_);
      later.OnTick();
    }
    if (later.wants_thread() || readers() > 0) return true;
    return std::ranges::any_of(states_, [&](const State& state) {
      return state == State::kWaiting && later.EndWait(&state, /*readable=*/true, now_);
    });
  }

 private:
  enum class State : uint8_t { kAway, kWaiting, kReading };

  size_t Below(size_t limit) { return random_->Next() % limit; }

  const std::unique_ptr<Random> random_;
  LaneWatch watch_;
  std::array<State, 4> states_{};  // the first one is the LaneThread
  Time now_ = Time(1h);
};

TEST_F(LaneWatchTest, NoSeedFindsTwoReadersOrSocketsWithoutAWatcher) {
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    WatchModel model(seed);
    for (int step = 0; step < 2000; ++step) {
      model.Step();
      ASSERT_LE(model.readers(), 1) << "seed " << seed << ", step " << step;
      ASSERT_TRUE(model.IsWatchedSoon()) << "seed " << seed << ", step " << step;
    }
  }
}

}  // namespace
}  // namespace quern::remoting
