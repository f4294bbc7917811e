#include "asio/spin_policy.h"

#include <algorithm>
#include <chrono>

#include <gtest/gtest.h>

namespace quern::remoting {
namespace {

using namespace std::chrono_literals;

// A thread in virtual time, whose wake-up takes 100 us.
class SpinPolicyTest : public ::testing::Test {
 protected:
  // Waits `count` times for work that comes after `gap`. Returns how often it has slept.
  int Sleeps(int count, Duration gap) {
    int sleeps = 0;
    for (int i = 0; i < count; ++i) {
      const Duration limit = policy_.Next(now_);
      const bool slept = limit < gap;
      End({.spun = std::min(limit, gap), .total = slept ? gap + 100us : gap, .slept = slept});
      sleeps += slept ? 1 : 0;
    }
    return sleeps;
  }

  // Waits beside a thread that keeps the core for a time slice. Returns true if that has happened.
  bool LosesTheCore() {
    const bool spins = policy_.Next(now_) > 0ns;
    End(spins ? SpinPolicy::Wait{.spun = 3ms, .total = 3ms, .lost_core = true}
              : SpinPolicy::Wait{.total = 30us, .slept = true});
    return spins;
  }

  void End(const SpinPolicy::Wait& wait) {
    now_ += wait.total;
    spun_ += wait.spun;
    policy_.OnEnded(wait, now_);
  }

  SpinPolicy policy_{50us};
  Time now_{};
  Duration spun_{};
};

TEST_F(SpinPolicyTest, RareWorkCostsAlmostNoSpins) {
  EXPECT_EQ(Sleeps(1000, 10ms), 1000);

  EXPECT_LT(spun_, 1ms);
}

TEST_F(SpinPolicyTest, AConversationThatFollowsAPauseSoonNeedsNoSleep) {
  Sleeps(1000, 10ms);

  EXPECT_LE(Sleeps(1000, 20us), 16);
}

TEST_F(SpinPolicyTest, APeerThatStillSleepsIsAwaited) {
  Sleeps(16, 150us);

  EXPECT_EQ(Sleeps(10, 150us), 0);
}

TEST_F(SpinPolicyTest, SteadyTrafficThatSpinsDoNotSpeedUpCostsLittle) {
  Sleeps(100'000, 200us);

  EXPECT_LT(spun_, now_.time_since_epoch() * 7 / 100);
}

TEST_F(SpinPolicyTest, ASingleLostTimeSliceIsIgnored) {
  Sleeps(1000, 20us);

  ASSERT_TRUE(LosesTheCore());

  EXPECT_EQ(Sleeps(1000, 20us), 0);
}

TEST_F(SpinPolicyTest, OnABusyMachineFewWaitsLoseATimeSlice) {
  int lost = 0;

  for (int i = 0; i < 100'000; ++i) lost += LosesTheCore() ? 1 : 0;

  EXPECT_LT(lost, 30);
}

TEST(SpinPolicyOffTest, ZeroNeverSpins) {
  SpinPolicy policy(0ns);

  for (int i = 0; i < 100; ++i) {
    ASSERT_EQ(policy.Next(Time()), 0ns);
    policy.OnEnded({}, Time());
  }
}

}  // namespace
}  // namespace quern::remoting
