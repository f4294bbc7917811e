// The peers known to a Network: a PeerQueue for each address that messages were sent to, and a
// Process for each peer process, with its open channels.
//
// Several queues may lead to one process (by address alone, or by address and process id). They all
// send on the same channel per lane, so messages stay in order whichever queue is used.
//
// Executor only.

#ifndef QUERN_REMOTING_SRC_NETWORK_PEERS_H_
#define QUERN_REMOTING_SRC_NETWORK_PEERS_H_

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "network/arrival_order.h"
#include "network/lane_queue.h"
#include "network/network_context.h"

namespace quern::remoting {

class Channel;
struct Process;

// The messages that wait for one peer, and the state of dialling it.
//
//   queue.Fetch();                   // from the outbox
//   queue.WriteSystem(channel);      // as much as the channel takes
//   queue.Fail(kUserLane, status);   // the peer cannot be reached
class PeerQueue {
 public:
  PeerQueue(NetworkContext& env, Outbox::Entry* entry);

  // Takes the messages for which the executor is responsible.
  void Fetch();

  std::vector<LaneQueue>& user() { return user_; }
  // Returns the lane of the connection that carries a queue of user(). It is the first one unless
  // the peer is known to accept others.
  uint16_t LaneFor(const LaneQueue& queue) const;

  bool has_system() const { return !system_.empty(); }
  // Writes system messages, until none is left or the channel is congested.
  void WriteSystem(Channel& channel);

  // Drops the messages that wait for a connection of the lane. Their asks and calls fail with
  // `status`.
  void Fail(uint16_t lane, const Status& status);

  // Refuses new messages while the peer is down, so that senders get the error at once.
  void SetDown(bool down);
  bool SetDialError(const std::string& error) { return env_.outbox->SetDialError(entry_, error); }
  bool down() const { return down_; }
  // Refuses tells while the process seems to be gone. Unlike an ask, a tell could not report a failed dial.
  // Returns true if that is a change.
  bool SetMissing(bool missing);

  // Refuses new messages from now on, and keeps no session.
  void Close();
  bool closed() const { return closed_; }

  // Removes the queue's entry from the outbox, before the queue is destroyed. Returns false if
  // messages wait. Only for a client that is not connected.
  bool Retire();

  const PeerAddress peer;
  Process* process = nullptr;  // known from the start, or after a handshake
  std::string name;            // of the node that has answered last

  // The state of dialling, which Channels maintains.
  std::array<bool, kLanes> dialling{};
  int failures = 0;             // failed dials in a row
  Executor::TimerId retry = 0;  // 0: no pause in progress
  // The dials that show whether the process is still there. It is empty while that is known.
  std::optional<int> probes_left;
  bool keep_session = false;

 private:
  void AddLanes();
  OutboundSystem PopSystem();

  NetworkContext& env_;
  Outbox::Entry* const entry_;
  std::vector<LaneQueue> user_;  // never resized
  Fifo<OutboundSystem> system_;
  bool down_ = false;
  bool missing_ = false;
  bool closed_ = false;
};

// A peer process. Created by the first queue that names its id, or by the first handshake.
struct Process {
  struct Lane {
    Channel* sending = nullptr;    // the channel for requests and messages
    uint64_t sent_generation = 0;  // highest generation that we have sent on
    std::shared_ptr<ArrivalOrder>
        order;  // shared with its channels, whose readers may outlive this
  };

  // Returns the channel on which to send: one per lane. If it is gone, the next newer one replaces
  // it. The peer would refuse messages on an older one, so messages may get lost but are never
  // reordered. nullptr if there is none.
  Channel* Route(uint16_t lane);

  NodeIdentity identity;
  std::array<Lane, kLanes> lanes;
  std::vector<Channel*> channels;  // the open ones
  std::vector<PeerQueue*> queues;
  int sessions = 0;         // number of open system lanes
  uint64_t large_lane = 0;  // the last channel that we have dialled for it
};

class Peers {
 public:
  explicit Peers(NetworkContext& env) : env_(env) {}

  // Returns the queue of a peer, and creates it if necessary.
  PeerQueue& QueueOf(Outbox::Entry* entry);

  // Lets the queue use the channels of the process.
  void Attach(PeerQueue& queue, const ProcessId& process);

  // Returns the queues that lead to a process.
  std::vector<PeerQueue*> QueuesOf(const ProcessId& process) const;

  // Adds an open channel to the process at its other end.
  Process& Join(Channel& channel, const NodeIdentity& peer);

  // Removes a channel that has ended. Returns the queues that led to its process.
  std::vector<PeerQueue*> Leave(Channel& channel);

  // Refuses the process from now on. Returns the queues that name it, which the caller closes.
  std::vector<PeerQueue*> Refuse(const ProcessId& process);
  bool IsRefused(const ProcessId& process) const { return refused_.contains(process); }

  bool HasQueuedMessages() const;
  uint64_t CountQueuedTells() const;

  // Destroys the queues to clients that are not connected. A node cannot dial them, and without
  // this they would fill the outbox in the course of time.
  void ForgetClients();

 private:
  void SetConnected(const ProcessId& process, bool connected);

  NetworkContext& env_;
  std::vector<std::unique_ptr<PeerQueue>> queues_;
  std::map<ProcessId, Process> processes_;
  std::set<ProcessId> refused_;
  std::deque<ProcessId> refused_order_;  // the oldest first
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_NETWORK_PEERS_H_
