// Ticks that wait in the mailbox when their timer ends.

#include <gtest/gtest.h>

#include <chrono>
#include <stdexcept>
#include <string>

#include "quern/quern.h"
#include "quern/testing/fake_clock.h"

namespace quern::cancelled_tick_test {
namespace {

using testing::FakeClock;
using namespace std::chrono_literals;

struct Tick {};
struct Nap {};
struct Act {
  std::string what;
};
struct TickerApi : Protocol<void(Tick), void(Nap), bool(Act)> {};

// The timer is due while the actor naps.
constexpr Duration kPeriod = 1s;
constexpr Duration kNap = 1500ms;

struct Ticker : Actor<TickerApi> {
  Ticker(std::string kind, int* ticks) : kind_(std::move(kind)), ticks_(ticks) { Start(); }
  void Start() {
    if (kind_ == "After") id_ = After(kPeriod, Tick{});
    if (kind_ == "Every") id_ = Every(kPeriod, Tick{});
    if (kind_ == "FixedDelay") id_ = EveryWithFixedDelay(kPeriod, Tick{});
    if (kind_ == "FixedRate") id_ = EveryAtFixedRate(kPeriod, Tick{});
  }
  void On(const Tick&) { ++*ticks_; }
  Status On(const Nap&, Context& context) { return context.Sleep(kNap); }
  bool On(const Act& m) {
    if (m.what == "fail") throw std::runtime_error("failed");
    if (m.what == "pause") return PauseTimer(id_);
    if (m.what == "resume") return ResumeTimer(id_);
    const bool cancelled = Cancel(id_);
    if (m.what == "replace") Start();
    return cancelled;
  }
  const std::string kind_;
  int* const ticks_;
  TimerId id_ = 0;
};

class CancelledTickTest : public ::testing::TestWithParam<std::string> {
 protected:
  // Sends `what` to the napping actor, and lets a tick arrive behind it in the mailbox.
  void ActInFrontOfATick(const std::string& what) {
    ticker_.Tell(Nap{});
    ticker_.Tell(Act{what});
    Advance(kNap);
  }
  void Advance(Duration by) {
    system_.WaitUntilQuiet();
    clock_.AdvanceBy(by);
    system_.WaitUntilQuiet();
  }

  int ticks_ = 0;
  FakeClock clock_;
  System system_{SystemOptions{.name = "test", .workers = 1, .clock = &clock_}};
  Ref<TickerApi> ticker_ = system_.Spawn<Ticker>("ticker", GetParam(), &ticks_).value();
};

INSTANTIATE_TEST_SUITE_P(Timers, CancelledTickTest,
                         ::testing::Values("After", "Every", "FixedDelay", "FixedRate"),
                         [](const auto& timer) { return timer.param; });

TEST_P(CancelledTickTest, TheTickOfACancelledTimerIsNotHandled) {
  ActInFrontOfATick("cancel");
  Advance(kPeriod * 3);

  EXPECT_EQ(ticks_, 0);
  EXPECT_FALSE(ticker_.Ask(Act{"cancel"}).value()) << "it was cancelled before";
}

TEST_P(CancelledTickTest, TheTickOfAReplacedTimerIsNotHandled) {
  ActInFrontOfATick("replace");
  EXPECT_EQ(ticks_, 0);

  Advance(kPeriod);

  EXPECT_EQ(ticks_, 1);
}

TEST_P(CancelledTickTest, ATickFromBeforeARestartIsNotHandled) {
  ActInFrontOfATick("fail");
  Advance(kRestartBackoffMin);
  EXPECT_EQ(ticks_, 0);

  Advance(kPeriod);

  EXPECT_EQ(ticks_, 1);
}

TEST_P(CancelledTickTest, APausedTimerTicksOnePeriodAfterItIsResumed) {
  if (GetParam() == "After") return;  // a one-shot timer has ended when its tick is in the mailbox
  ActInFrontOfATick("pause");
  Advance(kPeriod * 3);
  EXPECT_EQ(ticks_, 0);

  EXPECT_TRUE(ticker_.Ask(Act{"resume"}).value());
  Advance(kPeriod);

  EXPECT_EQ(ticks_, 1);
}

}  // namespace
}  // namespace quern::cancelled_tick_test
