// A whole cluster in one thread and virtual time, determined by a seed: nodes, network, control
// plane, and the oracles that check them.
//
//   SimCluster sim(seed);
//   sim.Start({"a", "b", "c"});  // joined when it returns
//   EXPECT_TRUE(sim.AskFrom("a", GrainId("sim", "x")).ok());
//   sim.Kill("b");
//   EXPECT_TRUE(sim.RunUntilQuiet());
//   EXPECT_EQ(sim.oracles().violations(), "");

#ifndef QUERN_TESTING_SIM_CLUSTER_H_
#define QUERN_TESTING_SIM_CLUSTER_H_

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "quern/testing/sim_node.h"

namespace quern::testing {

class SimCluster {
 public:
  explicit SimCluster(uint64_t seed, SimOptions options = {});
  ~SimCluster();
  SimCluster(const SimCluster&) = delete;
  SimCluster& operator=(const SimCluster&) = delete;

  // Starts nodes and runs until all of them serve in one view. Returns false if that takes longer
  // than 30 s.
  bool Start(const std::vector<std::string>& names);

  // Starts one node, which joins as time advances.
  SimNode& Boot(const std::string& name);

  // Starts a node on another machine that has the node name and the host name of a running one, as
  // after the forced deletion of a pod. `name` stands for it in the methods of this class.
  SimNode& BootTwin(const std::string& name, const std::string& twin_of);

  // Ends the process without a shutdown. Boot() with the same name starts a new one.
  void Kill(const std::string& name) { nodes_.erase(name); }

  bool Has(const std::string& name) const { return nodes_.contains(name); }
  SimNode& node(const std::string& name) { return *nodes_.at(name); }
  const std::map<std::string, std::unique_ptr<SimNode>>& nodes() const { return nodes_; }

  void RunFor(Duration duration) { time_.RunFor(duration); }
  bool RunUntil(const std::function<bool()>& done, Duration limit) {
    return time_.RunUntil(done, limit);
  }

  // Asks a grain, and runs until the answer comes.
  Status AskFrom(const std::string& name, const GrainId& id,
                 Duration timeout = std::chrono::seconds(10));

  // Returns the node on which the grain is active and may serve, or "".
  std::string Where(const GrainId& id) const;

  // Returns a grain whose partition is owned by `name` in the newest view.
  GrainId GrainOwnedBy(const std::string& name);
  // Returns the node that owns the grain's partition in the newest view.
  std::string OwnerOf(const GrainId& id);

  // Cuts the network between two nodes, in both directions.
  void CutBoth(const std::string& a, const std::string& b);
  void HealAll();

  // Acts as EmbeddedStore::Stall(), and counts the requests that it holds.
  void Stall(const std::string& link, bool on);

  // Takes a backup of the whole store.
  void BackUpStore();
  // Restarts the store with its last backup, or empty without one. All connections to it break.
  // Requires SimOptions::opens_store.
  void RestoreStore();

  // Call it after faults have ended. Runs until all nodes are in one shared view and every
  // directory entry refers to an existing activation. Then asks every grain from every node and
  // checks the stored state. Records each failure as a violation.
  bool RunUntilQuiet(Duration limit = std::chrono::seconds(30));
  std::string WhyNotQuiet() const;

  VirtualTime& time() { return time_; }
  SimNet& net() { return net_; }
  cluster::EmbeddedStore& store() { return store_; }
  SimOracles& oracles() { return oracles_; }
  const SimStoreLog& store_log() const { return store_log_; }
  const SimNodeCounts& counts() const { return counts_; }
  SimOptions& options() { return options_; }

 private:
  SimNode& BootLike(const std::string& name, const SimNode* twin_of);
  SimNode* FindProcess(const remoting::ProcessId& process) const;
  bool AwaitQuiet(Duration limit);
  void AskAllFrom(SimNode& node);
  void CheckStored();

  const uint64_t seed_;
  SimOptions options_;
  VirtualTime time_;
  SimOracles oracles_;
  const std::unique_ptr<VirtualExecutor> store_executor_;
  const std::unique_ptr<Random> random_;
  SimNet net_;
  cluster::EmbeddedStore store_;
  SimStoreLog store_log_;
  SimNodeCounts counts_;
  std::map<std::string, std::unique_ptr<SimNode>> nodes_;
};

}  // namespace quern::testing

#endif  // QUERN_TESTING_SIM_CLUSTER_H_
