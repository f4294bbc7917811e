// Leases that the store has forgotten while another member was about to evict their holders. As in
// scenarios_test.cc, each scenario runs twice: unchanged, when no violation may occur, and with an
// injected fault that the oracles must detect.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "fault_injection.h"
#include "outage_world.h"
#include "quern/testing/sim_cluster.h"
#include "quern/testing/sim_lease_age.h"

namespace quern::testing::lost_lease_test {
namespace {

using cluster::internal::ProtocolFault;
using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr uint64_t kSeed = 1;

std::string With(ProtocolFault fault, std::string (*scenario)()) {
  cluster::internal::injected = fault;
  std::string seen = scenario();
  cluster::internal::injected = ProtocolFault::kNone;
  return seen;
}

void CutOff(SimCluster& sim, const std::string& name, bool on) {
  for (const char* const link : {"", ".lease", ".state"}) sim.store().CutOff(name + link, on);
}

// ---- A process that was evicted while paused, and finds neither its lease nor another member

std::string PausedAndForgotten() {
  SimOptions options;
  options.exit_provable = false;
  options.placement = cluster::PlacementStrategy::kLocal;
  SimCluster sim(kSeed, options);
  SimLeaseAge age(sim.time(), sim.store(), seconds(4));
  EXPECT_TRUE(sim.Start({"a", "b"}));
  const GrainId id("sim", "x");
  EXPECT_TRUE(sim.AskFrom("b", id).ok());
  EXPECT_EQ(sim.Where(id), "b");

  sim.CutBoth("a", "b");
  sim.store().Deafen("b", true);
  sim.node("b").Freeze();
  EXPECT_TRUE(sim.RunUntil([&] { return age.forgotten() > 0; }, seconds(10)));
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(sim.AskFrom("a", id).ok());
  sim.node("b").Thaw();
  sim.RunUntil([&] { return sim.node("b").MayServe(); }, seconds(1));
  sim.node("b").Ask(id, seconds(1), [](const Status&) {});
  sim.RunFor(milliseconds(100));

  sim.HealAll();
  sim.RunUntilQuiet();
  return sim.oracles().violations();
}

TEST(LostLeaseScenarioTest, APausedProcessReadsTheViewBeforeItServesAgain) {
  EXPECT_EQ(PausedAndForgotten(), "");
}

TEST(LostLeaseScenarioTest, CreatingALostLeaseWithoutTheViewIsDetected) {
  EXPECT_THAT(With(ProtocolFault::kReturnWithoutView, PausedAndForgotten),
              ::testing::HasSubstr("serves sim/x while an activation"));
}

// ---- An evictor that takes a lease, and changes the view after the store has forgotten the lease

std::string TakenAndForgotten() {
  SimOptions options;
  options.exit_provable = false;
  options.lease.outage_max = {};  // the promises of peer leases would hide the bug
  SimCluster sim(kSeed, options);
  std::optional<SimLeaseAge> age;
  EXPECT_TRUE(sim.Start({"a", "b"}));

  // "b" cannot renew. "a" takes its lease, and loses the store before it can write the view.
  sim.store().NextMutations("a", cluster::EmbeddedFate::kNormal, 1);
  sim.store().NextMutations("a", cluster::EmbeddedFate::kUnsent, 40);
  CutOff(sim, "b", true);
  sim.RunFor(milliseconds(2600));
  CutOff(sim, "a", true);
  EXPECT_NE(sim.node("a").membership().view()->FindNode("b"), nullptr);
  age.emplace(sim.time(), sim.store(), seconds(3));
  EXPECT_TRUE(sim.RunUntil([&] { return age->forgotten() == 2; }, seconds(10)));
  // "b" is the first to reach the store again.
  CutOff(sim, "b", false);
  EXPECT_TRUE(sim.RunUntil([&] { return sim.node("b").MayServe(); }, seconds(1)));
  CutOff(sim, "a", false);
  sim.RunFor(seconds(1));

  const std::string evicted = sim.node("b").evictions() == 0 ? "" : "b was evicted\n";
  sim.HealAll();
  sim.RunUntilQuiet();
  return evicted + sim.oracles().violations();
}

TEST(LostLeaseScenarioTest, AnEvictionEndsWhenTheMemberHasReplacedTheLease) {
  EXPECT_EQ(TakenAndForgotten(), "");
}

TEST(LostLeaseScenarioTest, EvictingAnyLeaseThatTheViewNamesIsDetected) {
  EXPECT_THAT(With(ProtocolFault::kEvictAnyLease, TakenAndForgotten),
              ::testing::HasSubstr("b was evicted"));
}

// ---- A store that goes back to a view from before the replacement of a lease

std::string ReplacedThenRestored() {
  OutageWorld world({"a", "b"}, {.exit_provable = false, .opens_store = true});
  world.BackUpStore();
  world.CutOff({"a", "b"});
  {
    const SimLeaseAge age(world.time(), world.store(), seconds(1));
    world.RunFor(seconds(2));
  }
  world.CutOff({"a", "b"}, false);
  world.RunFor(seconds(1));
  EXPECT_NE(world.ViewOf("b").FindNode("b")->lease_id, 0u);

  // "c" takes the leases that the restored view names. "b" returns while the eviction waits.
  world.RestoreStore();
  world.CutOff({"a", "b"});
  world.Split({"a", "b"}, {"a", "b", "c"});
  world.RunFor(seconds(3));  // the oracles pause for a lease
  world.Boot("c");
  world.RunFor(seconds(4));
  world.CutOff({"b"}, false);
  const remoting::ProcessId evicted = world.node("b").process();
  EXPECT_LT(world.TimeUntil([&] { return world.ViewOf("c").Find(evicted) == nullptr; }),
            seconds(10));
  return world.oracles().violations();
}

TEST(LostLeaseScenarioTest, AMemberDoesNotRenewOverTheEvictionOfARestoredLease) {
  EXPECT_EQ(ReplacedThenRestored(), "");
}

TEST(LostLeaseScenarioTest, RenewingOverThatEvictionIsDetected) {
  EXPECT_THAT(With(ProtocolFault::kOverwriteOtherLease, ReplacedThenRestored),
              ::testing::HasSubstr("without b, which may still serve"));
}

// "a" reads only an older view, so it cannot replace its lease. It serves on its peer lease until then.
TEST(PeerLeaseMarginTest, AMemberThatCannotReplaceItsLeaseWaitsBeforeItEnds) {
  OutageWorld sim({"a", "b"});
  sim.store().ServeStaleReads("a", true);
  ASSERT_TRUE(sim.Start({"c"}));
  const Duration lease = sim.options().lease.length;
  sim.RunFor(lease);

  sim.CutOff({"b", "c"});
  sim.store().LoseUnflushed(cluster::Table::kLease);
  ASSERT_FALSE(sim.ServeFor({"a"}, 2 * lease));

  EXPECT_EQ(sim.node("a").membership().serving_until(), Time::min());
  const Duration margin = sim.TimeUntil([&] { return sim.node("a").evictions() > 0; });
  EXPECT_GE(margin, lease / 8);
  EXPECT_LT(margin, lease);
}

}  // namespace
}  // namespace quern::testing::lost_lease_test
