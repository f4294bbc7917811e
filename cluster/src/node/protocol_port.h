// Connects the Membership and the GrainDirectory of a node to its network and its System. Executor
// only.

#ifndef QUERN_CLUSTER_SRC_NODE_PROTOCOL_PORT_H_
#define QUERN_CLUSTER_SRC_NODE_PROTOCOL_PORT_H_

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "directory/local_activations.h"
#include "inbound/inbound_messages.h"
#include "member/node_context.h"
#include "process/same_machine.h"
#include "quern/cluster/grain_directory.h"
#include "quern/cluster/internal/load_meter.h"
#include "quern/cluster/node_extension.h"
#include "quern/cluster/simulated_node.h"
#include "quern/runtime/internal/system_access.h"
#include "relocation/relocator.h"

namespace quern::cluster {

inline DirectoryOptions DirectoryOptionsFrom(const NodeContext& context,
                                             std::shared_ptr<internal::LocalActivations> local) {
  const NodeOptions& options = context.options;
  DirectoryOptions directory;
  directory.self = context.process_id;
  directory.moves_per_second = options.disable_relocation ? 0 : options.moves_per_second;
  directory.min_members = options.min_members;
  directory.min_members_timeout = options.min_members_timeout;
  directory.local = std::move(local);
  return directory;
}

class ProtocolPort : public MembershipPort, public DirectoryPort {
 public:
  ProtocolPort(NodeContext& context, const System& system,
               std::function<void(uint64_t at_least)> fetch_view)
      : context_(context), system_(system), fetch_view_(std::move(fetch_view)) {}

  // Must be called before the directory has a view.
  void SetRelocator(Relocator* relocator) { relocator_ = relocator; }
  void SetReceiver(InboundMessages* receiver) { receiver_ = receiver; }

  // Starts the activations that were ordered so far. They wait for the System's router, because the end of a
  // grain would not be reported without it, and the directory would send callers here for ever.
  void OnRouterSet() {
    has_router_ = true;
    for (const auto& activate : std::exchange(early_orders_, {})) activate();
  }

  // MembershipPort
  void SendToMember(const remoting::PeerAddress& to, remoting::SystemBody body) override {
    Send(to, std::move(body));
  }
  void ProbeMember(const remoting::PeerAddress& member, Duration timeout,
                   std::function<void(remoting::ProbeResult)> done) override {
    context_.network->Probe(member, timeout, std::move(done));
  }
  void SetSession(const remoting::PeerAddress& member, bool keep) override {
    keep ? context_.network->KeepSession(member)
         : context_.network->RelaxSession(member.process_id);
  }
  bool ProcessIsGone(const Member& member) override {
    if (context_.simulated) return static_cast<SimulatedIo&>(*context_.io).HasExited(member);
    const std::string& address = context_.network->identity().advertised_address;
    if (HasExitedOnThisMachine(member, context_.process, address)) return true;
    return context_.exit_lock.ShowsExitOf(member.process_id) &&
           SeemsToBeOnThisMachine(member, context_.process, address);
  }

  // DirectoryPort
  void Send(const remoting::PeerAddress& to, remoting::SystemBody body) override {
    context_.network->SendSystem(to, std::move(body));
  }
  void Call(const remoting::PeerAddress& to, remoting::SystemBody body, Duration timeout,
            CallDone done) override {
    context_.network->CallSystem(to, std::move(body), timeout, std::move(done));
  }
  void Activate(const GrainId& id, const Epoch& epoch, ActivateDone done) override {
    if (!has_router_) {
      early_orders_.emplace_back([this, id, epoch, done] { Activate(id, epoch, done); });
      return;
    }
    // The activation completes on a worker, and possibly after the node was destroyed.
    context_.port.Activate(
        id, epoch,
        [scoped = context_.scoped_io, done = std::move(done)](StatusOr<ActivationInfo> info) {
          scoped->PostUnguarded([done, info = std::move(info)] { done(info); });
        });
  }
  void Deactivate(const GrainId& id, const Status& why) override {
    context_.port.Deactivate(id, why);
  }
  void Rebalance(const GrainId& id, const Status&) override {
    quern::internal::MoveGrainWhenQuiet(system_, id);
  }
  void FetchView(uint64_t at_least) override { fetch_view_(at_least); }
  const GrainPlacement* PlacementOf(std::string_view kind) override {
    return quern::internal::PlacementOf(system_, kind);
  }
  uint32_t Pressure() override { return load_.Pressure(); }
  void OnHosted(const GrainId& id) override { relocator_->OnHosted(id); }
  void OnNotHosted(const GrainId& id, const Epoch& epoch) override {
    receiver_->OnNotStarted(id, epoch);
  }
  void OnMoving(const GrainId& id) override { relocator_->OnMoving(id); }
  void FlushForwarder(const GrainId& id, const Location& host,
                      const std::function<void()>& done) override {
    receiver_->lost_routes().FlushForwarder(id, host, [done](const Location&) { done(); });
  }
  bool NeedsTerm(const GrainId& id) override {
    return context_.options.extension != nullptr && context_.options.extension->NeedsTerm(id);
  }
  void FindTerm(const GrainId& id, const std::function<void(StatusOr<uint64_t>)>& done) override {
    context_.options.extension->FindTerm(id, done);
  }

 private:
  NodeContext& context_;
  const System& system_;
  const std::function<void(uint64_t at_least)> fetch_view_;
  internal::LoadMeter load_{system_, /*counts_cpu=*/!context_.simulated};
  Relocator* relocator_ = nullptr;
  InboundMessages* receiver_ = nullptr;
  bool has_router_ = false;
  std::vector<std::function<void()>> early_orders_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_PROTOCOL_PORT_H_
