// Processes that compete for the view at the same moment.

#include "membership_world.h"

namespace quern::cluster {
namespace {

using ManyAtOnceTest = MembershipTest;

TEST_F(ManyAtOnceTest, OnlyOneOfTwoJoinersWithTheSameNameIsAdmitted) {
  Process& first = world_.Join("twin", seconds(30));
  Process& second = world_.Join("twin", seconds(30));

  time().RunFor(seconds(30));

  ASSERT_TRUE(first.joined.has_value() && second.joined.has_value());
  ASSERT_NE(first.joined->ok(), second.joined->ok());
  EXPECT_THAT((first.joined->ok() ? second : first).joined->ToString(),
              HasSubstr("ALREADY_EXISTS: join as twin: a live member at twin:1 has that name"));
}

TEST_F(ManyAtOnceTest, SixtyFourMembersLeaveWithinThreeSeconds) {
  ASSERT_TRUE(world_.Start(64));
  world_.store.SetLatency(milliseconds(1), milliseconds(5));
  const Time begin = time().Now();
  std::vector<Status> closed;

  for (const auto& process : world_.processes) {
    process->membership->Leave([&closed, &membership = *process->membership](const Status& left) {
      EXPECT_EQ(left, absl::OkStatus());
      membership.Close([&closed](const Status& status) { closed.push_back(status); });
    });
  }

  ASSERT_TRUE(Until([&] { return closed.size() == 64; }, seconds(60)));
  EXPECT_THAT(closed, ::testing::Each(absl::OkStatus()));
  EXPECT_LT(time().Now() - begin, seconds(3));
}

}  // namespace
}  // namespace quern::cluster
