// Some open channels of user lanes, with the NetworkContext that they share: its outbox, its asks and
// its counters. A Network has one set that runs on its executor. RunLanesOnWorkers() adds sets that
// are *lent*: they run on a LaneLoop, under its lock.
//
// The executor alone changes which channels and queues belong to a lent set, and takes its lock for
// that. Other threads leave errands for everything that needs the executor, such as a dial, or the end
// of a channel.
//
// The process id of the peer and the number of the lane choose the set. So all connections of one
// lane have one reader, and the lanes of one peer are spread over the sets.
//
// Hold the lock of env() for all methods, except where noted.

#ifndef QUERN_REMOTING_SRC_NETWORK_LANE_SET_H_
#define QUERN_REMOTING_SRC_NETWORK_LANE_SET_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string_view>
#include <vector>

#include <absl/container/flat_hash_map.h>

#include "network/credit_reports.h"
#include "network/network_context.h"

namespace quern::remoting {

class Channel;
class LaneQueue;

class LaneSet {
 public:
  // Has the executor send the messages for a peer that this set cannot.
  using FlushOnExecutor = std::function<void(const PeerAddress&)>;

  explicit LaneSet(NetworkContext& env, FlushOnExecutor flush = nullptr);

  NetworkContext& env() const { return env_; }
  CreditReports& reports() { return reports_; }

  void Add(Channel& channel);
  void Remove(const Channel& channel);
  // Returns null if the channel has ended.
  Channel* Find(uint64_t id) const;

  // Sends replies on the channels that carried the requests. Replies for ended ones are dropped.
  void SendReplies(MessageQueue& replies);

  // Ends asks by their UserMessage::number, and cancels those that have been sent. Executor only; it
  // takes the lock itself.
  void CancelAsks(const std::vector<uint64_t>& numbers);

  CloseReason OnCredits(Channel& channel, std::string_view body);

  // ---- Lent sets only

  // Writes the outbox, and returns the number of its messages.
  size_t Drain();

  // Returns true if the executor should learn that a peer has this view version.
  bool IsNewViewVersion(uint64_t version);

  void AddErrand(std::function<void()> errand);
  // Executor only, without the lock.
  void RunErrands();

 private:
  bool WriteFor(Outbox::Entry& entry);

  NetworkContext& env_;
  const FlushOnExecutor flush_;
  absl::flat_hash_map<uint64_t, Channel*> channels_;
  CreditReports reports_{env_, *this};
  Credits credits_;  // this and taken_ are kept for their memory
  Outbox::Taken taken_{*env_.outbox->buffers()};
  uint64_t view_told_ = 0;
  Time view_told_at_{};
  std::vector<std::function<void()>> errands_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_NETWORK_LANE_SET_H_
