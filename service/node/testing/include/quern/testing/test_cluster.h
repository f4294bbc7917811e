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
// Each node is assembled as a ClusterNode is. Scheduling, encoding, connections, membership, placement,
// fencing, gossip, channels and topics are production code. The network and the control plane, which
// also stores the grains' state and durable channels and topics, are simulated. A node that was evicted
// joins again. Any `state_store`, `global_state_store` or `region_state_store` is a database in memory,
// which no cut affects.
//
// With the option `datacenters` there are several such clusters, each with a control plane of its
// own, and a global control plane in a further place (docs/guide/testing.md).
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
#include <string_view>
#include <vector>

#include <gtest/gtest.h>

#include "quern/cluster/embedded_store.h"
#include "quern/cluster_node.h"
#include "quern/datacenter/node.h"
#include "quern/testing/internal/test_failure.h"

namespace quern::testing {

struct TestClusterOptions {
  uint64_t seed = 1;
  int nodes = 3;                       // at least 1; per datacenter
  std::vector<HostedKind> kinds = {};  // of every node
  // Changes the options of a node, each time that it starts; it may call the function that does so in
  // production. `datacenter` is already set, and `log` is kError. The cluster ignores the options about
  // a node's surroundings: names, addresses, keys, control planes, files, the environment, the admin
  // port, the export of traces, `log_levels`, `stop_pause` and `after_eviction`. It also replaces the
  // clock and the random numbers of `system`.
  std::function<void(int node, ClusterNodeOptions& options)> configure = nullptr;
  // Different names; empty: one cluster that is no datacenter. The first has the nodes from 0.
  std::vector<std::string> datacenters = {};
  Duration round_trip = std::chrono::milliseconds(80);         // between any two datacenters
  Duration global_round_trip = std::chrono::milliseconds(40);  // to the global control plane
  Duration node_round_trip =
      Duration::zero();  // between two nodes of one cluster; zero: about 1 ms
  // The wall clocks begin here. Choose a later time than 1970 before you set a clock back.
  WallTime wall_start = {};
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

  // Returns the node's member of the gossip, which must not outlive the cluster; null while the node is
  // no member. Its handlers run on the test's thread.
  std::shared_ptr<gossip::Gossip> gossip(int node) const;

  // Returns false if the node has crashed or stopped, and true otherwise, also while it is paused.
  bool IsRunning(int node) const;

  // Returns the running node that has the newest activation of the grain, if any.
  std::optional<int> NodeOf(const GrainId& grain) const;

  // Starts another node and returns its number. It serves once it has joined; see Settle().
  // Without an argument it belongs to the first datacenter, if there are any.
  int Add();
  int Add(std::string_view datacenter);

  // Starts a new process of the node, like Add(). If the former one still runs, it crashes.
  void Restart(int node);

  // Leaves the cluster and stops the System, like ClusterNode::Stop(). A paused node resumes first.
  // Waits. Fails as cluster::Node::Leave(), or with the count of dropped messages and of failed saves in
  // OnDeactivate, and stops the node nonetheless.
  Status Stop(int node);

  // Act as ClusterNode::Drain() and Undrain(), and fail as cluster::Node's. Wait.
  Status Drain(int node, Duration timeout = kPatience);
  Status Undrain(int node);

  // ---- Faults

  // Ends the node's process like SIGKILL: none of its code runs, and its connections break. The others
  // prove its exit at once, as on one machine; after Isolate() only its successor can.
  void Crash(int node);

  // Stop and continue the node's process, like SIGSTOP and SIGCONT.
  void Pause(int node);
  void Resume(int node);

  // Silently cuts the network between these nodes and all others that exist, until Heal(). All nodes
  // still reach the control plane. After one to two leases the smaller side is evicted, and stays out.
  void Partition(const std::vector<int>& nodes);

  // Cuts the node off from all others and from the control planes, until Heal(). It is evicted when its
  // lease ends, or after `outage_max` if most nodes are isolated.
  void Isolate(int node);

  // Ends all partitions, cuts and isolations, and StallGlobalStore().
  void Heal();

  // Returns the control plane, for faults such as stalls, stale reads and lost answers. Without an
  // argument it is that of the first datacenter, if there are any.
  cluster::EmbeddedStore& store();
  cluster::EmbeddedStore& store(std::string_view datacenter);

  // Sets the node's wall clock ahead of that of clock(), or behind it, also for its later processes.
  void ShiftWallClock(int node, Duration ahead);

  // ---- Datacenters. A name that is not in the options terminates the program.

  // Returns the numbers of its nodes, including those that have crashed or stopped.
  std::vector<int> NodesIn(std::string_view datacenter) const;
  const std::string& DatacenterOf(int node) const;

  // Return what the node knows now. They are empty while it is no member.
  std::vector<datacenter::DatacenterInfo> Datacenters(int node) const;
  std::vector<datacenter::HomeInfo> Homes(int node) const;

  // Returns the newest tenure of the home that a running node knows, if any.
  std::optional<datacenter::HomeInfo> FindHome(std::string_view home) const;

  // Returns the node's part in its datacenter; null while it is no member. It may be destroyed
  // whenever the test waits.
  datacenter::Node* datacenter_node(int node);

  // Sets the round trip between two datacenters.
  void SetRoundTrip(std::string_view one, std::string_view other, Duration round_trip);

  // Mark a datacenter as drained or no longer drained, as an operator does. They do not wait until its
  // homes have moved; FindHome() shows that. An empty `to` stands for its successors. Wait.
  //   UNAVAILABLE     No member reaches the global control plane.
  //   Any other code  As datacenter::Registry::SetDrained().
  Status DrainDatacenter(std::string_view datacenter, std::string_view to = {});
  Status UndrainDatacenter(std::string_view datacenter);

  // Silently cut the network between two datacenters until Heal(): both directions, or only one.
  void CutBetween(std::string_view one, std::string_view other);
  void CutOneWay(std::string_view from, std::string_view to);

  // Cuts a datacenter off from the global control plane until Heal().
  void CutFromGlobalStore(std::string_view datacenter);

  // Cuts a datacenter off from all others and from the global control plane until Heal(). Its nodes
  // still reach each other and their own control plane.
  void IsolateDatacenter(std::string_view datacenter);

  // Crashes all its nodes.
  void CrashDatacenter(std::string_view datacenter);

  // Restarts all its nodes. Its control plane still has its records, and the states in them.
  void RestartDatacenter(std::string_view datacenter);

  // Restarts all its nodes with a new, empty control plane.
  void RebuildDatacenter(std::string_view datacenter);

  // Holds all requests to the global control plane. Heal() applies them, however late that is.
  void StallGlobalStore();

  // Copies the global control plane, and puts it back to the last copy; without one it becomes empty.
  // Running nodes notice the loss, and recover (docs/operate/backup.md).
  void BackUpGlobalStore();
  void RestoreGlobalStore();

  // Returns the global control plane, for faults of single nodes.
  cluster::EmbeddedStore& global_store();

  // Returns the test's own connection to it, which meets no faults. Keys begin with "test.". Its
  // callbacks run while the test waits.
  cluster::ControlPlane& global_plane();

  // Returns the number of writes that nodes have tried there, to keys that begin with `prefix`.
  uint64_t GlobalWrites(std::string_view prefix = {}) const;

  // ---- Time

  Clock& clock();

  // Lets `duration` pass. Waits.
  void RunFor(Duration duration);

  // Runs until `done()`, which is called after each step. Returns false after `limit`. Waits.
  bool RunUntil(const std::function<bool()>& done, Duration limit = kPatience);

  // Runs until the nodes that are neither paused nor isolated have the same view, which consists of
  // them alone; each datacenter has its own. The datacenters that reach the global control plane must
  // also know each other's records and homes. Grains and homes may still be moving then. Waits.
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
