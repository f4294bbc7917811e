// Whole nodes with the default times, while their control plane is away.

#include <absl/strings/str_split.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "client/contacts.h"
#include "quern/cluster/events.h"
#include "quern/quern.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"

namespace quern::testing {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

// Adds the amount, and saves unless it is 0.
struct StockApi : Protocol<int64_t(int64_t)> {
  static constexpr std::string_view kKind = "stock";
};

struct Stock : Grain<StockApi> {
  explicit Stock(int* ended_in) : ended(ended_in) {}
  StatusOr<int64_t> On(const int64_t& amount) {
    return amount == 0 ? StatusOr<int64_t>(*total) : total.SaveThen(*total += amount);
  }
  void OnDeactivate(const Status&) override { ++*ended; }

  int* ended;
  State<int64_t> total{this};
};

// Keeps the lines about the peer lease, and the last ids that an advice has named.
class PeerLog : public Logger {
 public:
  bool IsOn(LogLevel level) const override { return level >= LogLevel::kInfo; }
  void Log(LogLevel, std::string_view message, std::initializer_list<LogField> fields) override {
    for (const LogField& field : fields) {
      const auto* const text = std::get_if<std::string>(&field.value);
      if (text != nullptr && text->find("QUERN_GONE_MEMBERS=") != std::string::npos)
        gone_members = absl::StrSplit(text->substr(text->rfind('=') + 1), ',');
    }
    if (message.find("peers' word") == std::string_view::npos) return;
    const LogField::Value& first = fields.begin()->value;
    const auto* const number = std::get_if<int64_t>(&first);
    lines.push_back(
        std::string(message) + ": " +
        (number != nullptr ? std::to_string(*number / 60) + " min" : std::get<std::string>(first)));
  }

  std::vector<std::string> lines;
  std::vector<std::string> gone_members;
};

class OutageTest : public ::testing::Test {
 protected:
  static constexpr int kGrains = 20;

  void Start(int nodes, Duration outage_max = 1h) {
    cluster_.emplace(
        TestClusterOptions{.nodes = nodes,
                           .kinds = {KindOf<Stock>({.idle_timeout = kNeverIdle}, &ended_)},
                           .configure = [this, outage_max](int node, ClusterNodeOptions& options) {
                             options.log = LogLevel::kOff;
                             options.outage_max = outage_max;
                             options.gone_members = declared_;
                             options.moves_per_second = 1;
                             if (node == 0 || node >= 3) options.system.logger = &log_;
                           }});
    for (int grain = 0; grain < kGrains; ++grain) ASSERT_THAT(Add(0, grain, 1), IsOkAndHolds(1));
  }

  StatusOr<int64_t> Add(int from, int grain, int64_t amount) {
    return cluster_->system(from).Grain<StockApi>(std::to_string(grain)).Ask(amount);
  }

  void SetOutage(bool on) {
    for (int node = 0; node < cluster_->size(); ++node) {
      cluster_->store().CutOff(TestCluster::NameOf(node), on);
    }
  }

  // Lets these nodes read the grains that they host, once per second. Returns the first failure.
  Status ReadFor(Duration duration, const std::vector<int>& nodes) {
    std::vector<int> grains;
    for (int grain = 0; grain < kGrains; ++grain) {
      const auto host = cluster_->NodeOf({"stock", std::to_string(grain)});
      if (std::ranges::count(nodes, host.value_or(-1)) > 0) grains.push_back(grain);
    }
    EXPECT_GE(grains.size(), nodes.size());
    const Time end = cluster_->clock().Now() + duration;
    for (size_t turn = 0; cluster_->clock().Now() < end; ++turn) {
      for (const int grain : grains) {
        const Status read = Add(nodes[turn % nodes.size()], grain, 0).status();
        if (!read.ok()) return read;
      }
      cluster_->RunFor(1s);
    }
    return absl::OkStatus();
  }

  double Metric(std::string_view name) {
    for (const auto& metric : cluster_->system(0).Metrics().metrics) {
      if (metric.name == name) return metric.value;
    }
    return -1;
  }

  int ended_ = 0;
  std::vector<std::string> declared_;
  PeerLog log_;
  std::optional<TestCluster> cluster_;
};

TEST(ProofOfExitTest, WithoutItACrashedNodeStaysForItsLease) {
  const auto members_after_crash = [](bool proof_of_exit) {
    TestCluster cluster({.nodes = 3, .configure = [=](int, ClusterNodeOptions& options) {
                           options.proof_of_exit = proof_of_exit;
                         }});
    cluster.Crash(2);
    cluster.RunFor(10s);
    return cluster.system(0).Metrics().Value(metric_names::kClusterMembers);
  };

  EXPECT_EQ(members_after_crash(true), 2);
  EXPECT_EQ(members_after_crash(false), 3);
}

TEST_F(OutageTest, TenMinutesFailNoCallThatDoesNotSaveAndEndNoGrain) {
  Start(3);

  SetOutage(true);
  EXPECT_THAT(ReadFor(10min, {0, 1, 2}), IsOk());
  SetOutage(false);
  EXPECT_THAT(ReadFor(1min, {0, 1, 2}), IsOk());

  for (int grain = 0; grain < kGrains; ++grain) EXPECT_THAT(Add(1, grain, 1), IsOkAndHolds(2));
  EXPECT_EQ(ended_, 0);
}

TEST_F(OutageTest, AMajorityFindsItsGrainsAlsoIfTheirDirectoryIsLost) {
  Start(5);

  SetOutage(true);
  cluster_->Crash(4);
  cluster_->Partition({3});
  cluster_->RunFor(10s);

  EXPECT_THAT(ReadFor(10min, {0, 1, 2}), IsOk());
  cluster_->Heal();
  SetOutage(false);
  EXPECT_THAT(cluster_->Settle(1min), IsOk());
  EXPECT_EQ(ended_, 0);
}

TEST_F(OutageTest, MovesWaitForTheControlPlane) {
  Start(2);
  for (int grain = kGrains; grain < 100; ++grain) ASSERT_THAT(Add(0, grain, 1), IsOk());
  cluster_->Drain(1, 1s).IgnoreError();

  SetOutage(true);
  cluster_->RunFor(9s);
  const int ended = ended_;
  cluster_->RunFor(2min);
  EXPECT_EQ(ended_, ended);
  SetOutage(false);
  cluster_->RunFor(20s);

  EXPECT_GT(ended_, ended);
}

TEST_F(OutageTest, TheLogAndTheMetricsShowThePeerLease) {
  Start(2, 5min);
  EXPECT_EQ(Metric(metric_names::kPeerLeaseSecondsLeft), 0);

  SetOutage(true);
  cluster_->RunFor(1min);
  EXPECT_NEAR(Metric(metric_names::kPeerLeaseSecondsLeft), 239, 1.5);
  SetOutage(false);
  cluster_->RunFor(5s);
  EXPECT_EQ(Metric(metric_names::kPeerLeaseSecondsLeft), 0);
  SetOutage(true);
  cluster_->RunFor(302s);

  EXPECT_THAT(Add(0, 0, 0).status().ToString(), HasSubstr("has no lease now"));
  EXPECT_EQ(Metric(metric_names::kPeerLeases), 2);
  const std::string begins = "the lease cannot be renewed: this node serves on its peers' word: ";
  const std::string ends = "this node no longer serves on its peers' word: ";
  EXPECT_THAT(log_.lines, ElementsAre(begins + "4 min", ends + "the lease is renewed",
                                      begins + "4 min", ends + "outage_max has passed"));
}

TEST_F(OutageTest, AnOutageMaxOfZeroStopsTheGrainsWithTheLease) {
  Start(3, 0s);

  SetOutage(true);
  cluster_->RunFor(16s);

  EXPECT_THAT(Add(0, 0, 0).status().ToString(), HasSubstr("has no lease now"));
}

TEST_F(OutageTest, AClusterThatCrashesAsAWholeReturnsAfterOneLease) {
  Start(3);

  for (int node = 0; node < 3; ++node) cluster_->Crash(node);
  for (int node = 0; node < 3; ++node) cluster_->Restart(node);

  EXPECT_THAT(cluster_->Settle(28s), IsOk());
  EXPECT_THAT(Add(1, 0, 1), IsOkAndHolds(2));
}

TEST_F(OutageTest, NewNodesReplaceACrashedClusterOnTheOperatorsWord) {
  Start(3);
  for (int node = 0; node < 3; ++node) {
    cluster_->Isolate(node);  // so that its exit has no witness
    cluster_->Crash(node);
  }
  const int first = cluster_->Add();
  EXPECT_FALSE(cluster_->Settle(2min).ok());

  declared_ = log_.gone_members;
  EXPECT_EQ(declared_.size(), 3);
  cluster_->Add();

  EXPECT_THAT(cluster_->Settle(10s), IsOk());
  EXPECT_THAT(Add(first, 0, 1), IsOkAndHolds(2));

  for (const int node : {first, first + 1}) {
    cluster_->Isolate(node);
    cluster_->Crash(node);
  }
  cluster_->Add();
  EXPECT_FALSE(cluster_->Settle(2min).ok()) << "the ids do not cover a later silence";
}

TEST_F(OutageTest, ANodeLeavesInTimeAlthoughItsCallsWaitForAPeerThatIsCutOff) {
  Start(3);
  cluster_->Partition({2});
  for (int grain = kGrains; grain < 2 * kGrains; ++grain) {
    cluster_->system(0).Grain<StockApi>(std::to_string(grain)).Tell(int64_t{0});
  }

  const Time began = cluster_->clock().Now();
  const Status stopped = cluster_->Stop(0);

  // The error of a late leave would come first.
  EXPECT_THAT(stopped.ToString(),
              ::testing::StartsWith("DEADLINE_EXCEEDED: the stop has dropped "));
  EXPECT_LT(cluster_->clock().Now() - began, SystemOptions().stop_timeout);
}

// A TestCluster has no clients, so these Contacts use the network of a third datacenter.
TEST(GlobalOutageTest, AClientsDatacenterServesItsGrainAgainWithinTwoLeases) {
  int ended = 0;
  TestCluster world(
      {.nodes = 1, .kinds = {KindOf<Stock>({}, &ended)}, .datacenters = {"eu", "us", "asia"}});
  const auto node = [&](int number) -> cluster::Node& {
    return world.datacenter_node(number)->cluster();
  };
  const std::unique_ptr<Random> random = SeededRandom(1);
  cluster::ClientOptions options;
  for (const int number : {0, 1})
    options.nodes.push_back(node(number).network().identity().advertised_address);
  options.clock = &world.clock();
  options.random = random.get();
  cluster::Contacts contacts(options,
                             std::bind_front(&remoting::Network::CallSystem, &node(2).network()));
  const auto poll = [&] {
    node(2).executor().Post([&] { contacts.FetchView(10s, [](const Status&) {}); });
    world.RunFor(2s);  // as a client does
    return contacts.view() != nullptr && contacts.view()->members[0].address == options.nodes[1]
               ? 1
               : 0;
  };
  const int first = poll();
  ASSERT_THAT(world.system(first).Grain<StockApi>("a").Ask(int64_t{5}), IsOkAndHolds(5));

  world.CutFromGlobalStore(world.DatacenterOf(first));
  const Time deadline = world.clock().Now() + 2 * ClusterNodeOptions().lease;
  int used = first;
  while (used == first && world.clock().Now() < deadline) used = poll();

  EXPECT_NE(used, first);
  EXPECT_THAT(world.system(used).Grain<StockApi>("a").Ask(int64_t{0}), IsOkAndHolds(5));
  EXPECT_LE(world.clock().Now(), deadline);
}

}  // namespace
}  // namespace quern::testing
