// Planted bugs (cluster/src/fault_injection.h) that random storms must find, and one that needs a
// scenario. The others are in scenarios_test.cc, lost_lease_test.cc and peer_lease_bugs_test.cc.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "fault_injection.h"
#include "quern/testing/sim_chaos.h"

namespace quern::testing {
namespace {

using cluster::internal::ProtocolFault;
using ::testing::HasSubstr;

// Returns the violations of the first storm that breaks with the bug, and expects that it is sound
// without. Looks at the seeds of FiveNodesChaosTest's first three shards.
std::string FirstViolationsWith(ProtocolFault bug, const ChaosOptions& options = {.nodes = 5}) {
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    cluster::internal::injected = bug;
    const ChaosResult result = RunChaos(seed, options);
    cluster::internal::injected = ProtocolFault::kNone;
    if (result.violations.empty()) continue;
    EXPECT_EQ(RunChaos(seed, options).violations, "") << "seed " << seed;
    return result.violations;
  }
  return "";
}

TEST(PlantedBugTest, AStormFindsAnOwnerThatPlacesBeforeAllHaveReported) {
  EXPECT_NE(FirstViolationsWith(ProtocolFault::kPlaceBeforeReports), "");
}

TEST(PlantedBugTest, AStormFindsATimeoutThatIsTakenForARefusal) {
  EXPECT_NE(FirstViolationsWith(ProtocolFault::kTimeoutIsRefusal), "");
}

TEST(PlantedBugTest, AStormFindsAnOwnerThatBelievesACaller) {
  EXPECT_NE(FirstViolationsWith(ProtocolFault::kTrustCaller), "");
}

TEST(PlantedBugTest, AStormFindsALateNoticeThatRemovesANewerActivation) {
  EXPECT_NE(FirstViolationsWith(ProtocolFault::kUnregisterAnyEpoch), "");
}

TEST(PlantedBugTest, OutageStormsFindEvictionsThatIgnoreAPeerLease) {
  for (const ProtocolFault bug :
       {ProtocolFault::kEvictWithoutPromises, ProtocolFault::kEvictWithoutWaiting,
        ProtocolFault::kPromisesOfNewestView}) {
    EXPECT_NE(FirstViolationsWith(bug, OutageStorm()), "") << static_cast<int>(bug);
  }
}

// Only one storm in a few hundred shows it. Seed 433 does; the range allows for changes of timing.
TEST(PlantedBugTest, AStormFindsDuplicateEffectsOfSavesWithoutAComparison) {
  uint64_t duplicates = 0;
  for (uint64_t seed = 401; seed <= 2000 && duplicates == 0; ++seed) {
    duplicates = RunChaos(seed, {.blind_saves = true, .nodes = 5}).duplicates;
  }

  EXPECT_GT(duplicates, 0u);
}

// A renewal of "b" is applied without an answer. More than a second later "b" reads that it was, and
// no further one succeeds.
std::string LateConfirmation(ProtocolFault bug) {
  cluster::internal::injected = bug;
  SimOptions options;
  options.lease.outage_max = {};  // the promises of peer leases would hide the bug
  SimCluster sim(1, options);
  EXPECT_TRUE(sim.Start({"a", "b"}));

  sim.store().NextMutations("b.lease", cluster::EmbeddedFate::kAppliedUnanswered);
  sim.store().NextMutations("b.lease", cluster::EmbeddedFate::kUnsent, 24);
  sim.store().NextMutations("b.lease", cluster::EmbeddedFate::kNormal);
  sim.store().NextMutations("b.lease", cluster::EmbeddedFate::kUnsent, 60);
  EXPECT_TRUE(sim.RunUntil([&] { return sim.node("b").evictions() > 0; }, std::chrono::seconds(9)));

  sim.RunUntilQuiet();
  cluster::internal::injected = ProtocolFault::kNone;
  return sim.oracles().violations();
}

TEST(PlantedBugTest, ALeaseCountsFromWhenItsRenewalWasSent) {
  EXPECT_EQ(LateConfirmation(ProtocolFault::kNone), "");
}

TEST(PlantedBugTest, CountingALeaseFromTheAnswerIsDetected) {
  EXPECT_THAT(LateConfirmation(ProtocolFault::kLeaseFromAnswer), HasSubstr("may still serve"));
}

}  // namespace
}  // namespace quern::testing
