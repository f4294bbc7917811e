#include "network/channel.h"

#include <atomic>
#include <utility>

#include <absl/strings/match.h>

#include "asio/io_limits.h"
#include "connection/wire_convert.h"
#include "lanes/lane_relay.h"
#include "lanes/lane_socket.h"
#include "network/channels.h"
#include "network/options.h"
#include "network/peers.h"
#include "quern/remoting/limits.h"
#include "quern/runtime/check.h"
#include "quern/runtime/internal/wake_batch.h"

namespace quern::remoting {
namespace {

// The right to answer a peer's system call. The first answer counts. A token that is destroyed
// without an answer replies ABORTED, so that the asker does not wait for its timeout. Thread-safe.
// Shared by the copies of a reply function.
class ReplyToken {
 public:
  ReplyToken(std::shared_ptr<Outbox> outbox, uint64_t channel, uint64_t request_id)
      : outbox_(std::move(outbox)), channel_(channel), request_id_(request_id) {}
  ReplyToken(const ReplyToken&) = delete;
  ReplyToken& operator=(const ReplyToken&) = delete;
  // No other reference is left, so no answer can race with this check.
  ~ReplyToken() {
    if (answered_.load(std::memory_order_acquire)) return;
    Answer(absl::AbortedError("the receiver dropped the request without a reply"));
  }

  void Answer(StatusOr<SystemBody> reply) {
    // Two threads may answer at the same time. The exchange selects one of them.
    if (answered_.exchange(true)) return;
    outbox_->Reply({channel_, request_id_, std::move(reply)});
  }

 private:
  const std::shared_ptr<Outbox> outbox_;
  const uint64_t channel_;
  const uint64_t request_id_;
  std::atomic<bool> answered_{false};
};

// Compares the identity of a Hello with the one of the peer's key or certificate.
bool IsProved(const NodeIdentity& claimed, const PeerIdentity& proved) {
  return (proved.cluster.empty() || proved.cluster == claimed.cluster_id) &&
         (proved.name.empty() || proved.name == claimed.node_id) &&
         (proved.role == kRoleOfNodes || claimed.role == NodeRole::kClient);
}

}  // namespace

Channel::Channel(Channels& channels, NetworkContext& env, ConnectionOptions options,
                 std::string address)
    : id(options.hello.generation),
      dialled{std::move(address), options.hello.expected},
      channels_(channels),
      env_(&env),
      set_(&channels.home_set()),
      filter_(std::make_shared<FrameFilter>(env.local.compressors)),
      window_bytes_(options.hello.credits.window_bytes),
      connection_(std::move(options), *this, env.clock.Now()) {}

void Channel::Attach(std::unique_ptr<Stream> stream) {
  stream_ = std::move(stream);
  proof = TakeProof(stream_.get());
  offloaded_ = stream_->Offload(filter_);
  connection_.Start();
}

std::string Channel::peer_address() const {
  return stream_ != nullptr ? stream_->peer_address() : std::string();
}

void Channel::OnBytes(std::string_view bytes) {
  if (is_lent()) return relay_ == nullptr ? Feed(bytes) : Relay(bytes);
  QUERN_DCHECK(env_->executor.IsCallerSerialized());
  const quern::internal::WakeBatch wake_ups(quern::internal::WakeBatch::Lasts::kBriefly);
  connection_.in_handshake() && !env_->lent.empty() ? FeedHello(bytes) : Feed(bytes);
}

void Channel::Feed(std::string_view bytes) {
  env_->counters.bytes_received.Add(bytes.size());
  const uint64_t frames = connection_.frames_received();
  connection_.OnBytes(bytes, env_->clock.Now());
  env_->counters.frames_received.Add(connection_.frames_received() - frames);
  if (std::exchange(delivers_, false)) order->End();
}

// Stops at the end of the Hello, because the bytes behind it may be for another thread.
void Channel::FeedHello(std::string_view bytes) {
  while (!bytes.empty() && connection_.in_handshake()) {
    const std::string_view piece = bytes.substr(0, connection_.bytes_missing());
    bytes.remove_prefix(piece.size());
    Feed(piece);
  }
  if (std::exchange(is_to_lend_, false)) return Lend(bytes);
  if (!bytes.empty()) Feed(bytes);
}

void Channel::Lend(std::string_view received) {
  set_ = &channels_.LentSetOf(connection_.peer().identity.process_id, connection_.lane());
  env_ = &set_->env();
  connection_.MoveTo(env_->local);
  if (!detached_.has_value()) return LendRelay(received);
  auto socket = std::make_unique<LaneSocket>(*env_->loop, *env_->local.buffers,
                                             *std::exchange(detached_, {}), peer_address());
  LaneSocket& lent = *socket;
  stream_ = std::move(socket);
  Open();
  const HolderIfAny lock(env_->lock);
  if (!lent.Start(this, received)) connection_.Close(CloseReason::kLimit, "too many sockets");
}

void Channel::LendRelay(std::string_view received) {
  LaneRelay::Events events{
      .on_bytes = [this](std::string_view bytes) { Feed(bytes); },
      .on_writable = [this] { Continue(); },
      .on_end =
          [this](StreamEnd how) {
            connection_.Abandon();
            End(how, CloseReason::kNone);
          },
      .wants_pump = [this] { OnExecutor([](Channel& self) { self.relay_->Pump(); }); }};
  auto relay = std::make_unique<LaneRelay>(*env_->loop, std::move(stream_), std::move(events));
  relay_ = relay.get();
  stream_ = std::move(relay);
  Open();
  const HolderIfAny lock(env_->lock);
  if (!relay_->Start()) return connection_.Close(CloseReason::kLimit, "too many sockets");
  relay_->OnInnerBytes(received);
}

// A Stream cannot stop reading, and credits do not limit replies.
void Channel::Relay(std::string_view bytes) {
  const HolderIfAny lock(env_->lock);
  if (relay_->OnInnerBytes(bytes) > env_->wire.connection_bytes_max + limits::kRelayedBytesMax) {
    connection_.Close(CloseReason::kLimit, "its messages arrive faster than they are decoded");
  }
}

bool Channel::IsBeingRead() const { return is_lent() && env_->loop->IsServing(stream_.get()); }

void Channel::OnExecutor(std::function<void(Channel&)> work) {
  if (!is_lent()) return work(*this);
  set_->AddErrand([&channels = channels_, id = id, work = std::move(work)] {
    if (Channel* const channel = channels.Find(id)) work(*channel);
  });
}

void Channel::OnWritable() {
  if (!ended) relay_ == nullptr ? Continue() : relay_->Pump();
}

void Channel::Continue() {
  if (!is_lent()) return channels_.OnWritable(*this);
  for (LaneQueue* lane : bound) lane->WriteToChannel();
  ServeChunks();
}

[[gnu::noinline]] void Channel::ServeChunks() {
  if (sender_->chunks().empty() || std::exchange(chunks_served_, true)) return;
  OnExecutor([](Channel& self) {
    {
      const HolderIfAny lock(self.env_->lock);
      self.chunks_served_ = false;
    }
    self.channels_.large().Serve(self);
  });
}

void Channel::OnEnd(StreamEnd end) {
  if (ended) return;
  if (relay_ != nullptr) {
    const HolderIfAny lock(env_->lock);
    return relay_->OnInnerEnd(end);
  }
  connection_.Abandon();
  // A LaneSocket closes itself only if its cipher fails.
  End(end, is_lent() && end == StreamEnd::kLocal ? CloseReason::kTls : CloseReason::kNone);
}

void Channel::End(StreamEnd how, CloseReason reason) {
  OnExecutor([how, reason](Channel& self) { self.channels_.OnEnd(self, how, reason); });
}

void Channel::Send(std::span<const std::string_view> parts, bool to_compress) {
  if (stream_ == nullptr || ended) return;
  QUERN_DCHECK(is_lent() || env_->executor.IsCallerSerialized());
  for (const std::string_view part : parts) {
    env_->counters.bytes_sent.Add(part.size());
    unsent_at_most_ += part.size();
  }
  env_->counters.frames_sent.Add(connection_.frames_sent() - frames_counted_);
  frames_counted_ = connection_.frames_sent();
  if (to_compress && !offloaded_) return WriteCompressed(parts);
  stream_->WriteGathered(parts);
}

void Channel::WriteCompressed(std::span<const std::string_view> parts) {
  BufferPool& buffers = *env_->local.buffers;
  std::string frames;
  for (const std::string_view part : parts) {
    buffers.Reserve(&frames, part.size());
    frames.append(part);
  }
  std::string packed = buffers.Take(frames.size());
  filter_->Outgoing(frames, &packed);
  const std::string_view bytes = packed;
  stream_->WriteGathered({&bytes, 1});
  buffers.Give(std::move(frames));
  buffers.Give(std::move(packed));
}

CloseReason Channel::Admit(PeerHello& peer) {
  if (const PeerIdentity* proved = stream_->peer_identity(); proved != nullptr) {
    if (!IsProved(peer.identity, *proved)) return CloseReason::kWrongIdentity;
    if (proved->role != kRoleOfNodes) peer.identity.client_role = proved->role;
  }
  return channels_.Admit(peer);
}

void Channel::OnOpen(const PeerHello& peer) {
  ChooseCompression(peer);
  is_to_lend_ = IsUserLane(connection_.lane()) && !env_->lent.empty();
  if (!is_to_lend_) return Open();
  detached_ = Detach(stream_.get());
}

void Channel::Open() {
  if (IsUserLane(connection_.lane())) {
    sender_ = std::make_unique<LaneSender>(*env_, connection_);
    receiver_ = std::make_unique<LaneReceiver>(*env_, connection_, window_bytes_);
    const HolderIfAny lock(env_->lock);
    set_->Add(*this);
  }
  channels_.OnOpen(*this, connection_.peer());
}

// The TLS of a WebSocket may end at a proxy, so only an address shows it.
bool Channel::IsEncrypted(const PeerHello& peer) const {
  const auto is_wss = [](const std::string& url) {
    return absl::StartsWithIgnoreCase(url, "wss:");
  };
  return proof != nullptr || stream_->peer_identity() != nullptr || is_wss(dialled.address) ||
         is_wss(env_->local.identity.advertised_address) ||
         is_wss(peer.identity.advertised_address);
}

// An algorithm is chosen even if messages are not compressed, because a link may want one. Inside encryption, the size
// of a compressed frame shows whether a chosen text matches a secret beside it (CRIME), so that is never the default.
void Channel::ChooseCompression(const PeerHello& peer) {
  const std::string wanted = CompressionOf(env_->wire);
  const auto choice = env_->local.compressors->Choose(wanted, peer.compressors);
  if (!choice.has_value()) return;
  filter_->Start(*choice);
  connection_.writer().set_compress_above(env_->wire.compress_above_bytes);
  const std::string& here = env_->local.identity.datacenter;
  const std::string& there = peer.identity.datacenter;
  const bool is_far = !here.empty() && !there.empty() && here != there;
  connection_.encoder().set_compress(wanted == "auto" ? is_far && !IsEncrypted(peer)
                                                      : wanted != "none");
}

CloseReason Channel::OnFrame(FrameType type, std::string_view body) {
  return channels_.OnFrame(*this, type, body);
}

void Channel::OnClosed(CloseReason reason, bool by_peer) {
  if (stream_ != nullptr) stream_->Close();
  End(by_peer ? StreamEnd::kFin : StreamEnd::kLocal, reason);
}

void Channel::OnBatch(uint64_t view_version) {
  if (!is_lent()) return channels_.OnViewVersion(*this, view_version);
  const bool is_near = connection_.peer().identity.datacenter == env_->local.identity.datacenter;
  if (!is_near || !set_->IsNewViewVersion(view_version)) return;
  OnExecutor([view_version](Channel& self) { self.channels_.OnViewVersion(self, view_version); });
}

CloseReason Channel::OnForward() {
  if (order == nullptr) return CloseReason::kUnexpectedFrame;
  delivers_ = delivers_ || order->Begin(connection_.peer().generation);
  return delivers_ ? CloseReason::kNone : CloseReason::kStaleGeneration;
}

bool Channel::OnUser(const Arrival& arrival, UserMessage& message, const Status& refusal) {
  if (!report_queued) set_->reports().Schedule(*this);
  receiver_->OnUser(arrival, message, refusal);
  return connection_.open();
}

bool Channel::OnTells(const Arrival& arrival, UserMessage& message, std::span<GroupedTell> tells) {
  if (!report_queued) set_->reports().Schedule(*this);
  receiver_->OnTells(arrival, message, tells);
  return connection_.open();
}

bool Channel::OnAhead(std::span<const UserMessage* const> messages) {
  receiver_->OnAhead(messages);
  return connection_.open();
}

bool Channel::OnCancel(uint64_t request_id) {
  receiver_->OnCancel(request_id);
  return connection_.open();
}

bool Channel::OnReply(const Arrival& arrival, UserReply& reply) {
  receiver_->OnReply(arrival, reply);
  return connection_.open();
}

bool Channel::OnSystem(uint64_t request_id, SystemBody body, Time deadline) {
  NetworkHandler::ReplySystem reply;
  if (request_id != 0) {
    if (deadline <= env_->clock.Now()) return connection_.open();  // the caller has given up
    reply = [token = std::make_shared<ReplyToken>(env_->outbox, id, request_id)](
                StatusOr<SystemBody> answer) { token->Answer(std::move(answer)); };
    if (++calls_open_ > limits::kRequestsInFlightMax) {
      reply(TooManyRequests());
      return connection_.open();
    }
  }
  env_->handler->OnSystemMessage(connection_.peer().identity, std::move(body), std::move(reply));
  return connection_.open();
}

bool Channel::OnSystemReply(uint64_t request_id, StatusOr<SystemBody> reply) {
  env_->requests.OnReply(id, request_id, std::move(reply));
  return connection_.open();
}

void Channel::AddReply(OutboundSystemReply& out) {
  QUERN_DCHECK(calls_open_ > 0);
  --calls_open_;
  Status status = out.reply.ok() ? CheckSystemBody(*out.reply) : absl::OkStatus();
  if (status.ok()) status = connection_.encoder().AddSystemReply(out.request_id, &out.reply);
  if (status.ok()) return;
  StatusOr<SystemBody> instead = std::move(status);
  connection_.encoder().AddSystemReply(out.request_id, &instead).IgnoreError();
}

}  // namespace quern::remoting
