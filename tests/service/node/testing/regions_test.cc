// Two datacenters in the region "eu" share a store, and "us-1" uses the global one.

#include <optional>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/quern.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/schedules.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"

namespace quern::testing::regions_test {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

struct PatientApi : Protocol<int64_t(int64_t), void(ScheduleTick)> {
  static constexpr std::string_view kKind = "patient";
};
struct Patient : Grain<PatientApi> {
  StatusOr<int64_t> On(const int64_t& n) { return visits.SaveThen(*visits += n); }
  Status On(const ScheduleTick&) { return On(int64_t{100}).status(); }

  State<int64_t> visits{this};
};

// It ends by itself after a message of 0.
struct MonitorApi : Protocol<void(int64_t)> {
  static constexpr std::string_view kKind = "monitor";
};
struct Monitor : Grain<MonitorApi> {
  void On(const int64_t& n) {
    if (n == 0) DeactivateSoon();
  }
};

class RegionsTest : public ::testing::Test {
 protected:
  enum Node : uint8_t { kEu1, kEu2, kUs1 };

  static void Configure(int /*node*/, ClusterNodeOptions& node) {
    node.lease = 4s;
    node.log = LogLevel::kOff;
    node.region = node.datacenter.substr(0, 2);
    if (node.region == "eu") node.region_state_store = "postgres://";
    // A key such as "eu-1:anna" names its home.
    node.home = [](const GrainId& id) {
      return id.key.find(':') == std::string::npos ? "" : id.key.substr(0, id.key.find(':'));
    };
  }

  StatusOr<int64_t> Visit(int node, const char* key) {
    return cluster_.system(node).Grain<PatientApi>(key).Ask(int64_t{1});
  }
  std::string HolderOf(const char* home) { return cluster_.FindHome(home).value().holder; }

  TestCluster cluster_{{.nodes = 1,
                        .kinds = {KindOf<Patient>({.placement = {.scope = GrainScope::kGlobal}}),
                                  KindOf<Monitor>({.idle_timeout = kNeverIdle,
                                                   .placement = {.relocation = Relocation::kEager,
                                                                 .scope = GrainScope::kGlobal}}),
                                  SchedulesKind()},
                        .configure = Configure,
                        .datacenters = {"eu-1", "eu-2", "us-1"}}};
};

TEST_F(RegionsTest, AGrainFailsOverWithinItsRegionWithItsReminder) {
  cluster_.SetRoundTrip("eu-1", "us-1", 2ms);
  ASSERT_THAT(Visit(kUs1, "eu-1:anna"), IsOkAndHolds(1));
  ASSERT_THAT(SetSchedule(cluster_.system(kUs1).Grain<PatientApi>("eu-1:anna"), "check-up",
                          When::After(1min)),
              IsOk());

  cluster_.CrashDatacenter("eu-1");
  cluster_.RunFor(2min);

  EXPECT_EQ(HolderOf("eu-1"), "eu-2");
  EXPECT_THAT(Visit(kUs1, "eu-1:anna"), IsOkAndHolds(102));
}

TEST_F(RegionsTest, EagerGrainsFollowTheirHomeWithoutAGlobalList) {
  const auto send = [this](const char* key, int64_t n) {
    return cluster_.system(kUs1).Grain<MonitorApi>(key).Ask(int64_t{n});
  };
  ASSERT_THAT(send("eu-1:heart", 1), IsOk());
  ASSERT_THAT(send("eu-1:lung", 1), IsOk());
  cluster_.CrashDatacenter("eu-1");
  cluster_.RunFor(1min);
  EXPECT_EQ(cluster_.NodeOf({"monitor", "eu-1:heart"}), kEu2);
  ASSERT_THAT(send("eu-1:lung", 0), IsOk());

  cluster_.RestartDatacenter("eu-1");
  cluster_.RunFor(2min);

  EXPECT_EQ(cluster_.NodeOf({"monitor", "eu-1:heart"}), kEu1);
  EXPECT_EQ(cluster_.NodeOf({"monitor", "eu-1:lung"}), std::nullopt);
  EXPECT_EQ(cluster_.GlobalWrites("test.eager.eu"), 0);
  ASSERT_THAT(send("us-1:heart", 1), IsOk());
  EXPECT_GT(cluster_.GlobalWrites("test.eager.us"), 0);
}

TEST_F(RegionsTest, AnEagerGrainOutlivesItsNodeWithinItsDatacenter) {
  ASSERT_THAT(cluster_.system(kUs1).Grain<MonitorApi>("eu-1:heart").Ask(int64_t{1}), IsOk());
  const int second = cluster_.Add("eu-1");
  cluster_.RunFor(30s);
  const int host = cluster_.NodeOf({"monitor", "eu-1:heart"}).value();

  cluster_.Crash(host);
  cluster_.RunFor(30s);

  EXPECT_EQ(cluster_.NodeOf({"monitor", "eu-1:heart"}), host == second ? kEu1 : second);
}

TEST_F(RegionsTest, ASaveMakesNoGlobalWrite) {
  ASSERT_THAT(Visit(kEu1, "eu-1:anna"), IsOk());
  ASSERT_THAT(Visit(kUs1, "us-1:bob"), IsOk());
  const auto writes_of = [this](int node, const char* key) {
    const uint64_t before = cluster_.GlobalWrites();
    for (int i = 0; i < 50; ++i) EXPECT_THAT(Visit(node, key), IsOk());
    return cluster_.GlobalWrites() - before;
  };

  EXPECT_LT(writes_of(kEu1, "eu-1:anna"), 5);  // leases
  EXPECT_GE(writes_of(kUs1, "us-1:bob"), 50);
}

TEST_F(RegionsTest, AHomeWaitsForItsRegion) {
  ASSERT_THAT(Visit(kUs1, "eu-1:anna"), IsOkAndHolds(1));
  cluster_.CrashDatacenter("eu-1");
  cluster_.CrashDatacenter("eu-2");
  cluster_.RunFor(2min);
  EXPECT_EQ(HolderOf("eu-1"), "eu-1");
  EXPECT_EQ(Visit(kUs1, "eu-1:anna").status().code(), absl::StatusCode::kUnavailable);

  cluster_.RestartDatacenter("eu-2");
  cluster_.RunFor(2min);

  EXPECT_THAT(Visit(kUs1, "eu-1:anna"), IsOkAndHolds(2));
}

TEST_F(RegionsTest, ARegionTakesNoHomeFromTheGlobalStore) {
  ASSERT_THAT(Visit(kEu1, "us-1:bob"), IsOkAndHolds(1));

  cluster_.CrashDatacenter("us-1");
  cluster_.RunFor(2min);

  EXPECT_EQ(HolderOf("us-1"), "us-1");
  EXPECT_FALSE(Visit(kEu1, "us-1:bob").ok());
}

TEST_F(RegionsTest, ADrainDoesNotCrossStores) {
  ASSERT_THAT(Visit(kUs1, "eu-1:anna"), IsOkAndHolds(1));

  ASSERT_THAT(cluster_.DrainDatacenter("eu-1", "us-1"), IsOk());
  cluster_.RunFor(1min);

  EXPECT_NE(HolderOf("eu-1"), "us-1");
  EXPECT_THAT(Visit(kUs1, "eu-1:anna"), IsOkAndHolds(2));
}

TEST_F(RegionsTest, ADrainMovesAHomeWithinItsRegionAndBack) {
  ASSERT_THAT(Visit(kUs1, "eu-1:anna"), IsOkAndHolds(1));

  ASSERT_THAT(cluster_.DrainDatacenter("eu-1"), IsOk());
  cluster_.RunFor(1min);
  EXPECT_EQ(HolderOf("eu-1"), "eu-2");
  EXPECT_THAT(Visit(kUs1, "eu-1:anna"), IsOkAndHolds(2));
  ASSERT_THAT(cluster_.UndrainDatacenter("eu-1"), IsOk());
  cluster_.RunFor(2min);

  EXPECT_EQ(HolderOf("eu-1"), "eu-1");
  EXPECT_THAT(Visit(kUs1, "eu-1:anna"), IsOkAndHolds(3));
}

TEST_F(RegionsTest, AFirstCallClaimsNoHomeInARegion) {
  const Status refused = Visit(kEu1, "carl").status();

  EXPECT_EQ(refused.code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_THAT(std::string(refused.message()), HasSubstr("ClusterNodeOptions::home"));
  EXPECT_THAT(Visit(kUs1, "carl"), IsOkAndHolds(1));
  EXPECT_THAT(Visit(kEu1, "carl"), IsOkAndHolds(2));
}

TEST_F(RegionsTest, AGrainKeepsItsStateThroughALossOfTheGlobalStore) {
  ASSERT_THAT(Visit(kUs1, "eu-1:anna"), IsOkAndHolds(1));
  cluster_.BackUpGlobalStore();
  ASSERT_THAT(cluster_.DrainDatacenter("eu-1"), IsOk());
  cluster_.RunFor(1min);
  ASSERT_THAT(Visit(kUs1, "eu-1:anna"), IsOkAndHolds(2));

  cluster_.RestoreGlobalStore();
  cluster_.RunFor(3min);

  EXPECT_THAT(Visit(kUs1, "eu-1:anna"), IsOkAndHolds(3));
}

TEST_F(RegionsTest, ExplainNamesTheRegion) {
  System& system = cluster_.system(kUs1);

  EXPECT_THAT(system.Explain(system.Grain<PatientApi>("eu-2:anna")).value().ToString(),
              HasSubstr("stored in the region eu"));
  EXPECT_EQ(system.Explain(system.Grain<PatientApi>("us-1:bob")).value().store_region, "");
}

}  // namespace quern::testing::regions_test
