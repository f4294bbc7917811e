// Nine mistakes that are easily made in a runtime for several datacenters, each as a test on whole
// nodes that Quern passes. tests/faults.md lists them.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include "quern/datacenter/v1/datacenter.pb.h"
#include "quern/testing/status_matchers.h"
#include "scenario.h"

namespace quern::testing::pitfalls_test {
namespace {

using namespace std::chrono_literals;
using cluster::Table;
using datacenter::DatacenterInfo;
using ::testing::HasSubstr;

constexpr Duration kLease = Scenario::kLease;

// The message says whether the handler throws. The answer is the name of its node.
struct WorkerApi : Protocol<std::string(bool)> {
  static constexpr std::string_view kKind = "worker";
  using Arguments = int;
};

struct Worker : Actor<WorkerApi> {
  explicit Worker(int /*unused*/) {}
  std::string On(const bool& throws, Context& context) {
    if (throws) throw std::runtime_error("as requested");
    return context.system().name();
  }
};

class DatacenterPitfallTest : public ::testing::Test {
 protected:
  Scenario& Start(TestClusterOptions options = {}) {
    options.kinds = {KindOf<Worker>({.profiles = {{"brittle", {.supervisor = Directive::kStop}}}})};
    return world_.emplace(std::move(options));
  }

  StatusOr<Ref<WorkerApi>> Spawn(const Datacenter& where, const SpawnOptions& options = {}) {
    return where.Spawn<WorkerApi>("worker-" + std::to_string(++spawns_), 0, options);
  }

  // Spawns a worker. Returns its datacenter, or the error.
  std::string WhereSpawned(const Datacenter& where) {
    const StatusOr<Ref<WorkerApi>> worker = Spawn(where);
    if (!worker.ok()) return worker.status().ToString();
    const std::string node = worker->Ask(false).value();
    return world_->cluster.DatacenterOf(std::stoi(node.substr(node.find('-') + 1)));
  }

  DatacenterInfo SeenBy(int node, std::string_view datacenter) {
    const std::vector<DatacenterInfo> all = world_->cluster.Datacenters(node);
    const auto found = std::ranges::find(all, datacenter, &DatacenterInfo::id);
    EXPECT_NE(found, all.end()) << "node " << node << " does not know " << datacenter;
    return found != all.end() ? *found : DatacenterInfo();
  }

  // Replaces the gateways in the record of a datacenter, as a faulty writer might.
  void ReplaceGateways(std::string_view datacenter, const std::vector<std::string>& addresses) {
    cluster::ControlPlane& plane = world_->cluster.global_plane();
    std::optional<cluster::CasOutcome> outcome;
    plane.List(Table::kControl, "test", 1s, [&](const StatusOr<std::vector<cluster::Record>>& all) {
      for (const cluster::Record& stored : all.value()) {
        if (!stored.key.ends_with(".datacenter." + std::string(datacenter))) continue;
        datacenter::v1::Datacenter record;
        EXPECT_TRUE(record.ParseFromString(stored.value));
        record.clear_gateways();
        for (const std::string& address : addresses) record.add_gateways()->set_address(address);
        plane.Update(Table::kControl, stored.key, record.SerializeAsString(), stored.revision, 1s,
                     [&](const cluster::CasResult& result) { outcome = result.outcome; });
      }
    });
    world_->cluster.RunFor(2s);
    ASSERT_EQ(outcome, cluster::CasOutcome::kApplied);
  }

  remoting::NetworkStats StatsOf(int node) {
    return world_->cluster.datacenter_node(node)->cluster().network().stats();
  }

  std::optional<Scenario> world_;
  int spawns_ = 0;
};

// ---- 1. Only the leader of a datacenter knows the others.

TEST_F(DatacenterPitfallTest, EveryNodeReachesOtherDatacentersAndMakesNoSecondGrain) {
  Scenario& world = Start();
  ASSERT_EQ(world.Add("eu", {kClaimed, "1"}), "1 in eu");

  int64_t total = 1;
  for (const int node : world.cluster.NodesIn("us")) {
    System& system = world.cluster.system(node);
    const Receipt receipt = world.Add(system, {kClaimed, "1"}).value();

    EXPECT_EQ(receipt.datacenter, "eu");
    EXPECT_EQ(receipt.total, ++total);
    EXPECT_EQ(WhereSpawned(system.In("ap")), "ap");
  }
}

// ---- 2. A datacenter registers only when its members change.

TEST_F(DatacenterPitfallTest, ADatacenterOfOneNodeRegistersAtItsStart) {
  Scenario& world = Start({.nodes = 1});

  EXPECT_EQ(SeenBy(0, "ap").state, datacenter::DatacenterState::kActive);
  EXPECT_EQ(WhereSpawned(world.In("eu").In("ap")), "ap");
  EXPECT_EQ(world.Add("eu", {kRuled, "ap-1"}), "1 in ap");
}

// ---- 3. The renewals end with the event that has started them.

TEST_F(DatacenterPitfallTest, ARecordStaysFreshLongAfterItsAuthorHasChanged) {
  Scenario& world = Start();

  world.cluster.Crash(world.CoordinatorOf("eu"));

  for (Duration passed = 0s; passed < 10 * kLease; passed += 1s) {
    world.cluster.RunFor(1s);
    for (const int node : world.cluster.NodesIn("us")) ASSERT_FALSE(SeenBy(node, "eu").stale);
  }
  EXPECT_EQ(world.Add("us", {kRuled, "eu-1"}), "1 in eu");
}

// ---- 4. A tell to an inactive grain goes to all datacenters.

TEST_F(DatacenterPitfallTest, TellsFromEverywhereToAnInactiveGrainRunOnceInOneActivation) {
  for (uint64_t seed = 1; seed <= 5; ++seed) {
    Scenario& world = Start({.seed = seed});

    for (int node = 0; node < world.cluster.size(); ++node) {
      LedgerOf(world.cluster.system(node), {kClaimed, "1"})
          .Tell(Entry{.call = world.journal.NewCall(), .teller = node + 1});
    }
    world.cluster.RunFor(5s);

    size_t activations = 0;
    for (int node = 0; node < world.cluster.size(); ++node) {
      activations += world.cluster.system(node).Peek<LedgerApi>("1").has_value() ? 1 : 0;
    }
    EXPECT_EQ(activations, 1u);
    EXPECT_EQ(world.journal.count("tell"), 9);
    EXPECT_THAT(world.Add("us", {kClaimed, "1"}), ::testing::StartsWith("10 in"));
  }
}

// ---- 5. Each call searches all datacenters again.

TEST_F(DatacenterPitfallTest, ALocatedGrainCostsOneMessageAndOneRoundTripPerCall) {
  Scenario& world = Start();
  const int caller = world.cluster.NodesIn("us").back();
  ASSERT_EQ(world.Add("eu", {kClaimed, "1"}), "1 in eu");
  ASSERT_EQ(world.Add("us", {kClaimed, "1"}), "2 in eu");
  world.cluster.CutBetween("us", "ap");
  world.cluster.global_store().CutOff(TestCluster::NameOf(caller), true);
  const uint64_t sent = StatsOf(caller).user_messages_sent;

  for (int i = 0; i < 100; ++i) {
    const Time began = world.now();
    const Entry entry = {.call = world.journal.NewCall(), .saves = false};
    ASSERT_TRUE(LedgerOf(world.In("us"), {kClaimed, "1"}).Ask(entry).ok());
    ASSERT_LE(world.now() - began, 84ms);
  }

  EXPECT_EQ(StatsOf(caller).user_messages_sent - sent, 100u);
}

// ---- 6. A crashed datacenter stays routable, or its lease is compared with a wall clock.

TEST_F(DatacenterPitfallTest, ACrashedDatacenterBecomesStaleEverywhereWhateverTheClocksSay) {
  Scenario& world = Start();
  for (const int node : world.cluster.NodesIn("eu")) world.cluster.ShiftWallClock(node, 24h);
  for (const int node : world.cluster.NodesIn("ap")) world.cluster.ShiftWallClock(node, -24h);
  world.cluster.RunFor(kLease);

  world.cluster.CrashDatacenter("eu");
  world.cluster.RunFor(kLease + 2s);

  for (int node = world.cluster.NodesIn("us").front(); node < world.cluster.size(); ++node) {
    EXPECT_TRUE(SeenBy(node, "eu").stale) << node;
    EXPECT_FALSE(SeenBy(node, "ap").stale) << node;
  }
  const Time began = world.now();
  EXPECT_EQ(ReasonOf(Spawn(world.In("us").In("eu")).status()), Reason::kDcStale);
  EXPECT_LT(world.now() - began, 1ms);
}

// ---- 7. The control plane is used without timeouts and without compare-and-set, and collects leases.

TEST_F(DatacenterPitfallTest, ACallThatNeedsASilentGlobalControlPlaneEndsInTimeAndSaysSo) {
  Scenario& world = Start();
  world.cluster.StallGlobalStore();
  const Time began = world.now();

  EXPECT_THAT(world.Add("us", {kClaimed, "1"}), HasSubstr("global control plane"));

  EXPECT_LE(world.now() - began, 5s);
}

TEST_F(DatacenterPitfallTest, ALateFirstRegistrationOverwritesNothingAndRestartsLeaveNoRecords) {
  Scenario& world = Start({.nodes = 1});
  cluster::EmbeddedStore& global = world.cluster.global_store();
  const size_t records = global.size(Table::kControl) + global.size(Table::kLease);

  for (int i = 0; i < 5; ++i) {
    global.NextMutations(TestCluster::NameOf(0), cluster::EmbeddedFate::kAppliedLate, 2);
    world.cluster.RestartDatacenter("eu");
    ASSERT_TRUE(world.cluster.Settle().ok());
    world.cluster.RunFor(1s);
  }

  const auto current = world.cluster.datacenter_node(0)->cluster().view().members.at(0).address;
  world.cluster.RunFor(3s);
  for (int i = 0; i < 100; ++i) {
    world.cluster.RunFor(100ms);
    ASSERT_THAT(SeenBy(1, "eu").gateways, ::testing::ElementsAre(current));
  }
  EXPECT_EQ(global.size(Table::kControl) + global.size(Table::kLease), records);
}

// ---- 8. Names run together in keys, and records are written although nothing has changed.

TEST_F(DatacenterPitfallTest, NamesThatRunTogetherStayApart) {
  const auto configure = [](int, ClusterNodeOptions& node) {
    node.region = node.datacenter == "bc" ? "a" : "ab";
  };
  Scenario& world = Start({.nodes = 1, .configure = configure, .datacenters = {"bc", "c"}});

  EXPECT_EQ(SeenBy(0, "bc").region, "a");
  EXPECT_EQ(SeenBy(0, "c").region, "ab");
  EXPECT_EQ(world.Add("bc", {kClaimed, "a.b"}), "1 in bc");
  EXPECT_EQ(world.Add("c", {kClaimed, "a=2Eb"}), "1 in c");
  EXPECT_EQ(world.Add("c", {kClaimed, "ab"}), "1 in c");
}

TEST_F(DatacenterPitfallTest, AQuietDatacenterWritesOnlyItsRenewals) {
  Scenario& world = Start();
  world.cluster.RunFor(kLease);
  const uint64_t before = world.cluster.GlobalWrites();

  world.cluster.RunFor(100s);

  // Each of three datacenters renews two records every 2 s.
  EXPECT_NEAR(static_cast<double>(world.cluster.GlobalWrites() - before), 3 * 2 * 50, 12);
}

// ---- 9. No gateway means a crash, a spawn loses its options, and names are the only way to route.

TEST_F(DatacenterPitfallTest, ARecordWithoutUsableGatewaysFailsTheCallAndNothingElse) {
  for (const std::vector<std::string>& addresses : {std::vector<std::string>{}, {"", "#"}}) {
    Scenario& world = Start({.nodes = 1});
    world.cluster.Pause(0);
    world.cluster.RunFor(100ms);

    ReplaceGateways("eu", addresses);

    EXPECT_THAT(WhereSpawned(world.In("us").In("eu")), HasSubstr("UNAVAILABLE"));
    EXPECT_THAT(world.Add("us", {kRuled, "eu-1"}), HasSubstr("UNAVAILABLE"));
    EXPECT_EQ(WhereSpawned(world.In("us").In("ap")), "ap");
  }
}

TEST_F(DatacenterPitfallTest, ASpawnKeepsItsRoleAndItsSupervisor) {
  Scenario& world = Start({.configure = [](int number, ClusterNodeOptions& node) {
    if (number == 1) node.roles = {"render"};
  }});

  for (int i = 0; i < 5; ++i) {
    const auto worker = Spawn(world.In("us").In("eu").OnRole("render"), {.profile = "brittle"});

    EXPECT_THAT(worker.value().Ask(false), IsOkAndHolds("node-1"));
    EXPECT_FALSE(worker->Ask(true).ok());
    EXPECT_FALSE(worker->Ask(false).ok()) << "the default supervisor would have restarted it";
  }
}

TEST_F(DatacenterPitfallTest, SpawnsFollowLabelsRoundTripsDrainsAndLosses) {
  Scenario& world = Start({.configure = [](int number, ClusterNodeOptions& node) {
    if (node.datacenter != "us") node.datacenter_labels = {"gpu=yes"};
    if (number == 2) node.gateway_weight = 5;
  }});
  world.cluster.SetRoundTrip("us", "ap", 200ms);
  world.cluster.RunFor(kLease);
  const Datacenter gpus = world.In("us").In({.labels = {"gpu=yes"}});

  EXPECT_THAT(SeenBy(3, "eu").gateway_weights, ::testing::Contains(5));
  EXPECT_EQ(WhereSpawned(gpus), "eu");
  ASSERT_TRUE(world.cluster.DrainDatacenter("eu").ok());
  world.cluster.RunFor(1s);
  EXPECT_EQ(WhereSpawned(gpus), "ap");
  ASSERT_TRUE(world.cluster.UndrainDatacenter("eu").ok());
  world.cluster.RunFor(1s);
  EXPECT_EQ(WhereSpawned(gpus), "eu");
  world.cluster.CrashDatacenter("eu");
  world.cluster.RunFor(2s);
  EXPECT_EQ(WhereSpawned(gpus), "ap");
}

}  // namespace
}  // namespace quern::testing::pitfalls_test
