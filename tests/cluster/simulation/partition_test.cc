// Network partitions between members that all reach the control plane. Times are a tenth of the default.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "outage_world.h"

namespace quern::testing {
namespace partition_test {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using Names = OutageWorld::Names;

Names Serving(OutageWorld& world) {
  Names serving;
  for (const auto& [name, node] : world.nodes()) {
    if (node->IsServing()) serving.push_back(name);
  }
  return serving;
}

// Expects that after two leases just these nodes serve, that this lasts, and that all return after the heal.
void ExpectToRemain(OutageWorld& world, const Names& remaining) {
  world.RunFor(4s);
  EXPECT_EQ(Serving(world), remaining);
  const uint64_t version = world.ViewOf(remaining[0]).version;
  EXPECT_EQ(world.ViewOf(remaining[0]).members.size(), remaining.size());

  EXPECT_TRUE(world.ServeFor(remaining, 100s));

  EXPECT_EQ(world.ViewOf(remaining[0]).version, version) << "the membership flaps";
  EXPECT_EQ(world.counts().evictions, world.nodes().size() - remaining.size());
  EXPECT_EQ(world.Finish(), "");
}

TEST(PartitionTest, AMemberThatReachesNoPeerIsRemovedWhateverItsAge) {
  for (const char* const name : {"a", "b", "c"}) {
    OutageWorld world({"a", "b", "c"});
    Names others = {"a", "b", "c"};
    std::erase(others, name);

    world.Split({name}, others);

    ExpectToRemain(world, others);
  }
}

TEST(PartitionTest, AnIsolatedMemberReportsThatBeforeItIsRemoved) {
  OutageWorld world({"a", "b", "c"});

  world.Split({"a"}, {"b", "c"});
  world.RunFor(2400ms);

  EXPECT_TRUE(world.node("a").health().is_isolated);
  EXPECT_FALSE(world.node("b").health().is_isolated);
  EXPECT_THAT(world.node("b").health().unreachable, ElementsAre("a"));
}

TEST(PartitionTest, OneBrokenDirectionRemovesTheYoungerEnd) {
  OutageWorld world({"a", "b", "c"});

  world.net().Cut("b", "a");

  ExpectToRemain(world, {"a", "c"});
}

TEST(PartitionTest, TheSmallerSideIsRemoved) {
  OutageWorld world({"a", "b", "c", "d", "e"});

  world.Split({"a", "b"}, {"c", "d", "e"});

  ExpectToRemain(world, {"c", "d", "e"});
}

TEST(PartitionTest, OneOfTwoEqualSidesIsRemoved) {
  OutageWorld world({"a", "b", "c", "d"});

  world.Split({"a", "d"}, {"b", "c"});

  ExpectToRemain(world, {"b", "c"});
}

TEST(PartitionTest, AChainOfBrokenLinksRemovesAsFewAsPossible) {
  OutageWorld world({"a", "b", "d", "e", "c"});

  world.Split({"b"}, {"a", "c"});
  world.Split({"d"}, {"c", "e"});

  ExpectToRemain(world, {"a", "c", "e"});
}

TEST(PartitionTest, OneMemberRemainsIfNoneReachesAnother) {
  OutageWorld world({"a", "b", "c"});

  world.Split({"a", "b", "c"}, {"a", "b", "c"});

  ExpectToRemain(world, {"a"});
}

TEST(PartitionTest, AShortOneRemovesNoMember) {
  OutageWorld world({"a", "b", "c"});

  for (int i = 0; i < 10; ++i) {
    world.Split({"a"}, {"b", "c"});
    world.RunFor(2s);
    world.HealAll();
    world.RunFor(1s);
  }

  EXPECT_EQ(world.counts().evictions, 0u);
}

TEST(PartitionTest, TheSurvivorOfADeadMajorityStays) {
  OutageWorld world({"a", "b", "c"});

  world.Kill("a");
  world.Kill("b");

  EXPECT_TRUE(world.ServeFor({"c"}, 20s));
  EXPECT_FALSE(world.node("c").health().is_isolated);
}

TEST(PartitionTest, AJoinerThatCannotBeDialledStaysOutAndIsToldWhy) {
  OutageWorld world({"a", "b"});
  const uint64_t version = world.ViewOf("a").version;

  world.net().Refuse(world.Boot("c").peer().address, true);
  world.RunFor(30010ms);

  EXPECT_EQ(world.ViewOf("a").version, version);
  EXPECT_THAT(world.node("c").last_join().ToString(), HasSubstr("cannot reach this node at c:1"));
  EXPECT_EQ(world.Finish(), "");
}

}  // namespace partition_test
}  // namespace quern::testing
