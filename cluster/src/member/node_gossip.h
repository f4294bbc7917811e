// The gossip of a node. It follows the view: it joins members of the view that gossip does not list,
// and bans those that the view has lost. In return it reports suspicions, which decide nothing
// (docs/internals/cluster.md).
//
// Executor only, except where a method says otherwise.

#ifndef QUERN_CLUSTER_SRC_NODE_NODE_GOSSIP_H_
#define QUERN_CLUSTER_SRC_NODE_NODE_GOSSIP_H_

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "member/node_context.h"
#include "quern/gossip/internal/hosted_gossip.h"

namespace quern::cluster {

class NodeGossip {
 public:
  using OnSuspicion = std::function<void(const remoting::ProcessId&, bool suspected)>;

  NodeGossip(NodeContext& context, OnSuspicion on_suspicion)
      : context_(context), on_suspicion_(std::move(on_suspicion)) {}

  // Starts the member, and calls NodeGossipOptions::on_start. Blocks the thread.
  Status Start();

  // Returns when this member has met its peers, or has tried that for a moment. Blocks the thread.
  //   FAILED_PRECONDITION  The members dial with a key that this node lacks, so they cannot call it.
  Status AwaitPeers();

  // Returns FAILED_PRECONDITION if a peer has dialled with a key that this node lacks. Call it once a
  // member has failed to dial this node.
  Status CheckOwnKeys() const;

  // Stops the member and waits for its handlers, before the network ends. Blocks the thread.
  void Destroy();

  // Returns null without Start(). Thread-safe, between Start() and Destroy().
  std::shared_ptr<gossip::Gossip> gossip() const { return hosted_ ? hosted_->gossip() : nullptr; }

  void OnView();
  void OnRemoved(const Member& member);
  void OnEvicted();
  void Leave();
  bool stopped() const { return ended_ || hosted_ == nullptr || hosted_->stopped(); }

 private:
  void OnChange(gossip::MemberChange change, const gossip::Member& member);
  std::vector<const Member*> Missing() const;
  void SeekAfter(Duration pause);
  void Seek();
  void OnJoined(const Status& status);

  NodeContext& context_;
  const OnSuspicion on_suspicion_;
  std::unique_ptr<gossip::HostedGossip> hosted_;
  std::map<remoting::ProcessId, gossip::MemberState> states_;  // of the peers that gossip lists
  bool running_ = false;                                       // `hosted_` may be used
  bool ended_ = false;
  bool has_met_peers_ = false;
  bool joining_ = false;
  bool is_refused_ = false;      // the last peer has answered the join, and turned it down
  int failures_ = 0;             // joins in a row
  Executor::TimerId timer_ = 0;  // of the next Seek()
  std::function<void()> met_;    // ends AwaitPeers()
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_NODE_GOSSIP_H_
