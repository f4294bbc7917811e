// Views and leases that are garbage, of another schema, too large, or of another cluster.

#include "bad_values.h"
#include "membership_world.h"

namespace quern::cluster {
namespace {

class BadRecordTest : public MembershipTest {
 protected:
  void ReplaceLease(const remoting::ProcessId& process, const std::string& bytes) {
    Replace<v1::Lease>(Table::kLease, world_.LeaseKeyOf(process), bytes);
  }
  void ReplaceView(const std::string& bytes) {
    Replace<v1::View>(Table::kControl, view_key_, bytes);
  }

  // Returns the view of a cluster with so many members, which has a store of its own.
  static std::string ViewOfAnotherCluster(int members) {
    World other;
    other.last_number = 100;
    EXPECT_TRUE(other.Start(members));
    return other.Read<v1::View>(Table::kControl, other.keys.Key("view", "main"))
        .first.SerializeAsString();
  }

  const std::string view_key_ = world_.keys.Key("view", "main");

 private:
  template <typename M>
  void Replace(Table table, const std::string& key, const std::string& bytes) {
    world_.Overwrite(table, key, bytes, world_.Read<M>(table, key).second);
  }
};

TEST_F(BadRecordTest, MembersClaimNothingAfterTheViewOfAnotherClusterHasReplacedTheirs) {
  Process& a = world_.Joined("a");

  ReplaceView(ViewOfAnotherCluster(3));
  time().RunFor(seconds(30));

  EXPECT_EQ(a.frozen.code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_THAT(a.frozen.ToString(), HasSubstr("does not descend from"));
  EXPECT_EQ(Names(a.membership->view()), "a(active) ");
}

TEST_F(BadRecordTest, AJoinerEvictsTheMembersOfAnotherClustersView) {
  world_.Overwrite(Table::kControl, view_key_, ViewOfAnotherCluster(3), 0);

  Process& a = world_.Joined("a");
  time().RunFor(2 * world_.lease.length);

  EXPECT_EQ(Names(a.membership->view()), "a(active) ");
}

TEST_F(BadRecordTest, TheClosedLeaseOfAnotherProcessDoesNotEndAMemberThatStillServes) {
  Process& a = world_.Joined("a");
  Process& b = world_.Joined("b");
  v1::Lease foreign = world_.LeaseOf(b);
  foreign.set_process_id(std::string(16, 'x'));
  foreign.set_state(v1::Lease::STATE_CLOSED);
  world_.store.CutOff("b.lease", true);

  ReplaceLease(b.self.process_id, foreign.SerializeAsString());

  ASSERT_TRUE(Until([&] { return a.membership->view()->members.size() == 1; }, seconds(60)));
  EXPECT_THAT(world_.LeaseOf(b).evidence(), HasSubstr("did not move"));
}

class BadValueTest : public BadRecordTest, public ::testing::WithParamInterface<BadValue> {};
INSTANTIATE_TEST_SUITE_P(, BadValueTest, ::testing::ValuesIn(BadValues()),
                         ::testing::PrintToStringParamName());

TEST_P(BadValueTest, AJoinFailsAndNamesTheDamagedView) {
  world_.Overwrite(Table::kControl, view_key_, GetParam().bytes, 0);

  Process& a = world_.Join("a");
  time().RunFor(seconds(2));

  ASSERT_TRUE(a.joined.has_value());
  EXPECT_THAT(a.joined->ToString(),
              HasSubstr("DATA_LOSS: change view: the record " + view_key_ + " is damaged"));
}

TEST_P(BadValueTest, MembersServeWithADamagedViewButCannotChangeIt) {
  Process& a = world_.Joined("a");
  world_.Joined("b");

  ReplaceView(GetParam().bytes);
  time().RunFor(2 * world_.lease.length);
  Status left;
  a.membership->Leave([&](const Status& status) { left = status; });
  time().RunFor(seconds(1));

  EXPECT_GT(a.serving_until, time().Now());
  EXPECT_EQ(Names(a.membership->view()), "a(active) b(active) ");
  EXPECT_EQ(left.code(), absl::StatusCode::kDataLoss) << left;
}

TEST_P(BadValueTest, AMemberWithADamagedLeaseStopsServingAndLeavesTheView) {
  Process& a = world_.Joined("a");
  Process& b = world_.Joined("b");

  ReplaceLease(b.self.process_id, GetParam().bytes);
  time().RunFor(2 * world_.lease.renew_every);

  EXPECT_EQ(b.evicted, absl::AbortedError("lease of b: the record is not a lease of this process"));
  EXPECT_LT(b.serving_until, time().Now());
  EXPECT_EQ(Names(a.membership->view()), "a(active) ");
}

TEST_P(BadValueTest, ADeadMemberWithADamagedLeaseIsEvictedWithARecordOfTheUsualSize) {
  Process& a = world_.Joined("a");
  Process& b = world_.Joined("b");
  const remoting::ProcessId dead = b.self.process_id;
  world_.Kill(b);

  ReplaceLease(dead, GetParam().bytes);
  time().RunFor(world_.lease.length + 3 * world_.lease.renew_every);

  EXPECT_EQ(Names(a.membership->view()), "a(active) ");
  const v1::Lease lease = world_.Read<v1::Lease>(Table::kLease, world_.LeaseKeyOf(dead)).first;
  EXPECT_EQ(lease.state(), v1::Lease::STATE_EVICTED);
  EXPECT_LT(lease.ByteSizeLong(), 1000);
}

}  // namespace
}  // namespace quern::cluster
