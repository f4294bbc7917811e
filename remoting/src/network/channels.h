// All channels of a node: accepts and dials them, notices their end, and reports sessions.
//
//   channels.Flush(queue);         // writes what is queued, or dials
//   channels.KeepSession(queue);   // dials the system lane again whenever it is lost
//
// Executor only. Channel calls the On.. functions; the reader of a lent one calls OnFrame().

#ifndef QUERN_REMOTING_SRC_NETWORK_CHANNELS_H_
#define QUERN_REMOTING_SRC_NETWORK_CHANNELS_H_

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include <absl/container/flat_hash_map.h>

#include "network/channel.h"
#include "network/lane_set.h"
#include "network/large_lanes.h"
#include "network/lent_sets.h"
#include "network/link_table.h"
#include "network/network_context.h"
#include "network/peers.h"
#include "network/renewals.h"
#include "quern/remoting/internal/lane_losses.h"
#include "quern/support/lifetime.h"

namespace quern::remoting {

class Channels {
 public:
  Channels(NetworkContext& env, Peers& peers, LentSets& lent);

  // Handles a connection that a peer has dialled. Returns nullptr if a limit is reached.
  StreamEvents* Accept(std::unique_ptr<Stream> stream);

  // Dials a new channel. Its OnOpen() or its end follows later.
  Channel& Connect(const PeerAddress& peer, uint16_t lane);

  // Returns null if the channel has ended.
  Channel* Find(uint64_t id) const;

  // Returns true if a channel has messages that its peer has not confirmed.
  bool HasUnconfirmedMessages() const;
  uint64_t CountUnconfirmedTells() const;

  LaneSet& home_set() { return home_set_; }
  LaneSet& LentSetOf(const ProcessId& process, uint16_t lane) {
    return *lent_.all()[env_.LentIndexOf(process, lane)];
  }
  LargeLanes& large() { return large_; }
  Links& links() { return links_; }

  // Writes the messages of a queue. Dials if there is no channel for them.
  void Flush(PeerQueue& queue);

  // Sends replies on the channels that carried the calls. Replies for ended ones are dropped.
  void SendReplies(std::vector<OutboundSystemReply>& replies);

  void ObserveLaneLosses(OnLaneLost on_lost) { on_lost_.push_back(std::move(on_lost)); }

  void KeepSession(PeerQueue& queue);
  void RelaxSession(const ProcessId& process);

  // Closes the channels of a process and the queues that name it, and refuses it from now on.
  void ClosePeer(const ProcessId& process, CloseReason reason);

  // Closes a channel after a last report. The caller holds no lock.
  void CloseInOrder(Channel& channel, CloseReason reason);

  // Closes all channels, and opens no more.
  void Stop();
  bool stopped() const { return stopped_; }

  CloseReason Admit(const PeerHello& peer);
  void OnOpen(Channel& channel, const PeerHello& peer);
  CloseReason OnFrame(Channel& channel, FrameType type, std::string_view body);
  void OnWritable(Channel& channel);
  void OnViewVersion(Channel& channel, uint64_t version);
  void OnEnd(Channel& channel, StreamEnd how, CloseReason reason);

 private:
  Channel& New(bool dialler, uint16_t lane, const PeerAddress& peer);
  std::vector<Channel*> InOrder() const;
  void Retire(Channel& channel);
  void DestroyRetired();
  void Tick();

  Channel* RouteOrDial(PeerQueue& queue, uint16_t lane);
  void FlushUser(PeerQueue& queue, LaneQueue& messages);
  void OnOpenEnd(Channel& channel, StreamEnd how, CloseReason reason);
  void OnUserLaneEnd(PeerQueue& queue, CloseReason reason);

  void Dial(PeerQueue& queue, uint16_t lane);
  void OnDialled(uint64_t id, StatusOr<std::unique_ptr<Stream>> stream);
  void OnDialFailed(Channel& channel, const std::string& error);
  void ReportLoss(const ProcessId& process, uint16_t lane) const;
  void Pause(PeerQueue& queue);
  void RenewProbes(Outbox& outbox);
  void EnsureSession(PeerQueue& queue);
  void ForgetClientsSoon();

  NetworkContext& env_;
  Peers& peers_;
  LentSets& lent_;
  absl::flat_hash_map<uint64_t, std::unique_ptr<Channel>> channels_;
  std::vector<std::unique_ptr<Channel>> retired_;
  uint64_t last_id_ = 0;
  std::set<uint64_t> handshakes_;  // accepted connections that are not open yet
  std::set<ProcessId> relaxed_;
  std::vector<OnLaneLost> on_lost_;
  bool stopped_ = false;
  bool forgets_clients_ = false;  // ForgetClients() has been posted
  uint64_t view_told_ = 0;        // the highest version reported to the handler
  Time view_told_at_{};
  Credits credits_;  // kept for its memory
  LaneSet home_set_{env_};
  LargeLanes large_{env_, *this};
  LinkTable links_{env_, *this};
  Renewals renewals_{env_, *this};
  support::Lifetime lifetime_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_NETWORK_CHANNELS_H_
