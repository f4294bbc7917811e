// Members whose leases have different lengths, and contradictory lease times.

#include "membership_world.h"
#include "quern/cluster/control_plane_limits.h"

namespace quern::cluster {
namespace {

using LeaseTimesTest = MembershipTest;

TEST_F(LeaseTimesTest, AMemberIsEvictedAfterItsOwnLeaseLength) {
  world_.proof_of_exit = false;
  Process& slow = world_.Joined("slow");  // 20 s
  world_.lease = LeaseTimes().DividedBy(20);
  world_.Joined("quick");  // 1 s
  Process& other = world_.Joined("other");
  time().RunFor(seconds(60));
  ASSERT_EQ(Names(other.membership->view()), "slow(active) quick(active) other(active) ");

  world_.Kill(slow);
  time().RunFor(seconds(18));
  EXPECT_EQ(Names(other.membership->view()), "slow(active) quick(active) other(active) ");
  time().RunFor(seconds(6));

  EXPECT_EQ(Names(other.membership->view()), "quick(active) other(active) ");
}

TEST_F(LeaseTimesTest, AnObserversLongLeaseDoesNotDelayAnEviction) {
  world_.proof_of_exit = false;
  Process& slow = world_.Joined("slow");
  world_.lease = LeaseTimes().DividedBy(20);
  Process& quick = world_.Joined("quick");
  time().RunFor(seconds(60));

  world_.Kill(quick);

  EXPECT_TRUE(Until([&] { return slow.membership->view()->members.size() == 1; }, seconds(12)));
}

TEST_F(LeaseTimesTest, AnUnknownLeaseLengthIsTakenFromTheObserver) {
  world_.proof_of_exit = false;
  world_.lease = LeaseTimes().DividedBy(2);
  Process& a = world_.Joined("a");
  Process& b = world_.Joined("b");
  const std::string key = world_.keys.Key("view", "main");
  auto [view, revision] = world_.Read<v1::View>(Table::kControl, key);
  EXPECT_EQ(view.members(1).lease_length_us(), 10'000'000u);
  view.mutable_members(1)->clear_lease_length_us();  // as an older node writes it
  view.set_version(view.version() + 1);
  view.set_parent_id(view.id());
  view.set_id(99);
  world_.Overwrite(Table::kControl, key, view.SerializeAsString(), revision);
  time().RunFor(seconds(30));
  ASSERT_EQ(Names(a.membership->view()), "a(active) b(active) ");

  world_.Kill(b);
  time().RunFor(seconds(8));
  EXPECT_EQ(a.membership->view()->members.size(), 2u);
  time().RunFor(seconds(6));

  EXPECT_EQ(Names(a.membership->view()), "a(active) ");
}

TEST_F(LeaseTimesTest, ContradictoryLeaseTimesAreRefused) {
  LeaseTimes times;
  times.length = seconds(10);
  world_.lease = times;

  Process& a = world_.Join("a");

  ASSERT_TRUE(a.joined.has_value());
  EXPECT_EQ(a.joined->code(), absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(std::string(a.joined->message()),
            "lease times: length, 10000 ms, must be longer than fence_at, 16000 ms, or others take "
            "over while this node still serves");
  times = LeaseTimes();
  times.renew_every = times.fence_at;
  EXPECT_THAT(std::string(times.Validate().message()), HasSubstr("renew_every"));
  times.renew_every = Duration::zero();
  EXPECT_FALSE(times.Validate().ok());
  EXPECT_TRUE(LeaseTimes().DividedBy(100).Validate().ok());
}

TEST_F(LeaseTimesTest, ALeaseThatNeverEndsIsRefused) {
  LeaseTimes times;
  times.length = kLeaseLengthMax;
  EXPECT_EQ(times.Validate(), absl::OkStatus());
  times.length = Duration::max();
  EXPECT_THAT(std::string(times.Validate().message()), HasSubstr("longer than a year"));
  times = LeaseTimes();
  times.renew_every = times.renew_timeout = Duration::max();
  EXPECT_THAT(std::string(times.Validate().message()), HasSubstr("renew_every"));
}

TEST_F(LeaseTimesTest, OutageMaxIsFromZeroToAYear) {
  EXPECT_EQ(LeaseTimes{.outage_max = Duration::zero()}.Validate(), absl::OkStatus());
  EXPECT_EQ(LeaseTimes{.outage_max = kLeaseLengthMax}.Validate(), absl::OkStatus());
  for (const Duration invalid : {Duration(-1), Duration::max()}) {
    EXPECT_THAT(LeaseTimes{.outage_max = invalid}.Validate().ToString(), HasSubstr("outage_max"));
  }
}

}  // namespace
}  // namespace quern::cluster
