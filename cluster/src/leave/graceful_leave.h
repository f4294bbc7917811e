// Takes a node out of its cluster without losing messages: its grains are deactivated first, and
// messages that wait for them or arrive late are sent on. Executor only.
//
//   member is "leaving" --all activations have ended, at the pace of the store-->
//   the actors stop, if the Departure holds the leave --grains that late calls activated have ended--> drained
//   --peers send elsewhere, and earlier calls have ended or were handed back to their askers-->
//   holders of locks are told to stop --they have released them--> out of the view --no more tells arrive--> left

#ifndef QUERN_CLUSTER_SRC_NODE_GRACEFUL_LEAVE_H_
#define QUERN_CLUSTER_SRC_NODE_GRACEFUL_LEAVE_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "inbound/inbound_messages.h"
#include "member/node_context.h"
#include "member/node_gossip.h"
#include "quern/cluster/grain_caller.h"
#include "quern/cluster/grain_directory.h"
#include "quern/cluster/internal/departure.h"
#include "quern/runtime/network_seat.h"
#include "relocation/relocator.h"

namespace quern::cluster {

class NodeLocks;

class RemoteActors;

class GracefulLeave {
 public:
  using Done = Membership::Done;

  struct Parts {
    Membership& membership;
    GrainDirectory& directory;
    GrainCaller& caller;
    InboundMessages& receiver;
    NetworkSeat& seat;
    NodeGossip& gossip;
    Relocator& relocator;
    NodeLocks& locks;
    System& system;
    RemoteActors& actors;
  };

  // All references must outlive this object, but `membership`, `directory`, `relocator` and `locks` only
  // until Stop(), and the executor must be stopped before this object is destroyed.
  GracefulLeave(NodeContext& context, Parts parts);

  // Leaves. The first call starts the attempt, and all calls get its result. OK if the node is out
  // already. After a failure the next call tries again. Peers that do not answer are given up early
  // enough for the leave to end within `timeout`.
  void Leave(Duration timeout, Done done);

  // Notes that an activation has ended, so that the next ones may.
  void OnDeactivated();

  // Returns true if the node was evicted or is no longer in the view.
  bool IsOut() const;

  // Returns the result of a leave. If its time has run out, that says what it waits for. Thread-safe.
  Status Explain(const Status& result) const;

  // Ends the asks that await a reply from another node, so that plain threads return. After the first
  // Leave(), which may still send calls on, it also ends gossip and the calls that wait for a grain,
  // and repeats a leave that has failed.
  void OnSystemEnd();

  // Takes no further steps, because the node is being destroyed.
  void Stop() {
    stopped_ = true;
    departure_.Detach(context_);
    workers_ended_.reset();
    end_more_ = nullptr;
  }

 private:
  // The leave waits for one of these at a time.
  enum class Awaits : uint8_t { kControlPlane, kGrains, kPeers, kLocks, kLastMessages };

  void LeaveUntilOut();
  void DeactivateAll();
  void EndMore();
  bool PeersSendElsewhere();
  void OnNoticeAnswered(const StatusOr<remoting::SystemBody>& answer);
  void HandBackAsks();
  void AwaitPresentCalls();
  size_t UnflushedForwardings();
  bool AwaitsActors();
  bool HasTimeForLateGrains(const std::vector<ActivationInfo>& here);
  bool AwaitsLateGrains(const std::vector<ActivationInfo>& here);
  bool HasDrained();
  Awaits WhatKeepsItHere();
  void CloseWhenDrained();
  void LingerUntilQuiet(Time deadline);
  void End(const Status& status);

  NodeContext& context_;
  const Parts parts_;
  internal::Departure& departure_;
  std::optional<Time> actors_until_;  // set when the leave begins to wait for the actors
  std::optional<Time> late_until_;    // set after that wait: when late calls are given up
  size_t late_backlog_ = 0;  // the most messages before `late_until_` was extended, then the fewest
  bool late_extended_ = false;
  int late_rounds_ = 0;
  std::set<std::pair<GrainId, Epoch>>
      late_grains_;  // were asked to end in the last of these rounds
  std::vector<Done> waiting_;
  std::atomic<uint64_t> since_{0};  // the view in which this member started to leave
  std::atomic<Awaits> awaits_{Awaits::kControlPlane};
  std::atomic<bool> is_paced_{false};  // activations wait for their turn to end
  std::optional<Time> peers_until_;    // from the first call on: when peers are given up
  std::shared_ptr<const std::atomic<bool>> workers_ended_;  // set while stateless workers move
  std::function<size_t()> end_more_;  // set while activations wait for their turn to end
  Time close_by_ = kNever;            // the member is removed then, even if grains are left
  std::optional<Time> quiet_by_;      // set once peers know that the grains are gone
  size_t unanswered_notices_ = 0;
  bool peers_send_elsewhere_ = false;
  bool has_older_peers_ = false;  // they cannot claim replies
  bool gave_up_peers_ = false;
  std::shared_ptr<size_t> unflushed_;  // shared with the flushes, which may outlast this object
  bool retired_ = false;               // no new activations are started here
  std::function<bool()> sent_on_;      // set once drained: calls that waited have been sent on
  std::optional<Status> closed_;       // the result of Membership::Close()
  bool stopped_ = false;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_GRACEFUL_LEAVE_H_
