// The user messages that wait for one lane to one peer. It numbers them, returns their credits to
// the outbox, and reports those that may be lost.
//
//   queue.Fetch();                    // from the outbox
//   queue.WriteTo(channel);           // or: queue.Fail(status)
//   queue.Commit(window_bytes, peer);
//
// Its messages come from the outbox of its origin. It belongs to the executor's LaneSet, unless it is
// bound to a lent channel. Hold the lock of env(), except where noted.

#ifndef QUERN_REMOTING_SRC_NETWORK_LANE_QUEUE_H_
#define QUERN_REMOTING_SRC_NETWORK_LANE_QUEUE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "flow/send_window.h"
#include "network/network_context.h"

namespace quern::remoting {

class Channel;

class LaneQueue final : public MessageSource {
 public:
  // `entry` belongs to the outbox of `origin`.
  LaneQueue(NetworkContext& env, NetworkContext& origin, Outbox::Entry* entry, uint16_t lane)
      : env_(&env), origin_(origin), entry_(entry), lane_(lane), messages_(*origin.local.buffers) {}

  // These three never change.
  uint16_t lane() const { return lane_; }
  NetworkContext& origin() const { return origin_; }
  Outbox::Entry* entry() const { return entry_; }

  // The executor may call these two without a lock.
  NetworkContext& env() const { return *env_; }
  // Returns true if it is bound to a channel of its origin, whose lock suffices for this call.
  bool runs_at_origin() const { return runs_at_origin_; }

  // Moves it to the set of a lent channel, and back to `home`. Executor only, under that set's lock.
  void Bind(Channel& channel);
  void Unbind(NetworkContext& home);
  // Calls WriteTo() and Commit() for the channel to which it is bound.
  void WriteToChannel();

  bool empty() const { return messages_.empty(); }
  uint64_t CountTells() { return messages_.CountTells(); }

  // Takes over accepted messages. From here on each ask is pending and ends exactly once.
  void Fetch();

  // Writes messages until none is left, the channel is congested or its window is full.
  void WriteTo(Channel& channel);

  // Drops all messages. Their asks fail with `status`.
  void Fail(const Status& status);

  // These two take effect at the next Commit(), which locks the outbox once for all of them.
  void Release(const FlowAmount& amount) override { Accumulate(amount, &released_); }
  void Lose(uint64_t first, uint64_t last, const std::string& why) override;
  void Commit(uint64_t window_bytes, const std::string& peer_name);

 private:
  QueuedMessage Next();
  void MoveTo(NetworkContext& env);

  NetworkContext* env_;
  NetworkContext& origin_;
  Channel* channel_ = nullptr;
  bool runs_at_origin_ = false;
  Outbox::Entry* const entry_;
  const uint16_t lane_;
  MessageQueue messages_;
  Fifo<uint64_t> request_ids_;     // of the asks among them
  std::vector<OutboundAsk> asks_;  // reused by Fetch()
  uint64_t number_ = 0;            // of the message that Next() has returned
  std::vector<FlowAmount> released_;
  std::optional<UnsureMessages> unsure_;
  uint64_t window_bytes_ = SendWindow::kUnlimited;  // as the outbox knows it
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_NETWORK_LANE_QUEUE_H_
