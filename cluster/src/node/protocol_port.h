// Connects the Membership and the GrainDirectory of a node to its network and its System. Executor
// only.

#ifndef QUERN_CLUSTER_SRC_NODE_PROTOCOL_PORT_H_
#define QUERN_CLUSTER_SRC_NODE_PROTOCOL_PORT_H_

#include <functional>
#include <utility>

#include "node/node_context.h"
#include "quern/cluster/grain_directory.h"

namespace quern::cluster {

class ProtocolPort : public MembershipPort, public DirectoryPort {
 public:
  ProtocolPort(NodeContext& context, std::function<void(uint64_t at_least)> fetch_view)
      : context_(context), fetch_view_(std::move(fetch_view)) {}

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
    return cluster::ProcessIsGone(member, context_.process);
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
    // The activation completes on a worker, and possibly after the node was destroyed.
    context_.port.Activate(
        id, epoch,
        [scoped = context_.scoped_io, done = std::move(done)](StatusOr<ActivationInfo> info) {
          scoped->Post([done, info = std::move(info)] { done(info); });
        });
  }
  void Deactivate(const GrainId& id, const Status& why) override {
    context_.port.Deactivate(id, why);
  }
  void FetchView(uint64_t at_least) override { fetch_view_(at_least); }

 private:
  NodeContext& context_;
  const std::function<void(uint64_t at_least)> fetch_view_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_PROTOCOL_PORT_H_
