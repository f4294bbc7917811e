// ScheduleTick, without a System.

#include "one_process.h"
#include "quern/schedules.h"

namespace quern::schedule_test {
namespace {

using namespace std::chrono_literals;
using Code = absl::StatusCode;
using testing::IsOk;
using testing::StatusIs;

TEST(ScheduleTickTest, ATickThatFailedIsNotMarked) {
  Marks marks;
  int applied = 0;
  const auto apply = [&](const ScheduleTick& tick) {
    EXPECT_THAT(tick.ApplyOnce(marks, [&] { ++applied; }), IsOk());
    return applied;
  };
  const ScheduleTick tick{.name = "x", .due = kStart};

  EXPECT_THAT(tick.ApplyOnce(marks, [] { return absl::AbortedError("no"); }),
              StatusIs(Code::kAborted));
  EXPECT_EQ(apply(tick), 1);
  EXPECT_EQ(apply(tick), 1);
  EXPECT_EQ(apply({.name = "x", .due = kStart - 1s}), 1);
  EXPECT_EQ(apply({.name = "y", .due = kStart}), 2);
}

}  // namespace
}  // namespace quern::schedule_test
