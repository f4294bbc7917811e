// Delivers the messages that peers send to grains and actors of this node. The reader of a lane
// decodes them, and delivers those whose receiver is here. It leaves the others to the executor, and
// with them all later ones until that has caught up, which keeps their order.
//
// A message for a grain that is not here any more is forwarded, also while this node leaves and for a
// moment after that, and its sender is notified. Only an ask whose asker waits, and so cannot overtake
// it, is answered with the reason `moved` instead; its sender locates the grain again.
//
// Executor only, except where noted.

#ifndef QUERN_CLUSTER_SRC_NODE_INBOUND_MESSAGES_H_
#define QUERN_CLUSTER_SRC_NODE_INBOUND_MESSAGES_H_

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <tuple>
#include <vector>

#include <absl/functional/any_invocable.h>

#include "inbound/kept_replies.h"
#include "inbound/lost_routes.h"
#include "member/node_context.h"
#include "quern/cluster/grain_caller.h"
#include "quern/remoting/internal/worker_lanes.h"
#include "quern/runtime/internal/short_lock.h"
#include "quern/runtime/network_inbox.h"

namespace quern::cluster {

class BatchReceiver;

// Acts as StartIoFor(), with one thread. StartLanes() starts those that the options ask for.
StatusOr<std::unique_ptr<remoting::AsioIo>> StartIoForLanes(remoting::Network::Options options);

class InboundMessages {
 public:
  // `caller` forwards messages. All arguments must outlive this object. A client has no `fence`.
  InboundMessages(NodeContext& context, GrainCaller& caller, Locator& locator,
                  HomeFence* fence = nullptr);
  ~InboundMessages();

  // Delivers a message. `replier` is empty for a tell.
  void Receive(const remoting::NodeIdentity& from, remoting::UserMessage& wire, Credit credit,
               remoting::Replier replier);

  // Delivers an ask that carries a step (calls/first_asks.h) once its grain has started. With a `reader` it runs on
  // the thread of that reader.
  void ReceiveFirstAsk(std::optional<size_t> reader, internal::WorkerPlacer& placer,
                       remoting::UserMessage& wire, Credit&& credit, remoting::Replier&& replier);

  // Has the workers run the lanes of the network, unless this node is simulated. `handler` passes its
  // calls on to the next four methods. Fails as RunLanesOnWorkers().
  Status StartLanes(int workers, remoting::LaneHandler* handler);
  // Act as the methods of LaneHandler, on its threads.
  void ReceiveOnLane(size_t reader, const remoting::NodeIdentity& from, remoting::UserMessage& wire,
                     Credit&& credit, remoting::Replier&& replier);
  void ReceiveOnLane(size_t reader, const remoting::NodeIdentity& from,
                     const remoting::UserMessage& wire, std::span<remoting::GroupedTell> tells);
  void Expect(size_t reader, std::span<const remoting::UserMessage* const> messages);
  std::shared_ptr<void> OnLaneThread() const { return NetworkInbox::For(context_.port); }

  // Notes the end of an activation, whose answers to batches may not have been sent yet.
  void OnDeactivated(const GrainId& id, const Epoch& epoch);
  // Announces this node as a forwarder if an activation that has failed to start had tells in its mailbox.
  void OnNotStarted(const GrainId& id, const Epoch& epoch);

  // Records that all activations here have ended. From now on messages to grains are not delivered
  // here, because this node is fenced and would refuse them.
  void SetDrained();
  bool drained() const { return drained_; }

  // Forwards no more asks, because this node may be gone before their replies come.
  void StopForwardingAsks() { forwards_asks_ = false; }

  LostRoutes& lost_routes() { return lost_routes_; }

  // Returns when a message was last forwarded.
  Time last_forwarded() const { return last_forwarded_; }

 private:
  using ShortLock = quern::internal::ShortLock;

  struct alignas(64) Reader {
    std::unique_ptr<NetworkInbox> inbox;
    std::atomic<size_t> posted = 0;  // messages that the executor has not delivered yet
    ShortLock delivering;            // to a grain; `drained_` does not change meanwhile
  };

  void Post(absl::AnyInvocable<void()> work) const;
  void PostInOrder(Reader& reader, absl::AnyInvocable<void()> work) const;
  // Sets `crossed` to the earlier term of its grain's home in which a forwarder has accepted the message, if any.
  std::optional<RemoteMessage> Decode(NetworkInbox& inbox, remoting::UserMessage& wire,
                                      Credit&& credit, remoting::Replier&& replier,
                                      uint64_t* crossed) const;
  // Implements Decode() for an ask whose call chain ends with a ticket or a token.
  std::optional<RemoteMessage> DecodeMarked(NetworkInbox& inbox, remoting::UserMessage& wire,
                                            Credit credit, remoting::Replier replier,
                                            bool continues) const;
  void Deliver(const remoting::NodeIdentity& from, const remoting::UserMessage& wire,
               RemoteMessage message, uint64_t crossed = 0);
  void DeliverOnLane(Reader& reader, const remoting::NodeIdentity& from,
                     const remoting::UserMessage& wire, RemoteMessage message,
                     uint64_t crossed = 0);
  std::optional<RemoteMessage> DecodeFromBatch(
      NetworkInbox& inbox, const remoting::UserMessage& ask,
      std::function<void(remoting::UserReply)> on_answer) const;
  // Takes the message, or returns the last epoch of a grain that is not here.
  std::optional<Epoch> Offer(const remoting::ProcessId& from, const remoting::UserMessage& wire,
                             RemoteMessage& message) const;
  // Returns true if the message was forwarded, and false if it has failed.
  bool PassOn(const remoting::ProcessId& from, const remoting::UserMessage& wire,
              RemoteMessage message, const Epoch& last);
  void OnFlush(const remoting::UserMessage& wire, remoting::Replier replier);
  void Notify(const remoting::NodeIdentity& sender, const remoting::UserMessage& wire);

  NodeContext& context_;
  GrainCaller& caller_;
  Locator& locator_;
  const std::unique_ptr<NetworkInbox> inbox_ = NetworkInbox::For(context_.port);
  const std::unique_ptr<BatchReceiver> batches_;
  HomeFence* const fence_;
  LostRoutes lost_routes_;
  const std::unique_ptr<KeptReplies> kept_ = std::make_unique<KeptReplies>(context_);
  std::vector<Reader> readers_;
  bool drained_ = false;  // written under the locks of all readers
  bool forwards_asks_ = true;
  Time last_forwarded_ = Time::min();
  // The senders that were notified. A notice may be lost or ignored, so they are forgotten soon.
  std::set<std::tuple<remoting::ProcessId, GrainId, Epoch>> notified_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_INBOUND_MESSAGES_H_
