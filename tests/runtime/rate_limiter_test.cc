#include "quern/runtime/rate_limiter.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <thread>
#include <utility>

#include "quern/quern.h"
#include "quern/testing/fake_clock.h"

namespace quern {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using testing::FakeClock;

struct Work {
  Duration patience;
  int64_t permits = 1;
};
struct Done {};
struct LimitedCallerApi : Protocol<void(Work), int(Done)> {};

// Acquires permits in its handler, and counts how often it succeeded.
struct LimitedCaller : Actor<LimitedCallerApi> {
  explicit LimitedCaller(RateLimiter* limiter) : limiter_(limiter) {}
  Status On(const Work& m) {
    Status let = limiter_->Acquire(m.patience, m.permits);
    if (let.ok()) ++done_;
    if (absl::IsCancelled(let)) limiter_ = nullptr;
    return let;
  }
  int On(const Done&) { return done_; }
  RateLimiter* limiter_;
  int done_ = 0;
};

// Appends its name to a text when it gets a permit.
struct Signer : Actor<LimitedCallerApi> {
  Signer(RateLimiter* limiter, std::string* served, char name)
      : limiter_(limiter), served_(served), name_(name) {}
  void On(const Work& m) {
    if (limiter_->Acquire(m.patience).ok()) served_->push_back(name_);
  }
  int On(const Done&) { return 0; }
  RateLimiter* limiter_;
  std::string* served_;
  char name_;
};

class RateLimiterTest : public ::testing::Test {
 protected:
  std::unique_ptr<RateLimiter> Make(RateLimiterOptions options) {
    return RateLimiter::New(clock_, options).value();
  }
  int Taken(RateLimiter& limiter) {
    int taken = 0;
    while (limiter.TryAcquire()) ++taken;
    return taken;
  }
  void Advance(Duration d) {
    system_.WaitUntilQuiet();
    clock_.AdvanceBy(d);
    system_.WaitUntilQuiet();
  }

  FakeClock clock_;
  System system_{SystemOptions{.name = "test", .workers = 2, .clock = &clock_}};
};

TEST_F(RateLimiterTest, StartsFullAndRefillsAtItsRateUpToTheBurst) {
  auto limiter = Make({.permits = 10, .per = seconds(1), .burst = 3});

  EXPECT_EQ(Taken(*limiter), 3);
  clock_.AdvanceBy(milliseconds(99));
  EXPECT_EQ(Taken(*limiter), 0);
  clock_.AdvanceBy(milliseconds(1));
  EXPECT_EQ(Taken(*limiter), 1);
  clock_.AdvanceBy(std::chrono::hours(1000));
  EXPECT_EQ(Taken(*limiter), 3);
}

TEST_F(RateLimiterTest, NoPermitIsLostByRounding) {
  auto limiter = Make({.permits = 3, .per = seconds(1), .burst = 2});
  int taken = Taken(*limiter);

  for (int i = 0; i < 10'000; ++i) {
    clock_.AdvanceBy(milliseconds(1));
    taken += Taken(*limiter);
  }

  EXPECT_EQ(taken, 2 + 30);
}

TEST_F(RateLimiterTest, TryAcquireTakesAllRequestedPermitsOrNone) {
  auto limiter = Make({.permits = 5});

  EXPECT_TRUE(limiter->TryAcquire(3));
  EXPECT_FALSE(limiter->TryAcquire(3));
  EXPECT_TRUE(limiter->TryAcquire(2));
  EXPECT_FALSE(limiter->TryAcquire(6));
  EXPECT_FALSE(limiter->TryAcquire(0));
}

TEST_F(RateLimiterTest, AcquireWaitsInOrderWithoutBlockingTheWorker) {
  auto limiter = Make({.permits = 1, .per = seconds(1), .burst = 1});
  auto a = system_.Spawn<LimitedCaller>("a", limiter.get()).value();
  auto b = system_.Spawn<LimitedCaller>("b", limiter.get()).value();
  ASSERT_TRUE(limiter->TryAcquire());

  a.Tell(Work{seconds(10)});
  system_.WaitUntilQuiet();
  b.Tell(Work{seconds(10)});
  Advance(milliseconds(999));
  EXPECT_FALSE(limiter->TryAcquire());
  Advance(milliseconds(1));
  EXPECT_EQ(a.Ask(Done{}).value(), 1);
  Advance(seconds(1));

  EXPECT_EQ(b.Ask(Done{}).value(), 1);
}

TEST_F(RateLimiterTest, AcquireFailsAtOnceIfThePermitWouldComeTooLate) {
  auto limiter = Make({.permits = 1, .per = seconds(1), .burst = 1});
  auto caller = system_.Spawn<LimitedCaller>("caller", limiter.get()).value();
  ASSERT_TRUE(limiter->TryAcquire());

  const Status late = caller.Ask(Work{milliseconds(999)});

  EXPECT_EQ(late.code(), absl::StatusCode::kResourceExhausted);
  clock_.AdvanceBy(seconds(1));
  EXPECT_TRUE(limiter->TryAcquire());
}

TEST_F(RateLimiterTest, TheDeadlineOfTheAskLimitsTheWait) {
  auto limiter = Make({.permits = 1, .per = seconds(10), .burst = 1});
  auto caller = system_.Spawn<LimitedCaller>("caller", limiter.get()).value();
  ASSERT_TRUE(limiter->TryAcquire());

  EXPECT_EQ(caller.Ask(Work{seconds(60)}, seconds(5)).code(), absl::StatusCode::kResourceExhausted);
}

TEST_F(RateLimiterTest, AStopCancelsTheWaitAndReturnsThePermits) {
  auto limiter = Make({.permits = 2, .per = seconds(1), .burst = 2});
  auto caller = system_.Spawn<LimitedCaller>("caller", limiter.get()).value();
  ASSERT_TRUE(limiter->TryAcquire(2));
  caller.Tell(Work{seconds(10), 2});
  Advance(milliseconds(500));

  caller.Stop();
  Advance(milliseconds(500));

  EXPECT_TRUE(limiter->TryAcquire(2));
}

TEST_F(RateLimiterTest, CallersBehindStoppedOnesMoveUpAndKeepRateAndOrder) {
  auto limiter = Make({.permits = 1, .per = seconds(1), .burst = 1});
  ASSERT_TRUE(limiter->TryAcquire());
  std::string served;
  const auto line_up = [&](char name) {
    auto caller = system_.Spawn<Signer>(std::string(1, name), limiter.get(), &served, name).value();
    caller.Tell(Work{seconds(60)});
    system_.WaitUntilQuiet();
    return caller;
  };
  const Ref<LimitedCallerApi> callers[] = {line_up('a'), line_up('b'), line_up('c'), line_up('d'),
                                           line_up('e')};

  for (const int stopped : {0, 2, 4}) callers[stopped].Stop();
  system_.WaitUntilQuiet();
  line_up('f');
  line_up('g');
  std::string by_second;
  for (int i = 0; i < 4; ++i) {
    Advance(seconds(1));
    by_second.append(std::exchange(served, {})).push_back('|');
  }

  EXPECT_EQ(by_second, "b|d|f|g|");
  EXPECT_FALSE(limiter->TryAcquire());
  system_.Stop();
}

TEST_F(RateLimiterTest, APlainThreadCannotWaitByAManualClock) {
  auto limiter = Make({.permits = 1});

  EXPECT_TRUE(limiter->Acquire(seconds(1)).ok());
  EXPECT_EQ(limiter->Acquire(seconds(1)).code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_EQ(limiter->Acquire(seconds(1), 2).code(), absl::StatusCode::kInvalidArgument);
}

TEST_F(RateLimiterTest, PlainThreadsWaitByTheSystemsClock) {
  constexpr Duration kPer = std::chrono::microseconds(100);
  const Time began = SystemClock().Now();
  const auto limiter = RateLimiter::New(SystemClock(), {.per = kPer}).value();
  const auto take = [&] {
    for (int i = 0; i < 20; ++i)
      EXPECT_EQ(limiter->Acquire(std::chrono::hours(1)), absl::OkStatus());
  };

  std::thread other(take);
  take();
  other.join();

  EXPECT_GE(SystemClock().Now() - began, 39 * kPer);
}

TEST_F(RateLimiterTest, AQuotaMayBeAMillionPerDay) {
  auto limiter = Make({.permits = 1'000'000, .per = std::chrono::hours(24)});
  ASSERT_TRUE(limiter->TryAcquire(1'000'000));

  clock_.AdvanceBy(std::chrono::hours(6));

  EXPECT_TRUE(limiter->TryAcquire(250'000));
  EXPECT_FALSE(limiter->TryAcquire());
}

TEST_F(RateLimiterTest, RefusesInvalidOptions) {
  const auto code = [&](RateLimiterOptions options) {
    return RateLimiter::New(clock_, options).status().code();
  };

  EXPECT_EQ(code({.permits = 0}), absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(code({.per = Duration::zero()}), absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(code({.burst = -1}), absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(code({.permits = (int64_t{1} << 40) + 1}), absl::StatusCode::kInvalidArgument);
}

}  // namespace
}  // namespace quern
