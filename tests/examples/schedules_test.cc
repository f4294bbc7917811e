// The examples of quern/schedules.h and docs/use/schedules.md.

#include "quern/schedules.h"

#include <chrono>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/quern.h"
#include "quern/runtime/metrics.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/step_system.h"

namespace schedules_example {
namespace {

using quern::testing::IsOk;

struct ReportApi : quern::Protocol<void(quern::ScheduleTick)> {
  static constexpr std::string_view kKind = "report";
};

struct Runs {
  int64_t count = 0;
  quern::Marks marks;
};
struct Report : quern::Grain<ReportApi> {
  quern::Status On(const quern::ScheduleTick& tick) {
    quern::Status applied = tick.ApplyOnce(runs->marks, [&] { ++runs->count; });
    return applied.ok() ? runs.Save() : applied;
  }
  quern::State<Runs> runs{this};
};

TEST(SchedulesExample, ANightlyJobIsSetAndCancelled) {
  quern::testing::StepSystem system;
  ASSERT_THAT(system.Host<Report>(), IsOk());

  quern::Status hosted = quern::HostSchedules(system);   // in a cluster: quern::SchedulesKind()
  const auto report = system.Grain<ReportApi>("sales");  // lists void(quern::ScheduleTick)
  const auto at_three = quern::When::Cron("0 0 3 * * *", "Europe/Berlin");
  quern::Status set = quern::SetSchedule(report, "nightly", at_three);
  quern::Status cancelled = quern::CancelSchedule(report, "nightly");

  EXPECT_THAT((std::vector{hosted, set, cancelled}), testing::Each(IsOk()));
  ASSERT_THAT(quern::SetSchedule(report, "now", quern::When::After({})), IsOk());
  system.RunFor(std::chrono::seconds(1));
  EXPECT_EQ(system.Metrics().Value(quern::metric_names::kTicksConfirmed), 1);
}

}  // namespace
}  // namespace schedules_example
