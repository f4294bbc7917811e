// The entries and the waiting messages of a real grain survive the loss of its node, of its datacenter, and
// each change of its placement.

#include <optional>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/outbox.h"
#include "quern/runtime/internal/row_store.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/stored_map.h"
#include "quern/schedules.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"

namespace quern::testing::rows_failover_test {

using namespace std::chrono_literals;

struct Shelved {
  int64_t items = 0;
};
struct Count {};

// The receiver of the messages, as the test sees it.
struct Desk {
  bool is_open = false;
  int64_t items = 0;
};
Desk desk;

struct AuditApi : Protocol<Confirmation(Batch<Shelved>)> {
  static constexpr std::string_view kKind = "audit";
};
struct Audit : Grain<AuditApi> {
  struct Seen {
    Marks marks;
  };
  StatusOr<Confirmation> On(const Batch<Shelved>& batch) {
    if (!desk.is_open) return absl::UnavailableError("closed");
    return seen.SaveThen(seen->marks.Apply(batch, [](const Shelved& m) { desk.items += m.items; }));
  }
  State<Seen> seen{this};
};

struct DepotApi : Protocol<void(Shelved), int64_t(Count)> {
  static constexpr std::string_view kKind = "depot";
};
struct Depot : Grain<DepotApi> {
  Status On(const Shelved& m, Context& context) {
    for (int64_t i = 0; i < m.items; ++i) shelves.Set(++*last, 1);
    last.Send(context.Grain<AuditApi>("main"), m);
    return last.Save();
  }
  int64_t On(const Count& /*count*/) const { return static_cast<int64_t>(shelves.size()); }
  StateWithOutbox<int64_t, Shelved> last{this};
  StoredMap<int64_t, int64_t> shelves{this, "shelves"};
};

class RowsFailoverTest : public ::testing::Test {
 protected:
  static constexpr int64_t kItems = 1500;

  // Starts two nodes, and lets the first one fill the depot. Its message has to wait.
  void Start(const std::vector<std::string>& datacenters = {"eu", "us"}) {
    desk = {};
    const auto configure = [this](int, ClusterNodeOptions& node) {
      node.lease = 4s;
      node.log = LogLevel::kOff;
      node.state_store = "postgres://";
      node.global_state_store = global_url_;
      node.kinds = {KindOf<Depot>({.placement = placement_}), KindOf<Audit>(), SchedulesKind()};
    };
    cluster_.emplace(TestClusterOptions{
        .nodes = datacenters.empty() ? 2 : 1, .configure = configure, .datacenters = datacenters});
    ASSERT_THAT(DepotOn(0).Ask(Shelved{kItems}), IsOk());
    cluster_->RunFor(1s);
  }

  Ref<DepotApi> DepotOn(int node) { return cluster_->system(node).Grain<DepotApi>("a"); }

  // Restarts all nodes. Only a wake-up can activate the depot then.
  void ChangeTo(const GrainPlacement& placement) {
    placement_ = placement;
    for (int node : {0, 1}) cluster_->Restart(node);
    ASSERT_THAT(cluster_->Settle(), IsOk());
    cluster_->RunFor(1min);
  }

  size_t CountWakeUps(int node) {
    std::optional<size_t> count;
    quern::internal::StateStoreOf(cluster_->system(node))
        .row_store()
        ->ReadWakeUps({.due_by = WallTime::max()}, 1s,
                      [&](const auto& listed) { count = listed.value().size(); });
    cluster_->RunFor(1s);
    return count.value();
  }

  void ExpectAllToSurviveItsHost() {
    const int host = cluster_->NodeOf({"depot", "a"}).value();
    cluster_->Crash(host);
    desk.is_open = true;
    cluster_->RunFor(2min);

    EXPECT_EQ(desk.items, kItems);
    EXPECT_THAT(DepotOn(1 - host).Ask(Count{}), IsOkAndHolds(kItems));
    EXPECT_EQ(CountWakeUps(1 - host), 0);
  }

  GrainPlacement placement_;
  std::string global_url_ = "postgres://";
  std::optional<TestCluster> cluster_;
};

TEST_F(RowsFailoverTest, TheDatabaseOfATestClusterOutlivesANode) {
  Start({});
  EXPECT_EQ(CountWakeUps(0), 1);
  ExpectAllToSurviveItsHost();
}

TEST_F(RowsFailoverTest, AGlobalGrainOutlivesItsDatacenter) {
  Start();
  EXPECT_EQ(CountWakeUps(1), 1);
  ExpectAllToSurviveItsHost();
}

TEST_F(RowsFailoverTest, AMirroredGrainOutlivesItsDatacenter) {
  placement_.home_state = HomeState::kMirrored;
  Start();
  ExpectAllToSurviveItsHost();
}

TEST_F(RowsFailoverTest, AGrainKeepsAllThroughEachChangeOfItsPlacement) {
  placement_.scope = GrainScope::kDatacenter;
  Start();
  ChangeTo({.scope = GrainScope::kGlobal});
  ChangeTo({.scope = GrainScope::kGlobal, .home_state = HomeState::kMirrored});
  ASSERT_THAT(DepotOn(0).Ask(Shelved{0}), IsOk());
  ChangeTo({.scope = GrainScope::kGlobal});
  ExpectAllToSurviveItsHost();
}

TEST_F(RowsFailoverTest, AGrainKeepsAllWhenItMovesIntoAGlobalControlPlane) {
  placement_.scope = GrainScope::kDatacenter;
  global_url_.clear();
  Start();
  ChangeTo({.scope = GrainScope::kGlobal});
  ExpectAllToSurviveItsHost();
}

}  // namespace quern::testing::rows_failover_test
