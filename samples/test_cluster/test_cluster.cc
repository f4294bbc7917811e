// A test of one's own grains on a simulated cluster. Two counters pass every test on a single System,
// but one of them answers before it saves. A TestCluster crashes nodes under both, and finds the
// difference. It needs no sockets, no broker and no real time.

#include <gtest/gtest.h>
#include <quern/quern.h>
#include <quern/testing/test_cluster.h>

#include <algorithm>
#include <iostream>
#include <string>

using quern::testing::TestCluster;

// ---- The grains under test

struct Add {
  int64_t amount = 0;
};
struct CounterApi : quern::Protocol<int64_t(Add)> {
  static constexpr std::string_view kKind = "counter";
};

struct Counter : quern::Grain<CounterApi> {
  quern::StatusOr<int64_t> On(const Add& add) { return total.SaveThen(*total += add.amount); }
  quern::State<int64_t> total{this};
};

// It saves writes by storing only every fifth change, and the last ones when it is deactivated.
struct HastyCounter : quern::Grain<CounterApi> {
  quern::StatusOr<int64_t> On(const Add& add) {
    *total += add.amount;
    if (++changes % 5 == 0) return total.SaveThen(*total);
    return *total;
  }
  void OnDeactivate(const quern::Status&) override { total.Save().IgnoreError(); }

  quern::State<int64_t> total{this};
  int changes = 0;
};

// ---- One fault, step by step

// begin: test-cluster
TEST(CounterTest, ContinuesOnAnotherNodeAfterACrash) {
  TestCluster cluster({.seed = 7, .nodes = 3, .kinds = {quern::KindOf<Counter>()}});
  const auto visits = cluster.system(0).Grain<CounterApi>("visits");
  EXPECT_EQ(visits.Ask(Add{1}).value(), 1);
  const int host = cluster.NodeOf({"counter", "visits"}).value();
  cluster.Crash(host);
  EXPECT_TRUE(cluster.Settle().ok());
  EXPECT_EQ(cluster.system((host + 1) % 3).Grain<CounterApi>("visits").Ask(Add{1}).value(), 2);
}
// end: test-cluster

// begin: test-datacenters
TEST(CounterTest, ContinuesInOhioAfterTheLossOfFrankfurt) {
  TestCluster cluster({.kinds = {quern::KindOf<Counter>()}, .datacenters = {"frankfurt", "ohio"}});
  quern::System& frankfurt = cluster.system(cluster.NodesIn("frankfurt").front());
  quern::System& ohio = cluster.system(cluster.NodesIn("ohio").front());
  EXPECT_EQ(frankfurt.Grain<CounterApi>("visits").Ask(Add{1}).value(), 1);  // claims its home
  cluster.CrashDatacenter("frankfurt");
  cluster.RunFor(std::chrono::seconds(30));
  EXPECT_EQ(cluster.FindHome("frankfurt").value().holder, "ohio");
  EXPECT_EQ(ohio.Grain<CounterApi>("visits").Ask(Add{1}).value(), 2);
}
// end: test-datacenters

// ---- Many faults, chosen by a seed

// Adds to a counter while its node is disturbed. Returns how many acknowledged additions it lacks.
template <typename G>
int64_t LostAdditions(uint64_t seed) {
  TestCluster cluster({.seed = seed, .kinds = {quern::KindOf<G>()}});
  const auto random = quern::SeededRandom(seed);
  const auto add = [&](int node, int64_t amount) {
    return cluster.system(node).Grain<CounterApi>("visits").Ask(Add{amount});
  };
  int64_t acknowledged = 0;
  for (int round = 0; round < 3; ++round) {
    for (uint64_t i = 1 + random->Below(8); i > 0; --i) acknowledged += add(0, 1).ok() ? 1 : 0;
    const int host = cluster.NodeOf({"counter", "visits"}).value();
    if (random->Below(2) == 0) {
      cluster.Crash(host);
    } else {
      EXPECT_TRUE(cluster.Stop(host).ok());
    }
    cluster.Restart(host);
    EXPECT_TRUE(cluster.Settle().ok());
  }
  return std::max<int64_t>(acknowledged - add(0, 0).value(), 0);
}

TEST(CounterTest, LosesNothingThatItHasAcknowledged) {
  for (uint64_t seed = 1; seed <= 20; ++seed) EXPECT_EQ(LostAdditions<Counter>(seed), 0);
}

// In your own project this would be the test above, and it would fail.
TEST(CounterTest, OneThatAnswersBeforeItSavesIsFoundOut) {
  uint64_t seed = 1;
  while (seed <= 20 && LostAdditions<HastyCounter>(seed) == 0) ++seed;

  ASSERT_LE(seed, 20u);
  std::cout << "seed " << seed << " loses " << LostAdditions<HastyCounter>(seed) << " additions\n";
}
