// The Service of a run: a TestCluster, the routes of the plan in each of its processes, and the callers. Like
// a load balancer, it moves a caller away from a node that stops or crashes, and back when the node returns.
//
// It belongs to the thread of the test.

#ifndef QUERN_TESTS_STORM_SERVICE_H_
#define QUERN_TESTS_STORM_SERVICE_H_

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "quern/testing/test_cluster.h"
#include "route.h"
#include "seat.h"

namespace quern::storm {

class Service {
 public:
  // Starts the cluster, and then the load. Waits.
  Service(Stage& stage, bool logs);

  testing::TestCluster& cluster() { return *cluster_; }
  const std::vector<std::string>& datacenters() const { return datacenters_; }
  // Returns the nodes that run, or only those of a datacenter.
  std::vector<int> RunningNodes(const std::optional<std::string>& datacenter = {}) const;

  // Makes the processes that start from now on run a changed program.
  void Release() { ++release_; }
  int Add(const std::string& datacenter);
  void Restart(int node);
  Status Stop(int node);  // Waits.
  void Crash(int node);
  void SetPaused(int node, bool paused);

  // Lets time pass, and opens each process when it has joined. Waits.
  void RunUntil(Millis time);
  // Returns true if some code has run without end while no time passed. Time then passes no more.
  bool spins() const { return spins_; }
  // Returns false if the node does not serve within that time. Waits.
  bool AwaitServing(int node, Millis limit);

  // Lets each process do its part of an event of a stream. Waits.
  void Act(const Event& event, bool begins);
  // These note in the ledger what has been set aside, and what has been stored. They wait.
  void FindSetAside();
  void Audit();

 private:
  void Configure(int node, ClusterNodeOptions& options);
  std::string HomeOf(const GrainId& grain) const;
  void OpenNewProcesses();
  void UpdatePeers();
  void SeatCallers();
  // Returns a process that serves in each datacenter.
  std::vector<const Process*> OnePerDatacenter() const;

  Stage& stage_;
  const bool logs_;
  std::vector<std::string> datacenters_;
  bool spins_ = false;
  uint32_t release_ = 1;
  std::deque<Process> processes_;    // all that were ever started
  std::map<int, Process*> latest_;   // by node
  std::map<int, Process*> serving_;  // by node: open, and not stopping
  std::set<int> paused_;
  std::vector<Seat> seats_;  // by caller
  Routes routes_;
  std::vector<EventSubscription> dead_letters_;  // for the trace
  std::optional<testing::TestCluster> cluster_;  // ends first, because handlers run then
};

}  // namespace quern::storm

#endif  // QUERN_TESTS_STORM_SERVICE_H_
