#include "schedule/wake_up_scan.h"

#include <algorithm>
#include <set>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/schedule/limits.h"
#include "schedule/clock_sweeps.h"

namespace quern::schedule::scan_test {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::SizeIs;

// The kind of a grain says what it does: "ends" its wake-up, "keeps" it, "fails" or "hangs".
class WakeUpScanTest : public ::testing::Test {
 protected:
  static constexpr WallTime kBegin{1000h};

  Moment Now() const { return {kBegin + passed_ + skew_, Time() + passed_}; }
  void Store(const std::string& kind, Duration due, size_t count = 1) {
    for (size_t i = 0; i < count; ++i) stored_.insert({kBegin + due, {kind, std::to_string(i)}});
  }

  WakeUpScan::Found Read(const internal::WakeUpRange& range) {
    ++reads_;
    if (!store_answers_) return absl::UnavailableError("the store is down");
    std::vector<internal::WakeUp> found;
    for (auto it = range.after.has_value() ? stored_.upper_bound(*range.after) : stored_.begin();
         it != stored_.end() && it->due <= range.due_by && found.size() < range.count_max; ++it) {
      found.push_back(*it);
    }
    loaded_ += found.size();
    return found;
  }

  void Answer(const WakeUpScan::Ask& ask) {
    const std::string& kind = ask.grain.kind;
    asked_[kind].push_back(passed_ / 1s);
    if (kind == "ends")
      std::erase_if(stored_, [&](const auto& one) { return one.id == ask.grain; });
    if (kind != "hangs")
      scan_.OnAnswer(ask, kind == "fails" ? absl::UnavailableError("") : Status());
  }

  void RunTo(Duration end) {
    for (;;) {
      while (const auto ask = scan_.NextAsk(Now().steady)) Answer(*ask);
      if (const auto read = scan_.NextRead(Now())) {
        scan_.OnRead(read->pass, Read(read->range), Now());
        continue;
      }
      if (passed_ == end) return;
      passed_ = std::min(end, scan_.NextEvent() - Time());
    }
  }

  Duration passed_{};
  Duration skew_{};
  WakeUpScan scan_{Now()};
  std::set<internal::WakeUp> stored_;
  bool store_answers_ = true;
  size_t reads_ = 0;
  size_t loaded_ = 0;
  std::map<std::string, std::vector<int64_t>> asked_;  // seconds, by kind
};

TEST_F(WakeUpScanTest, WakesAtTheDueTimeAndAgainWhileItStaysDue) {
  Store("keeps", 32s);
  Store("ends", 47s);

  RunTo(65s);

  EXPECT_THAT(asked_["keeps"], ElementsAre(32, 42, 52, 62));
  EXPECT_THAT(asked_["ends"], ElementsAre(47));
}

TEST_F(WakeUpScanTest, AStartWakesTheOutboxesOfACrashAtOnce) {
  Store("ends", kOutboxWakeEvery, 3 * kWakeUpsPerRead);

  RunTo(0s);

  EXPECT_THAT(stored_, IsEmpty());
}

TEST_F(WakeUpScanTest, DistantWakeUpsAreNotLoadedAndAnIdleScanHasOneCursor) {
  Store("keeps", 720h, 1000);
  Store("ends", 0s);

  RunTo(1h);

  EXPECT_EQ(loaded_, 1);
  EXPECT_LE(reads_, 1h / kWakeUpReadEvery + 2);
}

TEST_F(WakeUpScanTest, AWakeUpThatEndsJustBeforeItsTimeWakesNoGrain) {
  Store("keeps", 34s);
  RunTo(33s);

  stored_.clear();
  RunTo(1min);

  EXPECT_THAT(asked_, IsEmpty());
}

TEST_F(WakeUpScanTest, FindsAWakeUpBehindItsCursorAfterTheClockWasSetBack) {
  Store("keeps", 20s);
  RunTo(21s);

  skew_ = -1h;
  Store("ends", 25s - 1h);
  RunTo(1min);

  EXPECT_THAT(asked_["ends"], ElementsAre(30));
}

TEST_F(WakeUpScanTest, GrainsThatHangArePacedAndDelayNoLaterWakeUp) {
  Store("hangs", 0s, 40 * kWakeUpsUnderWayMax);
  Store("ends", 25s);

  RunTo(0s);
  EXPECT_THAT(asked_["hangs"], SizeIs(kWakeUpsUnderWayMax));
  RunTo(35s);

  EXPECT_THAT(asked_["ends"], ElementsAre(25));
  EXPECT_GE(asked_["hangs"].size(), 80 * kWakeUpsUnderWayMax);
}

TEST_F(WakeUpScanTest, CountsLastingFailuresUpToItsLimitUntilTheirWakeUpsEnd) {
  Store("fails", 0s, kWakeUpsFailingMax + 1);
  RunTo(1min);
  EXPECT_EQ(scan_.CountFailing(5), kWakeUpsFailingMax);

  stored_.clear();
  Store("keeps", 0s);
  RunTo(2min);

  EXPECT_EQ(scan_.CountFailing(1), 0);
}

TEST_F(WakeUpScanTest, ContinuesAfterAnOutageOfTheStore) {
  Store("keeps", 0s);
  Store("ends", 30s);
  RunTo(1s);

  store_answers_ = false;
  RunTo(59s);
  store_answers_ = true;
  RunTo(61s);

  EXPECT_THAT(asked_["keeps"], ElementsAre(0, 60));
  EXPECT_THAT(asked_["ends"], ElementsAre(60));
}

TEST_F(WakeUpScanTest, ASweepWakesEachGrainOnceHoweverLateItIsDue) {
  Store("keeps", 1000h, 2 * kWakeUpsPerRead + 1);
  RunTo(1min);
  ASSERT_THAT(asked_["keeps"], IsEmpty());

  scan_.BeginSweep(Now());
  RunTo(1h);

  EXPECT_THAT(asked_["keeps"], SizeIs(2 * kWakeUpsPerRead + 1));
}

// Returns the minutes of the sweeps in a day, after a report that is so far ahead.
std::vector<int64_t> SweepsAfter(Duration ahead, std::optional<int64_t>& mark) {
  constexpr WallTime kBegin{1000h};
  ClockSweeps sweeps;
  std::vector<int64_t> minutes;
  std::optional<int64_t> report = Nanoseconds(kBegin + ahead);
  for (Duration passed{}; passed < 24h; passed += 5s) {
    if (sweeps.Advance({kBegin + passed, Time() + passed}, std::exchange(report, {}), mark).sweeps)
      minutes.push_back(passed / 1min);
  }
  return minutes;
}

TEST(ClockSweepsTest, ClocksThatAgreeCauseNoSweep) {
  std::optional<int64_t> mark;

  EXPECT_THAT(SweepsAfter(30s, mark), IsEmpty());
}

TEST(ClockSweepsTest, SweepsEndWhenTheTimeOfTheMarkHasCome) {
  std::optional<int64_t> mark;

  EXPECT_THAT(SweepsAfter(10min, mark), ElementsAre(0, 0, 0, 1, 3, 7));
}

TEST(ClockSweepsTest, AMarkThatIsYearsAheadIsForgotten) {
  std::optional<int64_t> mark;

  EXPECT_EQ(SweepsAfter(50'000h, mark).back(), 255);
  EXPECT_EQ(mark, std::nullopt);
}

}  // namespace quern::schedule::scan_test
