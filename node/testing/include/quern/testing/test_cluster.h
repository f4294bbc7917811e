// A cluster of your own grains and actors on the test's thread, in virtual time. The test crashes,
// pauses and separates its nodes, and a seed decides the order of everything else. The same seed gives
// the same run.
//
//   TestCluster cluster({.seed = 7, .nodes = 3, .kinds = {quern::KindOf<Counter>()}});
//   const auto visits = cluster.system(0).Grain<CounterApi>("visits");
//   EXPECT_EQ(visits.Ask(Add{1}).value(), 1);
//   const int host = cluster.NodeOf({"counter", "visits"}).value();
//   cluster.Crash(host);
//   EXPECT_TRUE(cluster.Settle().ok());
//   EXPECT_EQ(cluster.system((host + 1) % 3).Grain<CounterApi>("visits").Ask(Add{1}).value(), 2);
//
// Each node has a System and a cluster::Node of its own. Scheduling, encoding, connections,
// membership, placement and fencing are production code. The network and the control plane, which
// also stores the grains' state, are simulated. A node that was evicted joins again, as a ClusterNode
// does. The nodes have no gossip and no channels between them.
//
// Time passes only while the test waits: in an ask, a probe, or a method that is marked "Waits." The
// rules of StepSystem apply (step_system.h), and a failure of the test prints the seed.
//
// Nodes are numbered from 0, and a number that does not exist terminates the program. The cluster
// belongs to the thread that created it, and handlers must not call it. That thread may have only one
// TestCluster or StepSystem at a time.

#ifndef QUERN_TESTING_TEST_CLUSTER_H_
#define QUERN_TESTING_TEST_CLUSTER_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <source_location>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "quern/cluster/embedded_store.h"
#include "quern/cluster_node.h"
#include "quern/testing/internal/test_failure.h"

namespace quern::testing {

struct TestClusterOptions {
  uint64_t seed = 1;
  int nodes = 3;                       // at least 1
  std::vector<HostedKind> kinds = {};  // of every node
  // Changes the options of a node, each time that it starts. These count: `kinds`, `roles`, `labels`,
  // `lease`, `outage_max`, `silent_members_are_gone`, `join_timeout`, `expected_members`,
  // `min_members`, `min_members_timeout`, `moves_per_second`, `disable_relocation`, `wire`, `log`
  // (here kError by default), `log_format`, and `system` except for its name, clock and random numbers.
  std::function<void(int node, ClusterNodeOptions& options)> configure = nullptr;
};

class TestCluster {
 public:
  static constexpr Duration kPatience = std::chrono::minutes(2);

  // Starts the nodes and calls Settle(). The test fails if that does. Waits.
  explicit TestCluster(const TestClusterOptions& options = {},
                       std::source_location where = std::source_location::current())
      : trace_(where.file_name(), static_cast<int>(where.line()),
               "seed " + std::to_string(options.seed)) {
    if (const Status started = Start(options); !started.ok()) {
      internal::TestFailure(where) << "the cluster has not started: " << started;
    }
  }

  // Stops all Systems, also those that have crashed: their remaining handlers, OnDeactivate() and
  // destructors run now, without a network. Waits.
  ~TestCluster() = default;

  // ---- Nodes

  // Returns the number of nodes, including those that have crashed or stopped.
  int size() const;

  // Returns the node's name in the cluster and in store(): "node-0".
  static std::string NameOf(int node) { return "node-" + std::to_string(node); }

  // Returns the System of the node's latest process. It and its Refs stay valid as long as the
  // cluster, but reach nothing once that process has crashed or stopped.
  System& system(int node);

  // Returns false if the node has crashed or stopped, and true otherwise, also while it is paused.
  bool IsRunning(int node) const;

  // Returns the running node that has the newest activation of the grain, if any.
  std::optional<int> NodeOf(const GrainId& grain) const;

  // Starts another node and returns its number. It serves once it has joined; see Settle().
  int Add();

  // Starts a new process of the node, like Add(). If the former one still runs, it crashes.
  void Restart(int node);

  // Leaves the cluster and stops the System, like ClusterNode::Stop(). A paused node resumes first.
  // Waits. Fails as cluster::Node::Leave(), and stops the node nonetheless.
  Status Stop(int node);

  // Act as ClusterNode::Drain() and Undrain(), and fail as cluster::Node's. Wait.
  Status Drain(int node, Duration timeout = kPatience);
  Status Undrain(int node);

  // ---- Faults

  // Ends the node's process like SIGKILL: none of its code runs, and its connections break.
  void Crash(int node);

  // Stop and continue the node's process, like SIGSTOP and SIGCONT.
  void Pause(int node);
  void Resume(int node);

  // Silently cuts the network between these nodes and all others that exist, until Heal(). All nodes
  // still reach the control plane, so none is evicted for it.
  void Partition(const std::vector<int>& nodes);

  // Cuts the node off from all others and from the control plane, until Heal(). It is evicted when its
  // lease ends, or after `outage_max` if most nodes are isolated.
  void Isolate(int node);

  // Ends all partitions and isolations.
  void Heal();

  // Returns the control plane, for faults such as stalls, stale reads and lost answers.
  cluster::EmbeddedStore& store();

  // ---- Time

  Clock& clock();

  // Lets `duration` pass. Waits.
  void RunFor(Duration duration);

  // Runs until `done()`, which is called after each step. Returns false after `limit`. Waits.
  bool RunUntil(const std::function<bool()>& done, Duration limit = kPatience);

  // Runs until the nodes that are neither paused nor isolated have the same view, which consists of
  // them alone. Grains may still be moving then. Waits.
  //   DEADLINE_EXCEEDED  `limit` has passed; the message says what is missing.
  //   Any other code     A node has invalid options, or could not host a kind.
  Status Settle(Duration limit = kPatience);

 private:
  struct Parts;
  struct PartsDeleter {
    void operator()(Parts* parts) const;
  };

  Status Start(const TestClusterOptions& options);

  ::testing::ScopedTrace trace_;
  std::unique_ptr<Parts, PartsDeleter> parts_;
};

}  // namespace quern::testing

#endif  // QUERN_TESTING_TEST_CLUSTER_H_
