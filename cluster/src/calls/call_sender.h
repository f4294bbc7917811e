// Hands calls to a grain whose location is known: to its mailbox on this node, or to the network.
// It forgets a location that proves wrong, and reports the asks that must be sent again. Thread-safe;
// the caller keeps the messages of one grain in order.

#ifndef QUERN_CLUSTER_SRC_NODE_CALL_SENDER_H_
#define QUERN_CLUSTER_SRC_NODE_CALL_SENDER_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "calls/grain_call.h"
#include "calls/outgoing_message.h"
#include "calls/relayed_asks.h"
#include "calls/waiting_line.h"
#include "quern/cluster/location_cache.h"

namespace quern::cluster {

// Replies and timers hold weak pointers, because they may arrive after its end.
class CallSender : public std::enable_shared_from_this<CallSender> {
 public:
  using IfFull = OutgoingMessage::IfFull;

  struct Parts {
    Locator& locator;
    remoting::Network& network;
    NetworkPort* local;  // null in a program that hosts no grains
    Executor& executor;
    Clock& clock;
    // Called on any thread for an ask that is guaranteed not to have run, and must be sent again.
    std::function<void(const GrainCallPtr&)> again;
  };

  CallSender(const GrainCaller::Options& options, Parts parts)
      : options_(options), parts_(std::move(parts)), locations_(options.locations_max) {}

  LocationCache& locations() { return locations_; }
  RelayedAsks& relayed() { return *relayed_; }
  // Returns the number of tells that SendLine() has failed.
  uint64_t dropped_tells() const { return dropped_tells_; }

  // Returns nothing if the activation is no longer here; the message is then untouched.
  std::optional<TellResult> DeliverHere(const GrainId& id, const Location& location,
                                        RemoteMessage& message, DirectDelivery direct);

  // With `unfenced`, the receiver does not check the sender's epoch. `crossed` is as in CrossedTermEntry(); 0: none.
  TellResult TellThere(const GrainId& id, RemoteMessage& message, const Location& location,
                       IfFull if_full = IfFull::kFail, bool unfenced = false, uint64_t crossed = 0);
  void AskThere(GrainCallPtr call, const Location& location, uint64_t crossed = 0);
  // The same for a message that is encoded already.
  TellResult TellThere(OutgoingMessage& out, const GrainId& id, RemoteMessage& message,
                       const Location& location, IfFull if_full = IfFull::kFail);
  void AskThere(OutgoingMessage& out, GrainCallPtr call, const Location& location);

  // Completes the ask, fails it, or has it sent again. Runs on the executor, or on the thread that has read the reply.
  void OnReply(const GrainCallPtr& call, const remoting::UserReply& reply);

  // Sends copies of one ask to grains of one kind on one node, as one message.
  void AskTogether(remoting::PeerAddress peer, std::vector<GrainCallPtr> together);

  // Sends a call that cannot be refused for lack of room. Returns false if it must wait instead.
  bool TryToForward(const GrainCallPtr& call, const Location& location);

  // Sends the calls of a located line that need not wait for a flush. Returns a pause if some are left,
  // after which the grain must be located again.
  std::optional<Duration> SendLine(WaitingLine& line);

  // Sends a call that must not activate its grain, if the cached location suffices for that. Otherwise
  // returns nothing. The grain must have no line.
  std::optional<TellResult> TryIfActive(const GrainCallPtr& call);
  // Sends or fails the calls of WaitingLine::TakeInspected().
  void SendInspected(WaitingLine& line, const StatusOr<Location>& found);

  // Returns true if a successor of the activation `ended` is known to be on another node.
  bool HasMovedAway(const GrainId& id, const Epoch& ended) {
    const std::optional<Location> next = locations_.Find(id);
    return next.has_value() && !next->is_local && next->epoch > ended;
  }

  // Returns true if the grain is certain to be on another node, because its kind is not hosted here.
  bool IsElsewhere(const GrainId& id) const {
    return parts_.local == nullptr || !parts_.local->Hosts(id.kind);
  }
  // Checks a tell to such a grain that is not located yet. The sender would otherwise not learn that it
  // is too large.
  Status CheckSize(const GrainId& id, OutgoingMessage& out) const;

  std::optional<Duration> NextPause(GrainCall& call) const {
    return call.NextPause(options_, parts_.clock.Now());
  }

 private:
  std::optional<Duration> SendLineThere(WaitingLine& line, const Location& location);
  std::optional<Duration> DeliverLineHere(WaitingLine& line, const Location& location);
  std::optional<Duration> FollowEnded(GrainCall& call, const Epoch& ended, bool progress);
  std::optional<Duration> PauseForRoom(GrainCall& call, bool progress) const;
  // Fails the call if it has `crossed` a term that is no longer admitted.
  bool RefuseHere(GrainCall& call, uint64_t crossed);
  void Claim(GrainCallPtr call, const Location& host, const std::string& token);
  bool IsFullHere(const GrainId& id) const;
  void Complete(GrainCall& call, const remoting::UserReply& reply) const;
  void FollowMove(const GrainCallPtr& call);
  void RetryLater(const GrainCallPtr& call, const Status& why);

  const GrainCaller::Options options_;
  const Parts parts_;
  // Its callbacks hold it weakly.
  const std::shared_ptr<RelayedAsks> relayed_ = std::make_shared<RelayedAsks>(
      RelayedAsks::Parts{options_, parts_.network, parts_.executor, parts_.clock,
                         std::bind_front(&CallSender::Claim, this)});
  LocationCache locations_;
  std::atomic<uint64_t> dropped_tells_{0};
};

// Returns true if the sender may send more before the message is answered.
bool CanBeOvertaken(const RemoteMessage& message);

// Returns true if the host has refused the ask without running it, because the grain is not there.
bool HasMoved(const remoting::UserReply& reply);

// Fails a forwarded message that Locator::AdmitsForwarded() has refused.
void FailAsOvertaken(const GrainId& id, RemoteMessage& message);

// Delivers a message to a grain if it is active in this process, and fails it otherwise.
void DeliverIfActive(NetworkPort& port, const GrainId& id, RemoteMessage message);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_CALL_SENDER_H_
