// Delivers the messages that peers send to grains and actors of this node. Executor only.
//
// A message for a grain that is not here any more is forwarded, also while this node leaves and for a
// moment after that, and its sender is notified. Only an ask whose asker waits, and so cannot overtake
// it, is answered with the reason `moved` instead; its sender locates the grain again.

#ifndef QUERN_CLUSTER_SRC_NODE_INBOUND_MESSAGES_H_
#define QUERN_CLUSTER_SRC_NODE_INBOUND_MESSAGES_H_

#include <functional>
#include <memory>
#include <set>
#include <tuple>

#include "node/node_context.h"
#include "quern/cluster/grain_caller.h"
#include "quern/runtime/network_inbox.h"

namespace quern::cluster {

class BatchReceiver;

class InboundMessages {
 public:
  // `caller` forwards messages. It and its `locator` must outlive this object.
  InboundMessages(NodeContext& context, GrainCaller& caller, Locator& locator);
  ~InboundMessages();

  // Delivers a message. `replier` is empty for a tell.
  void Receive(const remoting::NodeIdentity& from, remoting::UserMessage& wire, Credit credit,
               remoting::Replier replier);

  // Notes the end of an activation, whose answers to batches may not have been sent yet.
  void OnDeactivated(const GrainId& id, const Epoch& epoch);

  // Records that all activations here have ended. From now on messages to grains are not delivered
  // here, because this node is fenced and would refuse them.
  void SetDrained() { drained_ = true; }
  bool drained() const { return drained_; }

  // Forwards no more asks, because this node may be gone before their replies come.
  void StopForwardingAsks() { forwards_asks_ = false; }

  // Returns when a message was last forwarded.
  Time last_forwarded() const { return last_forwarded_; }

 private:
  void DeliverFromBatch(const remoting::UserMessage& ask,
                        std::function<void(remoting::UserReply)> on_answer);
  // Returns true if the message was forwarded.
  bool DeliverToGrain(const remoting::UserMessage& wire, RemoteMessage message);
  void OnFlush(const remoting::UserMessage& wire, remoting::Replier replier);
  void Notify(const remoting::NodeIdentity& sender, const remoting::UserMessage& wire);

  NodeContext& context_;
  GrainCaller& caller_;
  Locator& locator_;
  const std::unique_ptr<NetworkInbox> inbox_ = NetworkInbox::For(context_.port);
  const std::unique_ptr<BatchReceiver> batches_;
  bool drained_ = false;
  bool forwards_asks_ = true;
  Time last_forwarded_ = Time::min();
  // The senders that were notified. A notice may be lost or ignored, so they are forgotten soon.
  std::set<std::tuple<remoting::ProcessId, GrainId, Epoch>> notified_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_INBOUND_MESSAGES_H_
