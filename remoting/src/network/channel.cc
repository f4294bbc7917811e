#include "network/channel.h"

#include <atomic>
#include <utility>

#include "connection/wire_convert.h"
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
      env_(env),
      filter_(std::make_shared<FrameFilter>(env.local.compressors)),
      window_bytes_(options.hello.credits.window_bytes),
      connection_(std::move(options), *this, env.clock.Now()) {}

void Channel::Attach(std::unique_ptr<Stream> stream) {
  stream_ = std::move(stream);
  offloaded_ = stream_->Offload(filter_);
  connection_.Start();
}

std::string Channel::peer_address() const {
  return stream_ != nullptr ? stream_->peer_address() : std::string();
}

void Channel::OnBytes(std::string_view bytes) {
  QUERN_DCHECK(env_.executor.IsCallerSerialized());
  const quern::internal::WakeBatch wake_ups(quern::internal::WakeBatch::Lasts::kBriefly);
  env_.counters.bytes_received.Add(bytes.size());
  const uint64_t frames = connection_.frames_received();
  connection_.OnBytes(bytes, env_.clock.Now());
  env_.counters.frames_received.Add(connection_.frames_received() - frames);
}

void Channel::OnWritable() {
  if (!ended) channels_.OnWritable(*this);
}

void Channel::OnEnd(StreamEnd end) {
  if (ended) return;
  connection_.Abandon();
  channels_.OnEnd(*this, end, CloseReason::kNone);
}

void Channel::Send(std::span<const std::string_view> parts, bool to_compress) {
  if (stream_ == nullptr || ended) return;
  QUERN_DCHECK(env_.executor.IsCallerSerialized());
  for (const std::string_view part : parts) {
    env_.counters.bytes_sent.Add(part.size());
    unsent_at_most_ += part.size();
  }
  env_.counters.frames_sent.Add(connection_.frames_sent() - frames_counted_);
  frames_counted_ = connection_.frames_sent();
  if (to_compress && !offloaded_) return WriteCompressed(parts);
  stream_->WriteGathered(parts);
}

void Channel::WriteCompressed(std::span<const std::string_view> parts) {
  BufferPool& buffers = *env_.local.buffers;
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
  if (IsUserLane(connection_.lane())) {
    sender_ = std::make_unique<LaneSender>(env_, connection_);
    receiver_ = std::make_unique<LaneReceiver>(env_, connection_, window_bytes_);
  }
  channels_.OnOpen(*this, peer);
}

// An algorithm is chosen even if messages are not compressed, because a link may want one.
void Channel::ChooseCompression(const PeerHello& peer) {
  const std::string wanted = CompressionOf(env_.wire);
  const auto choice = env_.local.compressors->Choose(wanted, peer.compressors);
  if (!choice.has_value()) return;
  filter_->Start(*choice);
  connection_.writer().set_compress_above(env_.wire.compress_above_bytes);
  const std::string& here = env_.local.identity.datacenter;
  const std::string& there = peer.identity.datacenter;
  const bool is_far = !here.empty() && !there.empty() && here != there;
  connection_.encoder().set_compress(wanted == "auto" ? is_far : wanted != "none");
}

CloseReason Channel::OnFrame(FrameType type, std::string_view body) {
  return channels_.OnFrame(*this, type, body);
}

void Channel::OnClosed(CloseReason reason, bool by_peer) {
  if (stream_ != nullptr) stream_->Close();
  channels_.OnEnd(*this, by_peer ? StreamEnd::kFin : StreamEnd::kLocal, reason);
}

void Channel::OnBatch(uint64_t view_version) { channels_.OnViewVersion(*this, view_version); }

CloseReason Channel::OnForward() {
  if (process == nullptr) return CloseReason::kUnexpectedFrame;
  Process::Lane& lane = process->lanes[connection_.lane()];
  const uint64_t generation = connection_.peer().generation;
  if (generation < lane.received_generation) return CloseReason::kStaleGeneration;
  lane.received_generation = generation;
  return CloseReason::kNone;
}

bool Channel::OnUser(const Arrival& arrival, UserMessage& message, const Status& refusal) {
  if (!report_queued) channels_.reports().Schedule(*this);
  receiver_->OnUser(arrival, message, refusal);
  return !ended;
}

bool Channel::OnCancel(uint64_t request_id) {
  receiver_->OnCancel(request_id);
  return !ended;
}

bool Channel::OnReply(const Arrival& arrival, UserReply& reply) {
  receiver_->OnReply(arrival, reply);
  return !ended;
}

bool Channel::OnSystem(uint64_t request_id, SystemBody body, Time deadline) {
  NetworkHandler::ReplySystem reply;
  if (request_id != 0) {
    if (deadline <= env_.clock.Now()) return !ended;  // the caller has given up
    reply = [token = std::make_shared<ReplyToken>(env_.outbox, id, request_id)](
                StatusOr<SystemBody> answer) { token->Answer(std::move(answer)); };
    if (++calls_open_ > limits::kRequestsInFlightMax) {
      reply(TooManyRequests());
      return !ended;
    }
  }
  env_.handler->OnSystemMessage(connection_.peer().identity, std::move(body), std::move(reply));
  return !ended;
}

bool Channel::OnSystemReply(uint64_t request_id, StatusOr<SystemBody> reply) {
  env_.requests.OnReply(id, request_id, std::move(reply));
  return !ended;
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
