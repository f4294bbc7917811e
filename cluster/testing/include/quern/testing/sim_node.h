// A simulated node: the real Membership and GrainDirectory on a simulated executor, network,
// control plane and grain host. After an eviction it joins again, as a production node does.

#ifndef QUERN_TESTING_SIM_NODE_H_
#define QUERN_TESTING_SIM_NODE_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "quern/cluster/control_plane_state_store.h"
#include "quern/cluster/grain_directory.h"
#include "quern/cluster/membership.h"
#include "quern/cluster/store_guard.h"
#include "quern/cluster/store_recovery.h"
#include "quern/testing/sim_host.h"
#include "quern/testing/sim_net.h"
#include "quern/testing/sim_plane.h"

namespace quern::testing {

struct SimOptions {
  cluster::LeaseTimes lease = cluster::LeaseTimes().DividedBy(10);
  uint32_t partitions = 16;
  cluster::PlacementStrategy placement = cluster::PlacementStrategy::kHash;
  bool exit_provable = true;  // the nodes trust connection resets
  bool one_machine = false;   // each node can ask the kernel about each other, not only a successor
  Duration call_timeout = std::chrono::milliseconds(500);
  size_t ended_epochs_max = 64;
  SimNet::Options net{};
  Duration store_delay_max = std::chrono::milliseconds(2);
  // Injected fault in the state store: saves overwrite without comparing revisions.
  bool blind_saves = false;
  int moves_per_second = 0;  // as in cluster::DirectoryOptions
  // Each join reads the identity of the store, as in production. Required if the store loses writes.
  bool opens_store = false;
  // With opens_store: nodes recover a store that has lost writes, as a ClusterNode does by default.
  bool recovers = false;
  // These two hold for the nodes that boot from now on.
  bool new_hosts = false;  // a node runs on another host than its predecessor
  bool silent_members_are_gone = false;

  bool guards_store = false;  // each node has a cluster::StoreGuard, as a ClusterNode does
};

// Events on all nodes of a simulation.
struct SimNodeCounts {
  uint64_t evictions = 0;
  uint64_t joins_after_recovery = 0;
  uint64_t moves_to_joiners = 0;
  uint64_t moves_by_drains = 0;
  uint64_t peer_leases = 0;
  uint64_t peer_lease_messages = 0;  // requests and acknowledgements
};

// The parts of a simulation that its nodes share.
struct SimWorld {
  VirtualTime& time;
  SimNet& net;
  cluster::EmbeddedStore& store;
  SimStoreLog& store_log;
  SimOracles& oracles;
  SimNodeCounts& counts;
  const SimOptions& options;
  std::function<bool(const remoting::ProcessId&)> lives;
};

class SimCaller;

class SimNode : public cluster::MembershipPort,
                public cluster::DirectoryPort,
                public cluster::MembershipObserver {
 public:
  // With `twin_of`, it has the node name and the host name of that node, but runs on another machine.
  SimNode(SimWorld world, std::string name, uint64_t seed, const SimNode* twin_of = nullptr);
  // Simulates a crash: the sessions end, and the state in memory is lost.
  ~SimNode() override;
  SimNode(const SimNode&) = delete;
  SimNode& operator=(const SimNode&) = delete;

  void Join();
  // Leaves in an orderly way: drains, then closes.
  void Leave();

  // Sends an event to a grain on any node. `done` gets OK once the event is saved.
  void Ask(const GrainId& id, Duration timeout, std::function<void(Status)> done);

  void Freeze() { executor_->Freeze(); }
  void Thaw() { executor_->Thaw(); }
  bool frozen() const { return executor_->frozen(); }

  // Returns true if the node is active in its own view and has a valid lease.
  bool IsServing() const;
  bool MayServe() const;
  bool on_peer_lease() const { return on_peer_lease_; }
  bool left() const { return left_; }
  // Returns true if Leave() failed here, but the view says that this node is leaving.
  bool half_left() const;

  // Describes the node's state, for test output.
  std::string Describe() const;

  const std::string& name() const { return name_; }
  const remoting::ProcessId& process() const { return endpoint_->identity.process_id; }
  const remoting::PeerAddress peer() const;
  cluster::Membership& membership() { return *membership_; }
  cluster::GrainDirectory& directory() { return *directory_; }
  SimHost& host() { return *host_; }
  VirtualExecutor& executor() { return *executor_; }
  int evictions() const { return evictions_; }
  const cluster::MembershipHealth& health() const { return health_; }
  const Status& last_join() const { return last_join_; }

  // MembershipPort
  void SendToMember(const remoting::PeerAddress& to, remoting::SystemBody body) override;
  void ProbeMember(const remoting::PeerAddress& member, Duration timeout,
                   std::function<void(remoting::ProbeResult)> done) override;
  bool ProcessIsGone(const cluster::Member& member) override;

  // DirectoryPort
  void Send(const remoting::PeerAddress& to, remoting::SystemBody body) override;
  void Call(const remoting::PeerAddress& to, remoting::SystemBody body, Duration timeout,
            CallDone done) override;
  void Activate(const GrainId& id, const Epoch& epoch, ActivateDone done) override;
  void Deactivate(const GrainId& id, const Status& why) override;
  void FetchView(uint64_t at_least) override;
  void OnMoving(const GrainId& id) override;

  // MembershipObserver
  void OnView(const cluster::ViewPtr& view, bool continuous) override;
  void OnServingUntil(Time until) override;
  void OnPeerLease(Time latest_end) override;
  void OnHealth(const cluster::MembershipHealth& health) override { health_ = health; }
  void OnEvicted(const Status& why) override;
  void OnFrozen(const Status& why) override;

 private:
  void OpenEndpoint();
  void CreateProtocols(const cluster::StoreIdentity& store);
  void OnJoined(const Status& status);
  cluster::Member Self() const;
  void OnMessage(const remoting::NodeIdentity& from, const remoting::SystemBody& body,
                 const remoting::NetworkHandler::ReplySystem& reply);
  void Drain();
  void JoinAgain();

  SimWorld world_;
  const std::string name_;
  const std::string member_name_;
  const std::string machine_;
  const std::string host_name_;
  const bool silent_are_gone_ = world_.options.silent_members_are_gone;
  const std::unique_ptr<Random> random_;
  int processes_ = 0;
  const std::unique_ptr<VirtualExecutor> executor_;
  std::unique_ptr<SimEndpoint> endpoint_;
  std::unique_ptr<SimHost> host_;  // outlives the planes, whose last answers still reach it
  const std::unique_ptr<SimPlane> records_;
  const std::unique_ptr<SimPlane> leases_;
  const std::unique_ptr<SimPlane> state_records_;
  const std::unique_ptr<cluster::ControlPlane> blind_;  // over state_records_; may be null
  std::shared_ptr<cluster::StoreGuard> guard_;          // may be null; shared with state_
  std::unique_ptr<cluster::ControlPlaneStateStore> state_;
  std::unique_ptr<SimCaller> caller_;
  std::unique_ptr<cluster::GrainDirectory> directory_;
  std::unique_ptr<cluster::Membership> membership_;
  std::unique_ptr<cluster::StoreRecovery> recovery_;
  cluster::FormerStore former_store_;
  bool leaving_ = false;
  bool left_ = false;
  bool on_peer_lease_ = false;
  int evictions_ = 0;
  Status last_join_;
  cluster::MembershipHealth health_;
};

}  // namespace quern::testing

#endif  // QUERN_TESTING_SIM_NODE_H_
