#include "calls/search_gate.h"

#include <chrono>
#include <deque>
#include <memory>
#include <utility>

#include <gtest/gtest.h>

#include "quern/testing/fake_clock.h"

namespace quern::cluster {
namespace {

using namespace std::chrono_literals;

// An executor that needs 1 ms for each step of a search.
class SearchGateTest : public ::testing::Test, private Executor {
 protected:
  static constexpr int kSteps = 4;  // so it serves 250 searches per second

  void Ask(Duration timeout) {
    const Time deadline = TimeAfter(clock_.Now(), timeout);
    gate_->Admits(deadline) ? Step(kSteps, deadline) : void(++refused_);
  }

  void Run(int asks_per_second, Duration length, Duration timeout) {
    for (int milli = 1, sent = 0; milli <= length / 1ms; ++milli) {
      for (; sent < milli * asks_per_second / 1'000; ++sent) Ask(timeout);
      clock_.AdvanceBy(1ms);
      for (has_worked_ = false; !has_worked_ && !posted_.empty(); posted_.pop_front())
        posted_.front()();
    }
  }

  int in_time_ = 0;
  int late_ = 0;
  int refused_ = 0;

 private:
  void Step(int left, Time deadline) {
    Post([this, left, deadline] {
      has_worked_ = true;
      left > 1 ? Step(left - 1, deadline) : void(++(clock_.Now() < deadline ? in_time_ : late_));
    });
  }
  void Post(Closure closure) override { posted_.push_back(std::move(closure)); }
  TimerId PostAfter(Duration, Closure) override { return 0; }
  bool Cancel(TimerId) override { return false; }

  testing::FakeClock clock_;
  std::deque<Closure> posted_;
  bool has_worked_ = false;
  std::shared_ptr<SearchGate> gate_ =
      std::make_shared<SearchGate>(static_cast<Executor&>(*this), clock_);
};

TEST_F(SearchGateTest, AnOverloadedExecutorEndsItsSearchesInTime) {
  for (const int rate : {500, 2'500}) {
    Run(rate, 10s, 5s);
    in_time_ = late_ = 0;
    Run(rate, 10s, 5s);
    EXPECT_GE(in_time_, 2'000) << rate;
    EXPECT_EQ(late_, 0) << rate;
  }
}

TEST_F(SearchGateTest, ABurstIsAdmitted) {
  for (int i = 0; i < 1'000; ++i) Ask(5s);
  Run(0, 5s, 5s);
  EXPECT_EQ(in_time_, 1'000);
}

TEST_F(SearchGateTest, TheLimitEndsWithTheOverload) {
  Run(2'500, 10s, 5s);
  Run(100, 3s, 5s);
  refused_ = 0;
  for (int i = 0; i < 500; ++i) Ask(5s);
  EXPECT_EQ(refused_, 0);
}

}  // namespace
}  // namespace quern::cluster
