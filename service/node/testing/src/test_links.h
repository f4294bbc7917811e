// The topology of a TestCluster: which node is in which datacenter, how far apart they are, and what
// is cut. A node that is added later gets the delays and the cuts of its datacenter. A cluster without
// datacenters has one with an empty name here.

#ifndef QUERN_NODE_TESTING_SRC_TEST_LINKS_H_
#define QUERN_NODE_TESTING_SRC_TEST_LINKS_H_

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "global_store.h"
#include "quern/testing/test_cluster.h"
#include "test_world.h"

namespace quern::testing::internal {

class TestLinks {
 public:
  TestLinks(TestWorld& world, const TestClusterOptions& options);

  // Connects a further node, and returns its number.
  int Add(std::string_view datacenter);

  const std::vector<std::string>& datacenters() const { return names_; }
  const std::vector<int>& NodesIn(std::string_view datacenter) const;
  const std::string& DatacenterOf(int node) const;

  cluster::EmbeddedStore& store(std::string_view datacenter) { return *Find(datacenter).store; }
  // Gives the datacenter an empty control plane, for the processes that start from now on.
  void ReplaceStore(std::string_view datacenter);
  // Terminates the program if there are no datacenters.
  GlobalStore& global();

  void SetRoundTrip(std::string_view one, std::string_view other, Duration round_trip);

  // These act as the methods of TestCluster. Isolate() does not cut the existing nodes' network.
  void Isolate(int node);
  void Cut(std::string_view from, std::string_view to);
  void CutFromGlobalStore(std::string_view datacenter);
  void StallGlobalStore();
  void Heal();

  bool IsIsolated(int node) const { return isolated_.contains(node); }
  bool ReachesGlobalStore(int node) const;

 private:
  struct Site {
    cluster::EmbeddedStore* store = nullptr;
    std::vector<int> nodes{};
    bool cut_from_global = false;
  };
  using Direction = std::pair<std::string, std::string>;

  int size() const { return static_cast<int>(datacenter_of_.size()); }
  Site& Find(std::string_view datacenter);
  // Applies the delay and the cut between their datacenters to one direction between two nodes.
  void Link(int from, int to);
  void LinkAll(std::string_view from, std::string_view to);

  TestWorld& world_;
  const Duration round_trip_;
  const Duration node_round_trip_;
  const std::vector<std::string> names_;
  std::map<std::string, Site, std::less<>> sites_;
  std::deque<std::string> datacenter_of_;  // by node; references to its elements stay valid
  std::optional<GlobalStore> global_;
  std::map<Direction, Duration> round_trips_;
  std::set<Direction> cuts_;
  std::set<int> isolated_;
  bool stalled_ = false;
};

}  // namespace quern::testing::internal

#endif  // QUERN_NODE_TESTING_SRC_TEST_LINKS_H_
