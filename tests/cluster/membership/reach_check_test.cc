// Members of several machines that share a control plane.

#include "membership_world.h"
#include "quern/support/cause.h"

namespace quern::cluster {
namespace {

using ReachCheckTest = MembershipTest;

TEST_F(ReachCheckTest, AJoinFailsIfALoopbackMemberIsOnAnotherMachine) {
  world_.machine = "one";
  world_.Joined("a");
  world_.machine = "two";

  Process& b = world_.Join("b");
  b.probe = remoting::ProbeResult::kInconclusive;
  ASSERT_TRUE(Until([&] { return b.joined.has_value(); }, seconds(9)));

  EXPECT_TRUE(absl::IsFailedPrecondition(*b.joined)) << *b.joined;
  EXPECT_THAT(std::string(b.joined->message()),
              HasSubstr("join as b: member a at 127.0.0.1:1 is on another machine"));
}

TEST_F(ReachCheckTest, NodesOfTwoMachinesFormACluster) {
  world_.machine = "one";
  world_.host = "10.0.0.1";
  world_.Joined("a");
  world_.machine = "two";
  world_.host = "10.0.0.2";

  Process& b = world_.Join("b");
  ASSERT_TRUE(Until([&] { return b.joined.has_value(); }, seconds(5)));

  EXPECT_EQ(*b.joined, absl::OkStatus());
}

TEST_F(ReachCheckTest, AJoinFailsIfAMemberElsewhereCannotReachTheNewNode) {
  world_.machine = "one";
  world_.host = "10.0.0.1";
  world_.Joined("a");
  world_.machine = "two";
  world_.host = "127.0.0.1";

  Process& b = world_.Join("b");
  ASSERT_TRUE(Until([&] { return b.joined.has_value(); }, seconds(9)));

  EXPECT_TRUE(HasCause(*b.joined, quern::internal::ErrorCause::kOption, "listen"));
  EXPECT_EQ(support::WithoutCauses(*b.joined),
            absl::FailedPreconditionError(
                "join as b: member a at 10.0.0.1:1 is on another machine or in another container, "
                "and cannot reach this node at 127.0.0.1:2: let this node listen on 0.0.0.0:PORT "
                "([::]:PORT for IPv6), or on an address of the machine"));
}

TEST_F(ReachCheckTest, AJoinFailsIfAMemberElsewhereListensOnLoopback) {
  world_.machine = "one";
  world_.Joined("a");
  world_.machine = "two";
  world_.host = "10.0.0.2";

  Process& b = world_.Join("b");
  b.probe = remoting::ProbeResult::kInconclusive;
  ASSERT_TRUE(Until([&] { return b.joined.has_value(); }, seconds(9)));

  EXPECT_TRUE(absl::IsFailedPrecondition(*b.joined)) << *b.joined;
  EXPECT_THAT(std::string(b.joined->message()),
              HasSubstr("listens only there: let it listen on 0.0.0.0:PORT"));
}

TEST_F(ReachCheckTest, LoopbackOfAnotherNetworkNamespaceIsOnAnotherMachine) {
  world_.machine = "one";
  world_.network = "one/net:[1]";
  world_.Joined("a");
  world_.network = "one/net:[2]";

  Process& b = world_.Join("b");
  b.probe = remoting::ProbeResult::kInconclusive;
  ASSERT_TRUE(Until([&] { return b.joined.has_value(); }, seconds(9)));

  EXPECT_TRUE(absl::IsFailedPrecondition(*b.joined)) << *b.joined;
  EXPECT_THAT(std::string(b.joined->message()), HasSubstr("neither can reach the other"));
}

TEST_F(ReachCheckTest, AJoinWithoutTheKeyFailsIfAMemberListensBeyondLoopback) {
  world_.machine = "one";
  world_.host = "10.0.0.1";
  world_.Joined("a");
  world_.host = "127.0.0.1";
  world_.beyond_loopback = false;

  Process& b = world_.Join("b");
  b.probe = remoting::ProbeResult::kInconclusive;
  ASSERT_TRUE(Until([&] { return b.joined.has_value(); }, seconds(9)));

  EXPECT_TRUE(HasCause(*b.joined, quern::internal::ErrorCause::kNeedsKey));
  EXPECT_EQ(support::WithoutCauses(*b.joined),
            absl::FailedPreconditionError("join as b: member a at 10.0.0.1:1 can be "
                                          "reached only with the cluster's key"));
}

// Members in two containers, which may or may not share their network.
class SlowProbeTest : public MembershipTest {
 protected:
  Status JoinWhileAProbeTakes(Duration duration) {
    world_.machine = "one";
    world_.Joined("a");
    world_.machine = "another container of it";
    Process& b = world_.Join("b");
    b.probe_takes = duration;
    EXPECT_TRUE(Until([&] { return b.joined.has_value(); }, seconds(20)));
    return b.joined.value_or(absl::UnknownError("the join has not ended"));
  }
};

TEST_F(SlowProbeTest, AMemberThatAnswersSlowlyDoesNotFailTheJoin) {
  EXPECT_EQ(JoinWhileAProbeTakes(seconds(2)), absl::OkStatus());
}

TEST_F(SlowProbeTest, AMemberThatNeverAnswersIsNamedBeforeTheJoinTimesOut) {
  const Status joined = JoinWhileAProbeTakes(Duration::max());

  EXPECT_TRUE(absl::IsFailedPrecondition(joined)) << joined;
  EXPECT_THAT(std::string(joined.message()), HasSubstr("member a at 127.0.0.1:1"));
}

TEST_F(ReachCheckTest, MembersOfAPreviousBootDelayAJoinOnlyBriefly) {
  world_.machine = "one";
  for (const char* name : {"a", "b", "c"}) world_.Joined(name);
  for (const char* name : {"a", "b", "c"}) world_.Kill(*world_.FindNode(name));
  world_.machine = "one, started again";

  Process& d = world_.Join("d");
  ASSERT_TRUE(Until([&] { return d.joined.has_value(); }, seconds(6)));

  EXPECT_EQ(*d.joined, absl::OkStatus());
}

TEST_F(ReachCheckTest, ContainersThatShareTheirNetworkFormACluster) {
  world_.machine = "one";
  world_.Joined("a");
  world_.machine = "another container of it";

  Process& b = world_.Join("b");
  ASSERT_TRUE(Until([&] { return b.joined.has_value(); }, seconds(5)));

  EXPECT_EQ(*b.joined, absl::OkStatus());
}

}  // namespace
}  // namespace quern::cluster
