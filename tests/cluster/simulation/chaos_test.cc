// Storms over simulated clusters. The seeds are split into shards, which ctest runs side by side. The
// program quern_simulation_run accepts any range of seeds.

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <string>

#include "../../runtime/test_size.h"
#include "quern/testing/sim_chaos.h"

namespace quern::testing {
namespace {

// Expects that no seed breaks a promise, and that each kind of fault has taken effect in some.
// Under a sanitizer, the storms end as soon as each kind has.
void ExpectSafeStorms(uint64_t first, uint64_t count, const ChaosOptions& options) {
  uint64_t effects = 0;
  std::map<std::string, uint64_t> happened;
  const uint64_t at_least = Rounds(static_cast<int>(count), 1);
  uint64_t storms = 0;
  while (storms < count) {
    const uint64_t seed = first + storms++;
    const ChaosResult result = RunChaos(seed, options);

    EXPECT_EQ(result.violations, "") << "seed " << seed << " with " << options.nodes << " nodes";
    effects += result.effects;
    for (const auto& [kind, times] : result.happened) happened[kind] += times;
    const auto has_happened = [](const auto& kind) { return kind.second != 0; };
    if (storms >= at_least && std::ranges::all_of(happened, has_happened)) break;
  }

  EXPECT_GT(effects, storms * 100) << "the faults let almost no event through";
  EXPECT_FALSE(happened.empty());
  for (const auto& [kind, times] : happened) EXPECT_GT(times, 0u) << "no " << kind;
}

TEST(ChaosTest, NoSeedCausesAViolation) { ExpectSafeStorms(1, 50, {}); }

class FiveNodesChaosTest : public ::testing::TestWithParam<uint64_t> {};

TEST_P(FiveNodesChaosTest, AHundredSeedsCauseNoViolation) {
  ExpectSafeStorms(GetParam(), 100, {.nodes = 5});
}

// `./dev sim` runs a thousand.
INSTANTIATE_TEST_SUITE_P(FirstSeed, FiveNodesChaosTest, ::testing::Range<uint64_t>(1, 201, 100),
                         ::testing::PrintToStringParamName());

class FiftyNodesChaosTest : public ::testing::TestWithParam<uint64_t> {};

TEST_P(FiftyNodesChaosTest, TenSeedsCauseNoViolation) {
  ExpectSafeStorms(GetParam(), 10,
                   {.storm = std::chrono::seconds(5),
                    .fault_every_max = std::chrono::milliseconds(300),
                    .nodes = 50});
}

INSTANTIATE_TEST_SUITE_P(FirstSeed, FiftyNodesChaosTest, ::testing::Values<uint64_t>(1, 21),
                         ::testing::PrintToStringParamName());

class OutageChaosTest : public ::testing::TestWithParam<uint64_t> {};

TEST_P(OutageChaosTest, FiftySeedsCauseNoViolation) {
  ExpectSafeStorms(GetParam(), 50, OutageStorm());
}

INSTANTIATE_TEST_SUITE_P(FirstSeed, OutageChaosTest, ::testing::Range<uint64_t>(1, 201, 50),
                         ::testing::PrintToStringParamName());

TEST(ChaosTest, AMemberThatCannotReplaceItsLeaseKeepsTheMarginOfItsPeerLease) {
  EXPECT_EQ(RunChaos(1042, OutageStorm()).violations, "");
}

TEST(ChaosTest, TheSameSeedCausesTheSameTrace) {
  for (const uint64_t seed : {3u, 11u, 29u}) {
    EXPECT_EQ(RunChaos(seed).trace_hash, RunChaos(seed).trace_hash) << "seed " << seed;
  }
}

}  // namespace
}  // namespace quern::testing
