// Three simulated datacenters of two nodes each, for the tests of the cluster's features across them.

#ifndef QUERN_TESTS_DATACENTER_FEATURES_FEATURES_WORLD_H_
#define QUERN_TESTS_DATACENTER_FEATURES_FEATURES_WORLD_H_

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/quern.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"

namespace quern::testing::features {

class FeaturesTest : public ::testing::Test {
 protected:
  using Configure = std::function<void(ClusterNodeOptions&)>;

  // The successor of "eu" is "us", and then "asia".
  void Start(std::vector<HostedKind> kinds, const Configure& more = nullptr, uint64_t seed = 1) {
    const auto configure = [more](int, ClusterNodeOptions& node) {
      node.system.logger = &NullLogger();
      if (node.datacenter == "eu") node.successors = {"us", "asia"};
      if (more) more(node);
    };
    cluster_.emplace(TestClusterOptions{.seed = seed,
                                        .nodes = 2,
                                        .kinds = std::move(kinds),
                                        .configure = configure,
                                        .datacenters = {"eu", "us", "asia"}});
  }

  int LastIn(std::string_view datacenter) { return cluster_->NodesIn(datacenter).back(); }
  System& In(std::string_view datacenter) { return cluster_->system(LastIn(datacenter)); }

  // Returns the datacenter in which the grain is active, or "nowhere".
  std::string Where(const GrainId& grain) {
    const std::optional<int> node = cluster_->NodeOf(grain);
    return node ? cluster_->DatacenterOf(*node) : "nowhere";
  }

  bool MovesTo(std::string_view home, std::string_view holder) {
    return cluster_->RunUntil([&] { return cluster_->FindHome(home).value().holder == holder; });
  }

  std::optional<TestCluster> cluster_;
};

}  // namespace quern::testing::features

#endif  // QUERN_TESTS_DATACENTER_FEATURES_FEATURES_WORLD_H_
