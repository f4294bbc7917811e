// Schedules, marks and outboxes while the wall clock is wrong, and after its correction.

#include <set>

#include "schedule/recurrence.h"
#include "with_rows.h"

namespace quern::schedule_test::clock_steps {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::IsEmpty;
using testing::IsOk;
using ::testing::SizeIs;

constexpr Duration kYear = 24h * 365;

// Sets its own reminder.
struct Snooze {
  schedule::Timing timing;
};
struct SnoozerApi : Protocol<void(Snooze), void(ScheduleTick), Dues(GetDues)> {
  static constexpr std::string_view kKind = "snoozer";
};
struct Snoozer : Grain<SnoozerApi> {
  Status On(const Snooze& snooze) {
    const Status set = SetSchedule(Self(), "x", When(snooze.timing));
    return set.ok() ? data.Save() : set;
  }
  Status On(const ScheduleTick& tick) {
    Status applied = tick.ApplyOnce(data->marks, [&] { data->dues["x"].push_back(tick.due); });
    return applied.ok() ? data.Save() : applied;
  }
  Dues On(const GetDues&) { return data->dues; }

  State<DiaryData> data{this};
};

class ClockStepsTest : public WithRows {
 protected:
  ClockStepsTest() { StartOnANewStore(); }

  void Host() override {
    ASSERT_THAT(system_->Host<Diary>(), IsOk());
    ASSERT_THAT(system_->Host<Snoozer>(), IsOk());
    ASSERT_THAT(system_->Host<Till>(), IsOk());
    if (hosts_books_) {
      ASSERT_THAT(system_->Host<Book>(), IsOk());
    }
    ASSERT_THAT(HostSchedules(*system_), IsOk());
  }

  Ref<DiaryApi> diary() { return system_->Grain<DiaryApi>("d"); }
  WallTime Now() { return system_->clock().WallNow(); }
  void Set(const When& when, const ScheduleOptions& options = {}) {
    ASSERT_THAT(SetSchedule(diary(), "x", when, options), IsOk());
  }
  // Sets the clock, and lets the shards notice that.
  void Step(Duration by) {
    SetWall(Now() + by);
    system_->RunFor(7s);
  }
  // Lets hours pass, without the work of all their seconds.
  void Skip(std::chrono::hours hours) {
    for (; hours > 0h; --hours) Step(1h - 7s);
  }
  // Returns the due times of the ticks that are applied within the duration.
  std::vector<WallTime> AppliedWithin(Duration duration) {
    const size_t before = Applied().size();
    system_->RunFor(duration);
    const std::vector<WallTime> all = Applied();
    return {all.begin() + static_cast<ptrdiff_t>(before), all.end()};
  }
  std::vector<WallTime> Applied() { return diary().Ask(GetDues{}).value()["x"]; }

  bool hosts_books_ = true;
};

TEST_F(ClockStepsTest, EachKindOfRhythmContinuesAfterTheClockWasFarAhead) {
  for (const When& when : {When::Every(2s), When::Every(2s, kStart), When::Cron("*/2 * * * * *")}) {
    for (const Duration step : {Duration(10min), kYear}) {
      for (const bool restarts : {false, true}) {
        StartOnANewStore();
        Set(when);
        Step(step);

        restarts ? Start(kStart + 7s) : SetWall(Now() - step);
        system_->RunFor(5500ms);

        EXPECT_THAT(AppliedWithin(10s), SizeIs(5)) << when.ToString() << restarts;
      }
    }
  }
}

TEST_F(ClockStepsTest, ANightlyJobRunsInTheNightAfterTheCorrection) {
  Set(When::Cron("0 0 3 * * *"));
  Step(kYear);
  Step(-kYear);

  Skip(28h);

  EXPECT_THAT(Applied(), ElementsAre(kStart + kYear - 21h, kStart + 3h, kStart + 27h));
}

TEST_F(ClockStepsTest, AStepBackOfLessThanADayRepeatsNoNightlyJob) {
  for (const Duration step : {Duration(2min), Duration(1h), Duration(20h)}) {
    for (const MissedTicks missed : {MissedTicks::kDeliverLatest, MissedTicks::kDeliverAll}) {
      StartOnANewStore();
      Set(When::Cron("0 0 3 * * *"), {.missed = missed});
      Step(3h + 1min);

      Step(-step);
      Skip(45h);

      EXPECT_THAT(Applied(), ElementsAre(kStart + 3h, kStart + 27h));
    }
  }
}

TEST_F(ClockStepsTest, AClockThatWasFarBehindRepeatsNoJobAndEndsNoDelay) {
  Set(When::Cron("0 0 3 * * *"));
  ASSERT_THAT(SetSchedule(diary(), "later", When::After(48h)), IsOk());
  Skip(4h);
  Step(-kYear);

  Start(kStart + 5h);
  Skip(44h);

  EXPECT_THAT(diary().Ask(GetDues{}).value(),
              (Dues{{"later", {kStart + 48h}}, {"x", {kStart + 3h, kStart + 27h}}}));
}

TEST_F(ClockStepsTest, ADelayThatWasSetByAClockFarAheadBeginsAnew) {
  Step(kYear);
  Set(When::After(1h));
  Step(-kYear);

  EXPECT_THAT(AppliedWithin(59min), IsEmpty());
  EXPECT_THAT(AppliedWithin(2min), SizeIs(1));
}

TEST_F(ClockStepsTest, AReminderIsAppliedAfterOneOfItsNameFromAClockThatWasAhead) {
  for (const Duration step : {Duration(100s), kYear}) {
    StartOnANewStore();
    Step(step);
    Set(When::After(1s));
    ASSERT_THAT(AppliedWithin(2s), SizeIs(1));
    Step(-step);

    Set(When::After(1min));

    EXPECT_THAT(AppliedWithin(2min), SizeIs(1));
  }
}

TEST_F(ClockStepsTest, FixedTimesThatDeliverAllContinueAfterTheTicksThatCameEarly) {
  for (const When& when : {When::Cron("0 0 3 * * *"), When::Every(24h, kStart + 3h)}) {
    for (const bool restarts : {false, true}) {
      StartOnANewStore();
      Set(when, {.missed = MissedTicks::kDeliverAll});
      Step(30 * 24h);
      ASSERT_THAT(Applied(), SizeIs(30));

      restarts ? Start(kStart + 7s) : Step(-30 * 24h);
      Skip(28h);
      Step(30 * 24h);

      const std::vector<WallTime> all = Applied();
      EXPECT_THAT(std::vector(all.begin() + 30, all.end()),
                  ElementsAre(kStart + 30 * 24h + 3h, kStart + 31 * 24h + 3h));
    }
  }
}

TEST_F(ClockStepsTest, TicksThatCameEarlyAreLeftOutAtTheirRightTime) {
  for (const When& when : {When::Every(2s), When::Every(2s, kStart), When::Cron("*/2 * * * * *")}) {
    for (const bool restarts : {false, true}) {
      StartOnANewStore();
      Set(when);
      Step(10min);
      system_->RunFor(13s);

      restarts ? Start(kStart + 20s) : SetWall(Now() - 10min);
      system_->RunFor(11min);

      const std::vector<WallTime> all = Applied();
      EXPECT_THAT(std::set(all.begin(), all.end()), SizeIs(all.size())) << when.ToString();
      EXPECT_GE(all.size(), 325);
      EXPECT_GE(all.back(), Now() - 2s);
    }
  }
}

TEST_F(ClockStepsTest, AClockThatStaysBehindRepeatsNoJob) {
  Set(When::Cron("0 0 3 * * *"));
  Skip(52h);

  Step(-50h);
  Skip(74h);

  EXPECT_THAT(Applied(), ElementsAre(kStart + 3h, kStart + 27h, kStart + 51h, kStart + 75h));
}

TEST_F(ClockStepsTest, AnEarlyTickIsAppliedOnceIfItsConfirmationIsLost) {
  Set(When::Cron("0 0 3 * * *"));
  store_->away = "quern.schedules.page";
  Step(52h);
  ASSERT_THAT(Applied(), ElementsAre(kStart + 51h));

  Start(kStart + 7s);
  Skip(76h);

  EXPECT_THAT(Applied(), ElementsAre(kStart + 51h, kStart + 3h, kStart + 27h, kStart + 75h));
}

TEST_F(ClockStepsTest, AReminderThatBeginsAnewIsAppliedOnceIfItsConfirmationIsLost) {
  Step(kYear);
  ASSERT_THAT(system_->Grain<SnoozerApi>("s").Ask(Snooze{When::After(1min).timing()}), IsOk());
  store_->away = "quern.schedules.page";
  system_->RunFor(61s);

  Start(kStart + 2min);
  system_->RunFor(3min);

  EXPECT_THAT(system_->Grain<SnoozerApi>("s").Ask(GetDues{}).value()["x"], SizeIs(1));
  EXPECT_THAT(ListSchedules(system_->Grain<SnoozerApi>("s")).value(), IsEmpty());
}

TEST_F(ClockStepsTest, AReminderThatCameEarlyIsNotAppliedWhenItIsSetAgain) {
  const Ref<SnoozerApi> snoozer = system_->Grain<SnoozerApi>("s");
  const auto ring_at = [&](WallTime time) {
    ASSERT_THAT(snoozer.Ask(Snooze{When::At(time).timing()}), IsOk());
  };
  ring_at(kStart + 2h);
  Step(3h);
  Step(-3h);

  ring_at(kStart + 1h);
  Step(1h);
  ring_at(kStart + 2h);
  Step(1h);

  EXPECT_THAT(snoozer.Ask(GetDues{}).value()["x"], ElementsAre(kStart + 2h, kStart + 1h));
}

TEST_F(ClockStepsTest, SchedulesOfColdPagesContinue) {
  Step(kYear);
  for (int i = 0; i < 200; ++i) {
    ASSERT_THAT(SetSchedule(diary(), std::to_string(i), When::Every(1h)), IsOk());
  }
  system_->RunFor(5min);

  Start(kStart + 5min);
  system_->RunFor(1h);

  EXPECT_THAT(diary().Ask(GetDues{}).value(), SizeIs(200));
}

TEST_F(ClockStepsTest, AnOutboxThatWasSavedByAClockFarAheadIsWoken) {
  for (const bool has_rows : {false, true}) {
    hosts_books_ = false;
    StartOnANewStore(has_rows);
    Step(kYear);
    ASSERT_THAT(system_->Grain<TillApi>("t").Ask(Sell{}), IsOk());
    system_->RunFor(1min);
    hosts_books_ = true;

    Start(kStart + 2min);
    system_->RunFor(15s);
    EXPECT_EQ(system_->Grain<BookApi>("main").Ask(GetSales{}).value()["t"], UpTo(1));
    ASSERT_THAT(system_->Grain<TillApi>("t").Ask(Sell{}), IsOk());
    system_->RunFor(1s);

    EXPECT_EQ(system_->Grain<BookApi>("main").Ask(GetSales{}).value()["t"], UpTo(2));
  }
}

TEST(ZoneRulesTest, ADueTimeOfFormerRulesMovesToTheTickOfItsDay) {
  const auto rule = schedule::Recurrence::Of(When::Cron("0 0 3 * * *").timing()).value();

  for (const Duration former : {2h, 3h, 4h}) EXPECT_EQ(rule.Nearest(kStart + former), kStart + 3h);
}

}  // namespace quern::schedule_test::clock_steps
