// The datacenters "eu", "us" and "ap" with ledgers, for tests that inject their faults by hand. The
// oracles of the storms watch, and fail the test when the scenario ends.

#ifndef QUERN_TESTS_DATACENTER_SIMULATION_SCENARIO_H_
#define QUERN_TESTS_DATACENTER_SIMULATION_SCENARIO_H_

#include <gtest/gtest.h>

#include <chrono>
#include <cstdlib>
#include <string>
#include <string_view>
#include <utility>

#include "ledger.h"

namespace quern::testing {

class Scenario {
 public:
  static constexpr Duration kLease = std::chrono::seconds(20);  // the default

  explicit Scenario(TestClusterOptions options = {}) : cluster(Complete(std::move(options))) {
    journal.Attach(cluster.global_plane(), cluster.clock());
  }
  ~Scenario() {
    EXPECT_EQ(journal.violations(), "");
    journal.Detach();
  }

  // Returns the System of the datacenter's last node, which is no keeper unless it has few.
  System& In(std::string_view datacenter) {
    return cluster.system(cluster.NodesIn(datacenter).back());
  }

  StatusOr<Receipt> Add(System& from, const GrainId& id) {
    return LedgerOf(from, id).Ask(Entry{journal.NewCall()}, std::chrono::seconds(5));
  }

  // Adds an entry. Returns a text like "2 in eu", or the error.
  std::string Add(std::string_view from, const GrainId& id) {
    const StatusOr<Receipt> receipt = Add(In(from), id);
    if (!receipt.ok()) return receipt.status().ToString();
    return std::to_string(receipt->total) + " in " + receipt->datacenter;
  }

  std::string HolderOf(std::string_view home) const {
    return cluster.FindHome(home).value().holder;
  }

  // Returns how long it has taken until the home was in `holder`, or Duration::max() after `limit`.
  Duration AwaitHolder(std::string_view home, std::string_view holder,
                       Duration limit = 4 * kLease) {
    const Time began = now();
    while (HolderOf(home) != holder) {
      if (now() - began > limit) return Duration::max();
      cluster.RunFor(std::chrono::milliseconds(20));
    }
    return now() - began;
  }

  // Returns the number of the datacenter's oldest member.
  int CoordinatorOf(std::string_view datacenter) {
    for (const int node : cluster.NodesIn(datacenter)) {
      datacenter::Node* const member = cluster.datacenter_node(node);
      if (member != nullptr && member->cluster().view().is_coordinator) return node;
    }
    ADD_FAILURE() << datacenter << " has no coordinator";
    return 0;
  }

  Time now() { return cluster.clock().Now(); }

  Journal journal;
  TestCluster cluster;

 private:
  TestClusterOptions Complete(TestClusterOptions options) {
    if (options.datacenters.empty()) options.datacenters = {"eu", "us", "ap"};
    options.configure = [this, own = options.configure](int number, ClusterNodeOptions& node) {
      HostLedgers(journal, node, {.idle_timeout = kNeverIdle});
      node.log = std::getenv("QUERN_SIM_LOG") != nullptr ? LogLevel::kDebug : LogLevel::kOff;
      if (node.datacenter == "eu") node.successors = {"us", "ap"};
      if (own) own(number, node);
    };
    return options;
  }
};

}  // namespace quern::testing

#endif  // QUERN_TESTS_DATACENTER_SIMULATION_SCENARIO_H_
