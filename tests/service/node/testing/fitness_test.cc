// Work leaves a node or a datacenter that cannot do it. The databases of a TestCluster have no leases, so
// these tests report failures as the lease of a real one does.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <vector>

#include "quern/cluster/events.h"
#include "quern/cluster/internal/store_guards.h"
#include "quern/named_actors.h"
#include "quern/quern.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"

namespace quern::testing {
namespace {

using namespace std::chrono_literals;
using cluster::internal::kGlobalDatabase;
using cluster::internal::kOwnDatabase;

constexpr Duration kLease = 20s;
constexpr int kMeters = 24;

struct MeterApi : Protocol<int64_t(int64_t)> {
  static constexpr std::string_view kKind = "meter";
};
struct Meter : Grain<MeterApi> {
  StatusOr<int64_t> On(const int64_t& amount) { return total.SaveThen(*total += amount); }
  State<int64_t> total{this};
};

struct ChiefApi : Protocol<int(int)> {
  static constexpr std::string_view kKind = "chief";
  using Arguments = int;
};
struct Chief : Actor<ChiefApi> {
  explicit Chief(int /*unused*/) {}
  int On(const int& value) { return value; }
};

class FitnessTest : public ::testing::Test {
 protected:
  void Start(TestClusterOptions options = {}) {
    options.kinds = {KindOf<Meter>({.idle_timeout = kNeverIdle}), NamedKindOf<Chief>()};
    options.configure = [more = options.configure](int number, ClusterNodeOptions& node) {
      node.log = LogLevel::kOff;
      node.state_store = "postgres://own";
      if (!node.datacenter.empty()) node.global_state_store = "postgres://global";
      if (more) more(number, node);
    };
    cluster_.emplace(options);
    cluster_->RunFor(5s);
    calls_ = 0;
    GrainsOn(0, 0);
  }

  void SetFails(const std::vector<int>& nodes, const char* database, bool fails) {
    for (const int node : nodes) {
      auto& guards = cluster_->system(node).Service<cluster::internal::StoreGuards>();
      guards.SetFailure(database, fails ? "timed out" : "");
    }
  }

  // Calls all grains, which must have kept their state, and counts those on the node.
  int GrainsOn(int node, int caller = 0) {
    ++calls_;
    int count = 0;
    for (int i = 0; i < kMeters; ++i) {
      const std::string key = std::to_string(i);
      EXPECT_THAT(cluster_->system(caller).Grain<MeterApi>(key).Ask(int64_t{1}),
                  IsOkAndHolds(calls_));
      count += cluster_->NodeOf({"meter", key}) == node ? 1 : 0;
    }
    return count;
  }

  // Counts the changes of one sort that a node has seen in its views.
  double Changes(std::string_view sort, int node = 0) {
    return cluster_->system(node).Metrics().Value(metric_names::kClusterChanges, sort);
  }

  void Stutter(const std::vector<int>& nodes, Duration pause, Duration run, int times) {
    for (int i = 0; i < times; ++i) {
      for (const int node : nodes) cluster_->Pause(node);
      cluster_->RunFor(pause);
      for (const int node : nodes) cluster_->Resume(node);
      cluster_->RunFor(run);
    }
  }

  std::string Tenure(std::string_view home) {
    const datacenter::HomeInfo found = cluster_->FindHome(home).value();
    return found.holder + " " + std::to_string(found.generation);
  }

  std::optional<TestCluster> cluster_;
  int64_t calls_ = 0;
};

TEST_F(FitnessTest, ANodeWithoutItsDatabaseGivesUpItsGrainsForAProbationThatDoubles) {
  Start();

  for (const Duration probation : {2 * kLease, 4 * kLease}) {
    SetFails({1}, kOwnDatabase, true);
    cluster_->RunFor(kLease);
    EXPECT_EQ(GrainsOn(1), 0);

    SetFails({1}, kOwnDatabase, false);
    cluster_->RunFor(probation - 2s);
    EXPECT_EQ(GrainsOn(1), 0);
    cluster_->RunFor(10s);
    EXPECT_GT(GrainsOn(1), 0);
  }
}

TEST_F(FitnessTest, ALinkThatComesAndGoesMovesTheGrainsOnce) {
  Start();

  for (int i = 0; i < 10; ++i) {
    SetFails({1}, kOwnDatabase, i % 2 == 0);
    cluster_->RunFor(kLease * 3 / 2);
  }

  EXPECT_EQ(Changes("drained"), 1);
  EXPECT_EQ(GrainsOn(1), 0);
}

TEST_F(FitnessTest, NothingMovesIfNoNodeReachesTheDatabaseAlthoughTheyNoticeItApart) {
  Start();

  for (const bool fails : {true, false}) {
    SetFails({1}, kOwnDatabase, fails);
    cluster_->RunFor(8s);
    SetFails({0, 2}, kOwnDatabase, fails);
    cluster_->RunFor(5 * kLease);
  }

  EXPECT_EQ(Changes("drained"), 0);
}

TEST_F(FitnessTest, AProbationEndsEarlyIfTheOtherNodesLoseTheDatabase) {
  Start();
  SetFails({1}, kOwnDatabase, true);
  cluster_->RunFor(kLease);

  SetFails({1}, kOwnDatabase, false);
  SetFails({0, 2}, kOwnDatabase, true);
  cluster_->RunFor(kLease);

  EXPECT_EQ(GrainsOn(1), kMeters);
}

TEST_F(FitnessTest, TheLastHostOfAKindTakesGrainsAlthoughItIsImpaired) {
  Start({.configure = [](int number, ClusterNodeOptions& node) {
    if (number == 0) node.kinds.clear();
  }});
  SetFails({1}, kOwnDatabase, true);
  cluster_->RunFor(kLease);
  ASSERT_EQ(GrainsOn(1), 0);

  cluster_->Crash(2);
  cluster_->RunFor(2 * kLease);

  EXPECT_EQ(GrainsOn(1), kMeters);
}

TEST_F(FitnessTest, TheDrainOfAnOperatorOutlastsTheProbation) {
  Start();
  SetFails({1}, kOwnDatabase, true);
  cluster_->RunFor(kLease);
  ASSERT_THAT(cluster_->Drain(1), IsOk());

  SetFails({1}, kOwnDatabase, false);
  cluster_->RunFor(4 * kLease);

  EXPECT_EQ(GrainsOn(1), 0);
}

TEST_F(FitnessTest, TheWorkOfANodeThatMostlyStandsStillStaysAwayUntilItIsSteady) {
  for (uint64_t seed = 1; seed <= 4 && !HasFailure(); ++seed) {
    Start({.seed = seed});
    ASSERT_THAT(SpawnSingleton<ChiefApi>(cluster_->system(0), "one"), IsOk());
    const int slow = cluster_->NodeOf({"quern.named.chief", "one"}).value();
    const int other = (slow + 1) % 3;
    const double joins = Changes("joined", other);

    Stutter({slow}, 9s, 1s, 5);
    for (int i = 0; i < 10 && !HasFailure(); ++i) {
      cluster_->Pause(slow);
      EXPECT_THAT(Named<ChiefApi>(cluster_->system(other), "one").Ask(1, 1s), IsOk());
      EXPECT_EQ(GrainsOn(slow, other), 0);
      Stutter({slow}, 9s, 1s, 1);
    }
    EXPECT_EQ(Changes("joined", other), joins);

    cluster_->RunFor(4 * kLease);
    EXPECT_GT(GrainsOn(slow), 0);
  }
}

TEST_F(FitnessTest, ANodeThatIsEvictedForPausesAgainJoinsDrained) {
  Start();
  Stutter({1}, 30s, 8s, 1);
  ASSERT_GT(GrainsOn(1), 0);
  const double joins = Changes("joined");

  Stutter({1}, 30s, 8s, 3);

  ASSERT_THAT(cluster_->Settle(), IsOk());
  EXPECT_EQ(Changes("joined"), joins);
  EXPECT_EQ(GrainsOn(1, 1), 0);
  cluster_->RunFor(4 * kLease);
  EXPECT_GT(GrainsOn(1), 0);
}

TEST_F(FitnessTest, ManyShortPausesAndPausesOfAllNodesMoveNothing) {
  Start();

  Stutter({1}, 2s, 3s, 40);
  Stutter({1}, 9s, 15s, 5);
  Stutter({0, 1, 2}, 9s, 1s, 10);
  cluster_->RunFor(2 * kLease);

  EXPECT_EQ(Changes("drained") + Changes("evicted"), 0);
}

TEST_F(FitnessTest, ADatacenterWithoutTheGlobalDatabaseGivesUpItsHomeUntilItsProbationEnds) {
  Start({.nodes = 2, .datacenters = {"eu", "us"}});

  SetFails({0, 1}, kGlobalDatabase, true);
  cluster_->RunFor(kLease);
  EXPECT_EQ(GrainsOn(2) + GrainsOn(3), kMeters);
  cluster_->RunFor(5 * kLease);
  SetFails({0, 1}, kGlobalDatabase, false);
  cluster_->RunFor(2 * kLease - 2s);
  EXPECT_EQ(Tenure("eu"), "us 2");

  cluster_->RunFor(10s);
  EXPECT_EQ(Tenure("eu"), "eu 3");
  EXPECT_EQ(Changes("drained"), 0);
}

TEST_F(FitnessTest, AKeeperThatAloneLacksTheGlobalDatabaseMovesNoHome) {
  for (const int node : {0, 1}) {
    Start({.nodes = 2, .datacenters = {"eu", "us"}});

    SetFails({node}, kGlobalDatabase, true);
    cluster_->RunFor(3 * kLease);

    EXPECT_EQ(GrainsOn(1 - node), kMeters);
    EXPECT_EQ(Tenure("eu"), "eu 1");
  }
}

TEST_F(FitnessTest, NoHomeMovesIfNoDatacenterReachesTheGlobalDatabase) {
  Start({.nodes = 1, .datacenters = {"eu", "us"}});

  for (const bool fails : {true, false}) {
    SetFails({0}, kGlobalDatabase, fails);
    cluster_->RunFor(8s);
    SetFails({1}, kGlobalDatabase, fails);
    cluster_->RunFor(4 * kLease);
  }

  EXPECT_EQ(Tenure("eu") + ", " + Tenure("us"), "eu 1, us 1");
}

TEST_F(FitnessTest, AHomeWaitsForFailoverAfterAndSkipsASuccessorWithoutTheDatabase) {
  Start({.nodes = 1,
         .configure =
             [](int number, ClusterNodeOptions& node) {
               node.failover_after = number == 0 ? Duration(1min) : Duration::max();
             },
         .datacenters = {"ap", "eu", "us"}});

  SetFails({0, 1}, kGlobalDatabase, true);
  cluster_->RunFor(1min);
  EXPECT_EQ(Tenure("ap"), "ap 1");
  cluster_->RunFor(kLease);

  EXPECT_EQ(Tenure("ap") + ", " + Tenure("eu"), "us 2, eu 1");
}

}  // namespace
}  // namespace quern::testing
