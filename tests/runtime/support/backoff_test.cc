#include "quern/support/backoff.h"

#include <gtest/gtest.h>

#include <set>

namespace quern::support {
namespace {

using namespace std::chrono_literals;

TEST(BackoffTest, DoublesUpToTheMaximumAndBeginsAgainAfterAReset) {
  Backoff backoff(10ms, 50ms);

  for (const Duration expected : {10ms, 20ms, 40ms, 50ms, 50ms})
    EXPECT_EQ(backoff.Next(), expected);
  backoff.Reset();

  EXPECT_EQ(backoff.Next(), 10ms);
}

TEST(BackoffTest, NeverOverflows) {
  EXPECT_EQ(Backoff(1h, Duration::max()).At(40), Duration::max());
  EXPECT_EQ(Backoff(1ns, 1s).At(INT64_MAX), 1s);
  EXPECT_EQ(Backoff(0s, 1s).At(100), 0s);
  EXPECT_EQ(Backoff(2s, 1s).At(-1), 1s);
}

TEST(BackoffTest, JitterSpreadsOverTheLastQuarter) {
  const auto random = SeededRandom(1);

  std::set<Duration> delays;
  for (int i = 0; i < 1000; ++i) delays.insert(Jittered(8ns, *random));

  EXPECT_EQ(delays, (std::set<Duration>{6ns, 7ns, 8ns}));
}

}  // namespace
}  // namespace quern::support
