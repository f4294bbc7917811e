// One connection of a Network: joins its Stream, which carries bytes, to its Connection, which is
// the state of the protocol, and passes events on to the parts that serve its lane.
//
// Executor only, until an open channel of a user lane is lent to a LaneSet. From then on the lock of
// that set guards it, except for what Channels maintains. Owned by Channels, which outlives it and
// destroys it in a closure of its own, never inside a callback.

#ifndef QUERN_REMOTING_SRC_NETWORK_CHANNEL_H_
#define QUERN_REMOTING_SRC_NETWORK_CHANNEL_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "connection/connection.h"
#include "network/arrival_order.h"
#include "network/lane_receiver.h"
#include "network/lane_sender.h"
#include "network/network_context.h"
#include "quern/remoting/transport.h"
#include "security/proof.h"
#include "security/socket_stream.h"

namespace quern::remoting {

class Channels;
class LaneQueue;
class LaneRelay;
class LaneSet;
class PeerQueue;
struct Process;

class Channel final : public StreamEvents, private ConnectionActions {
 public:
  // `address` is the one that is dialled; empty for an accepted connection.
  Channel(Channels& channels, NetworkContext& env, ConnectionOptions options, std::string address);

  void Attach(std::unique_ptr<Stream> stream);

  // These change only when the channel opens.
  NetworkContext& env() const { return *env_; }
  LaneSet& set() const { return *set_; }
  bool is_lent() const { return env_->loop != nullptr; }

  // Returns true while a thread other than the executor is inside its callbacks.
  bool IsBeingRead() const;

  // Writes the messages and chunks that have waited for room.
  void Continue();
  // Has the chunks of its large bodies sent, if it has any.
  void ServeChunks();
  // Runs `work` on the executor, unless the channel has ended by then: at once if it is not lent.
  void OnExecutor(std::function<void(Channel&)> work);

  // Returns true if at least so many bytes are unsent. Channels::OnWritable() follows then.
  bool HasUnsent(size_t bytes) {
    if (unsent_at_most_ >= bytes) unsent_at_most_ = stream_->unsent_bytes();
    return unsent_at_most_ >= bytes;
  }
  const Stream& stream() const { return *stream_; }  // once open
  std::string peer_address() const;
  // Says why the stream ended, if the transport knows.
  std::string end_reason() const { return stream_ == nullptr ? "" : stream_->end_reason(); }

  Connection& connection() { return connection_; }
  const Connection& connection() const { return connection_; }

  // Return null unless it is an open connection of a user lane.
  LaneSender* sender() { return sender_.get(); }
  LaneReceiver* receiver() { return receiver_.get(); }

  // Adds a reply to the connection, or an error that says why it cannot be sent.
  void AddReply(OutboundSystemReply& out);

  const uint64_t id;                    // also its generation
  const PeerAddress dialled;            // empty for an accepted connection
  PeerQueue* queue = nullptr;           // for which it is dialled, until the handshake has ended
  Process* process = nullptr;           // once open, unless it is a probe
  std::shared_ptr<ArrivalOrder> order;  // once open, if its lane carries messages
  std::vector<LaneQueue*> bound;        // to it, while it is lent
  bool ended = false;
  bool flush_queued = false;
  bool report_queued = false;

  // The state of Renewals. Executor only.
  std::unique_ptr<Proof> proof;  // null without TLS
  Time revoked_at = kNever;
  uint64_t replacement = 0;  // the last channel that was dialled in its place
  bool superseded = false;   // it takes no more messages, only replies and cancellations

 private:
  // StreamEvents
  void OnBytes(std::string_view bytes) override;
  void OnWritable() override;
  void OnEnd(StreamEnd end) override;

  // ConnectionActions
  void Send(std::span<const std::string_view> parts, bool to_compress) override;
  CloseReason OnFrame(FrameType type, std::string_view body) override;
  CloseReason Admit(PeerHello& peer) override;
  void OnOpen(const PeerHello& peer) override;
  void OnClosed(CloseReason reason, bool by_peer) override;

  // BatchSink
  void OnBatch(uint64_t view_version) override;
  CloseReason OnForward() override;
  bool OnUser(const Arrival& arrival, UserMessage& message, const Status& refusal) override;
  bool TakesGroups() const override { return receiver_->takes_groups(); }
  bool OnAhead(std::span<const UserMessage* const> messages) override;
  bool OnTells(const Arrival& arrival, UserMessage& message, std::span<GroupedTell> tells) override;
  bool OnCancel(uint64_t request_id) override;
  bool OnReply(const Arrival& arrival, UserReply& reply) override;
  bool OnSystem(uint64_t request_id, SystemBody body, Time deadline) override;
  bool OnSystemReply(uint64_t request_id, StatusOr<SystemBody> reply) override;

  void Feed(std::string_view bytes);
  void FeedHello(std::string_view bytes);
  void Lend(std::string_view received);
  void LendRelay(std::string_view received);
  void Relay(std::string_view bytes);
  void Open();
  void End(StreamEnd how, CloseReason reason);
  bool IsEncrypted(const PeerHello& peer) const;
  void ChooseCompression(const PeerHello& peer);
  void WriteCompressed(std::span<const std::string_view> parts);

  Channels& channels_;
  NetworkContext* env_;
  LaneSet* set_;
  std::unique_ptr<Stream> stream_;
  bool is_to_lend_ = false;                 // from the end of the handshake until Lend()
  std::optional<DetachedSocket> detached_;  // during that time, if the stream has a socket to give
  LaneRelay* relay_ = nullptr;  // or else `stream_`, which gets the former stream's events
  const std::shared_ptr<FrameFilter> filter_;  // shared with the stream's thread
  bool offloaded_ = false;                     // the stream runs the filter
  size_t unsent_at_most_ = 0;
  const uint64_t window_bytes_;  // in our Hello
  Connection connection_;
  std::unique_ptr<LaneSender> sender_;
  std::unique_ptr<LaneReceiver> receiver_;
  uint32_t calls_open_ = 0;  // system calls of the peer that await our reply
  uint64_t frames_counted_ = 0;
  bool delivers_ = false;       // it has the turn in `order`
  bool chunks_served_ = false;  // the executor is about to look at them
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_NETWORK_CHANNEL_H_
