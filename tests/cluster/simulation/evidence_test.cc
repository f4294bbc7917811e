// Only positive evidence shortens a lease. Times are a tenth of the default.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>

#include "fault_injection.h"
#include "outage_world.h"

namespace quern::testing {
namespace evidence_test {

using namespace std::chrono_literals;
using cluster::internal::ProtocolFault;
using ::testing::HasSubstr;

std::string With(ProtocolFault bug, std::string (*scenario)()) {
  cluster::internal::injected = bug;
  std::string violations = scenario();
  cluster::internal::injected = ProtocolFault::kNone;
  return violations;
}

Status Down(OutageWorld& world, const std::string& asked, const std::string& node, bool exited) {
  std::optional<Status> result;
  world.node(asked).membership().Down(node, exited, [&](const Status& status) { result = status; });
  EXPECT_TRUE(world.RunUntil([&] { return result.has_value(); }, 5s));
  return result.value_or(absl::UnknownError("no answer"));
}

Duration TimeUntilRemoved(OutageWorld& world, const std::string& observer,
                          const std::string& node) {
  const remoting::ProcessId process = world.ViewOf(observer).FindNode(node)->process_id;
  return world.TimeUntil([&] { return world.ViewOf(observer).Find(process) == nullptr; });
}

std::string RejectedNode() {
  OutageWorld world({"a", "b", "c"});
  world.CutOff({"c"});
  for (const char* const other : {"a", "b"}) world.net().Reject("c", other);
  world.RunFor(5s);
  return world.Finish();
}

TEST(EvidenceTest, AFirewallThatResetsGivesNoSecondOwner) {
  EXPECT_EQ(RejectedNode(), "");
  EXPECT_THAT(With(ProtocolFault::kRefusalIsExit, RejectedNode), HasSubstr("may still serve"));
}

TEST(EvidenceTest, TrustInResetsDoesNotOverrideAPeerLease) {
  OutageWorld world({"a", "b", "c", "d", "e"}, {.exit_provable = true});
  world.CutOff({"a", "b", "c"});
  for (const char* const name : {"a", "b", "c"}) {
    for (const char* const other : {"d", "e"}) world.net().Reject(name, other);
  }

  EXPECT_TRUE(world.ServeFor({"a", "b", "c"}, 5s));
  EXPECT_EQ(world.ViewOf("d").members.size(), 5u);
  EXPECT_EQ(world.Finish(), "");
}

TEST(EvidenceTest, TrustInResetsReplacesACrashedMinorityAtOnce) {
  OutageWorld world({"a", "b", "c"}, {.exit_provable = true});
  world.options().new_hosts = true;

  for (int round = 0; round < 3; ++round) {
    world.Kill("c");
    EXPECT_LT(TimeUntilRemoved(world, "a", "c"), 100ms) << round;
    ASSERT_TRUE(world.Start({"c"}));
  }
}

std::string MajorityReplacedByForce() {
  OutageWorld world({"a", "b", "c"});
  world.CutOff({"a", "b"});
  world.Split({"a", "b"}, {"c", "new-a", "new-b"});
  world.BootTwin("new-a", "a");
  world.BootTwin("new-b", "b");
  EXPECT_LT(world.TimeUntil([&] { return world.node("new-a").IsServing(); }), 12s);
  world.Kill("a");
  world.Kill("b");
  return world.Finish();
}

TEST(EvidenceTest, AnEqualHostNameProvesNothing) {
  EXPECT_EQ(MajorityReplacedByForce(), "");
  EXPECT_THAT(With(ProtocolFault::kEqualHostIsExit, MajorityReplacedByForce),
              HasSubstr("may still serve"));
}

TEST(EvidenceTest, ASuccessorOnTheSameKernelProvesTheExit) {
  OutageWorld world({"a", "b", "c"});

  world.Boot("b");
  world.Boot("c");

  EXPECT_LT(world.TimeUntilQuiet(), 600ms);
  EXPECT_EQ(world.Finish(), "");
}

TEST(EvidenceTest, AClusterThatRestartsElsewhereServesWithinTwoMinutes) {
  OutageWorld world({"a", "b", "c", "d", "e"});
  for (const char* const name : {"d", "e"}) world.Kill(name);
  world.options().new_hosts = true;

  for (const char* const name : {"a", "b", "c"}) world.Boot(name);

  EXPECT_LT(world.TimeUntilQuiet(), 12s);
  EXPECT_EQ(world.Finish(), "");
}

// ---- An operator's word

TEST(DownTest, ADeclaredExitEndsAnEvictionThatWaits) {
  OutageWorld world({"a", "b", "c"});
  world.Kill("b");
  world.Kill("c");
  world.RunFor(3500ms);
  ASSERT_EQ(world.node("a").health().waiting_evictions.size(), 2u);
  EXPECT_GT(world.node("a").health().waiting_evictions[0].at_most, 6s);

  EXPECT_EQ(Down(world, "a", "b", true), absl::OkStatus());
  EXPECT_EQ(Down(world, "a", "c", true), absl::OkStatus());

  EXPECT_LT(world.TimeUntilQuiet(), 200ms);
  world.RunFor(300ms);
  EXPECT_THAT(world.node("a").health().waiting_evictions, ::testing::IsEmpty());
}

TEST(DownTest, ADeclaredExitIsRefusedForAMemberThatShowsLife) {
  OutageWorld world({"a", "b", "c"});
  world.Split({"a"}, {"c"});

  EXPECT_THAT(Down(world, "a", "a", true).ToString(), HasSubstr("it is the node that was asked"));
  EXPECT_THAT(Down(world, "a", "b", true).ToString(), HasSubstr("it answers"));
  EXPECT_THAT(Down(world, "a", "c", true).ToString(), HasSubstr("it renews its lease"));
  EXPECT_TRUE(absl::IsNotFound(Down(world, "a", "d", true)));
  EXPECT_EQ(world.counts().evictions, 0u);
}

TEST(DownTest, AMemberThatReachesTheStoreLeavesAtItsNextRenewal) {
  OutageWorld world({"a", "b", "c"});

  EXPECT_EQ(Down(world, "a", "c", false), absl::OkStatus());

  EXPECT_LT(TimeUntilRemoved(world, "a", "c"), 300ms);
  EXPECT_EQ(world.Finish(), "");
}

TEST(DownTest, ARevokedLeaseIsWaitedOutAndSoIsThePeerLease) {
  for (const bool has_majority : {false, true}) {
    OutageWorld world({"a", "b", "c"});
    const OutageWorld::Names group = {"c", has_majority ? "b" : "c"};
    world.CutOff(group);
    world.Split(group, {"a", has_majority ? "a" : "b"});

    EXPECT_EQ(Down(world, "a", "c", false), absl::OkStatus());

    EXPECT_GE(TimeUntilRemoved(world, "a", "c"), has_majority ? 6s : 2s);
    EXPECT_EQ(world.Finish(), "");
  }
}

}  // namespace evidence_test
}  // namespace quern::testing
