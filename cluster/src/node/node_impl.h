// Connects the parts of a cluster::Node: passes network messages to Membership, GrainDirectory or
// the System, and new views to all of them. It contains no protocol logic.

#ifndef QUERN_CLUSTER_SRC_NODE_NODE_IMPL_H_
#define QUERN_CLUSTER_SRC_NODE_NODE_IMPL_H_

#include <functional>
#include <memory>
#include <optional>

#include "actors/remote_actors.h"
#include "coordination/system_end.h"
#include "fitness/fitness_monitor.h"
#include "inbound/client_rules.h"
#include "inbound/inbound_messages.h"
#include "inbound/placement_steps.h"
#include "leave/graceful_leave.h"
#include "member/address_watch.h"
#include "member/cluster_report.h"
#include "member/node_context.h"
#include "member/node_gossip.h"
#include "member/view_publisher.h"
#include "node/former_members.h"
#include "node/kinds_of_others.h"
#include "node/member_router.h"
#include "node/protocol_port.h"
#include "node/retirement.h"
#include "node/upgrade_step.h"
#include "quern/cluster/delete_in_process.h"
#include "quern/cluster/scoped_control_plane.h"
#include "quern/cluster/simulated_node.h"
#include "quern/cluster/store_incarnation.h"
#include "quern/runtime/network_seat.h"

namespace quern::cluster {

class NodeLocks;

class NodeImpl : public Node,
                 private Locator,
                 private NodeInterior,
                 private remoting::NetworkHandler,
                 private remoting::LaneHandler,
                 private MembershipObserver {
 public:
  NodeImpl(System& system, NodeOptions options, std::unique_ptr<SimulatedIo> io = nullptr);
  ~NodeImpl() override;
  static void operator delete(NodeImpl* node, std::destroying_delete_t) {
    DeleteInProcess(node, static_cast<pid_t>(node->context_.process.pid));
  }

  // Listens and joins; blocks the thread. Called once, before anything else.
  Status Start();
  // Replaces Start() for a node with a SimulatedIo.
  Status StartSimulated(std::function<void(const Status&)> joined);

  // ---- Node
  Status Leave() override;
  Status LeaveWithin(Duration timeout) override;
  Status Drain(Duration timeout) override { return SetDrained(true, timeout); }
  Status Undrain() override { return SetDrained(false, options_.lease.length); }
  Status Down(std::string_view node_id, bool exited) override;
  MembershipHealth health() const override { return report_.health(); }
  MessageRouter& router() override { return *router_; }
  void ObserveViews(std::function<void(const ViewInfo&)> on_view) override;
  ViewInfo view() const override { return views_.latest(); }
  Executor& executor() override { return *context_.io; }
  remoting::Network& network() override { return *context_.network; }
  std::shared_ptr<gossip::Gossip> gossip() override { return gossip_.gossip(); }

 private:
  // Locator; thread-safe
  bool AdmitsForwarded(uint64_t term) override { return home_fence_.Admits(term); }

  // ---- Everything below: executor only

  // Locator
  void Locate(const GrainId& id, const Epoch& stale, Time deadline,
              std::function<void(StatusOr<Location>)> done) override;
  void FlushLost(const GrainId& id, const Location& route,
                 std::function<void(bool)>&& done) override {
    receiver_->lost_routes().Flush(id, route, std::move(done));
  }
  bool IsMemberSince(const remoting::ProcessId& process, uint64_t view_version) override {
    return context_.IsMemberSince(process, view_version);
  }
  bool IsFormerHolderUnreachable(uint64_t term) override {
    return options_.extension != nullptr && options_.extension->IsFormerHolderUnreachable(term);
  }
  // Without the lease of its home, the next holder may have asked for forwarders already.
  Epoch HostedHere(const GrainId& id) override {
    const Epoch epoch = directory_ == nullptr ? Epoch() : directory_->HostedEpoch(id);
    return epoch.IsZero() || relocator_->HasLeaseOf(epoch.home_term) ? epoch : Epoch();
  }

  // NodeInterior
  void LocateInCluster(const GrainId& id, const Epoch& stale, Time deadline,
                       std::function<void(StatusOr<Location>)> done) override;
  void InspectInCluster(const GrainId& id, Time deadline,
                        std::function<void(StatusOr<Location>)> done) override {
    router_->InspectInCluster(id, deadline, home_fence_.WithFormerHolders(id, std::move(done)));
  }
  Explanation ExplainInCluster(const GrainId& id, const Location* where) override {
    return directory_->Explain(id, where);
  }
  HomeObserver& home_observer() override { return *relocator_; }
  void ForgetLocations(const remoting::ProcessId& process) override {
    caller_->OnGrainsGone(process);
  }
  void ForgetTerm(uint64_t term, bool was_held_here) override;
  bool HoldsUpTerm(const GrainId& id, uint64_t term) override {
    return caller_->HoldsUpTerm(id, term);
  }
  std::set<std::string> AskersOf(const GrainId& id) override { return caller_->AskersOf(id); }
  void NoteMovingHome(const GrainId& id, uint64_t term) override {
    caller_->NoteMovingHome(id, term);
  }
  std::vector<ActivationInfo> Unreported() const override {
    return directory_ == nullptr ? std::vector<ActivationInfo>() : directory_->hosted();
  }
  bool HasLease() const override { return !context_.fence.IsUp(); }
  void SetUnfit(bool unfit) override {
    if (fitness_) fitness_->SetLacksGlobalPlane(unfit);
  }
  void RestartGlobalLocks(std::optional<uint64_t> incarnation) override;
  void OnFinalLevel(uint32_t level) override {
    if (upgrade_step_) upgrade_step_->OnFinalLevel(level);
  }

  // NetworkHandler
  // Never called, because OnBorrowedMessage() replaces it.
  void OnUserMessage(const remoting::NodeIdentity&, remoting::UserMessage, ReplyUser) override {}
  void OnBorrowedMessage(const remoting::NodeIdentity& from, remoting::UserMessage& message,
                         Credit credit, remoting::Replier replier) override;
  void OnUnsure(const remoting::UnsureMessages& messages) override;
  void OnSystemMessage(const remoting::NodeIdentity& from, remoting::SystemBody body,
                       ReplySystem reply) override;
  void OnSessionUp(const remoting::NodeIdentity& peer) override;
  void OnSessionDown(const remoting::SessionEnd& end) override;
  void OnHigherViewVersion(const remoting::NodeIdentity& from, uint64_t version) override {
    if (membership_ != nullptr && IsMember(from)) membership_->OnHigherVersion(version);
  }
  // The network itself refuses processes that have left the view.
  Status AdmitPeer(const remoting::NodeIdentity& peer) override {
    return ClientRules::CheckId(peer, context_.view.get());
  }

  // LaneHandler, on any thread
  void OnLaneMessage(size_t reader, const remoting::NodeIdentity& from,
                     remoting::UserMessage& message, Credit credit,
                     remoting::Replier replier) override;
  void OnLaneTells(size_t reader, const remoting::NodeIdentity& from,
                   remoting::UserMessage& message,
                   std::span<remoting::GroupedTell> tells) override {
    remoting::Replier none;
    if (client_rules_.Admit(from, message, none, *options_.logger))
      receiver_->ReceiveOnLane(reader, from, message, tells);
  }
  void OnLaneAhead(size_t reader, std::span<const remoting::UserMessage* const> messages) override {
    receiver_->Expect(reader, messages);
  }
  std::shared_ptr<void> OnLaneThread() override { return receiver_->OnLaneThread(); }

  // MembershipObserver
  void OnView(const ViewPtr& view, bool continuous) override;
  void OnServingUntil(Time until) override;
  void OnPeerLease(Time latest_end) override { relocator_->OnPeerLease(latest_end); }
  void OnHealth(const MembershipHealth& health) override { report_.SetHealth(health); }
  void OnEvicted(const Status& why) override;
  void OnFrozen(const Status& why) override;

  void OnOutsiderMessage(const remoting::NodeIdentity& from, const remoting::SystemBody& body,
                         const ReplySystem& reply);
  void OnDeactivated(const GrainId& id, const Epoch& epoch);
  void ReportEnd(const GrainId& id, const Epoch& epoch);
  bool IsMember(const remoting::NodeIdentity& peer) const {
    return peer.role == remoting::NodeRole::kNode && peer.datacenter == options_.datacenter;
  }
  // Returns true, and takes the message, if it is or carries a step of a placement. Thread-safe.
  bool TakeStep(std::optional<size_t> reader, const remoting::NodeIdentity& from,
                remoting::UserMessage& message, Credit& credit, remoting::Replier& replier) {
    if (!replier) return false;
    const bool is_step = message.type_name == kPlacementStepType;
    if ((!is_step && !CarriesStep(message)) || !IsMember(from)) return false;
    if (is_step) {
      AnswerPlacementStep(*placer_, message, std::move(replier));
    } else {
      receiver_->ReceiveFirstAsk(reader, *placer_, message, std::move(credit), std::move(replier));
    }
    return true;
  }
  void OnRouterSet() {
    protocol_port_->OnRouterSet();
    placer_->Open();
  }
  void Remove(const Member& member);

  Status SetDrained(bool drained, Duration timeout);
  Locator& locator() { return *this; }
  MembershipObserver& observer() { return *this; }
  Status TakeSeat();
  Status StartNetwork();
  Status ConnectNetwork(std::unique_ptr<remoting::Network> network);
  Status Join();
  void BeginJoin(const Membership::Done& done);
  void StartProtocols(const StoreIdentity& store);
  void StartLocks(const StoreIdentity& store);

  // Runs `work` on the executor and waits until it has called back. DEADLINE_EXCEEDED after
  // `limit`.
  Status RunOnExecutor(Duration limit, std::function<void(Membership::Done)> work);

  System& system_;
  ClusterReport& report_ = system_.Service<ClusterReport>();
  FormerMembers& former_members_ = system_.Service<FormerMembers>();
  std::optional<NetworkSeat> seat_;
  NodeContext context_;
  const NodeOptions& options_ = context_.options;
  const ClientRules client_rules_{options_.security};
  ViewPublisher views_{context_.process_id};
  ScopedControlPlane records_{*options_.records};  // callbacks of both planes post to the executor
  ScopedControlPlane leases_{*options_.leases};
  std::optional<ScopedControlPlane> global_;        // in a datacenter
  std::shared_ptr<internal::WorkerPlacer> placer_;  // set before caller_

  // Executor only. The protocols and the network are destroyed there, before the other parts.
  NodeGossip gossip_;
  KindsOfOthers kinds_of_others_;
  const GrainCaller::Inspect inspect_ = [this](const GrainId& id, Time deadline,
                                               const GrainDirectory::LocateDone& done) {
    router_->inspect()(id, deadline, done);
  };
  std::unique_ptr<GrainCaller> caller_;
  std::unique_ptr<InboundMessages> receiver_;
  std::unique_ptr<RemoteActors> actors_;
  std::unique_ptr<MemberRouter> router_;  // thread-safe
  std::unique_ptr<ProtocolPort> protocol_port_;
  std::unique_ptr<GrainDirectory> directory_;
  HomeFence home_fence_{context_, directory_, caller_};
  std::unique_ptr<Relocator> relocator_;
  std::unique_ptr<NodeLocks> locks_;
  std::optional<Retirement> retirement_;
  std::optional<UpgradeStep> upgrade_step_;
  std::unique_ptr<Membership> membership_;
  std::optional<FitnessMonitor> fitness_;
  std::unique_ptr<GracefulLeave> leave_;
  Membership::Done end_join_;  // only its first call counts
  std::optional<AddressWatch> address_watch_;
  std::optional<SystemEnd::Callback> on_system_end_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_NODE_IMPL_H_
