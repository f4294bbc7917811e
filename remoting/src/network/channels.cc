#include "network/channels.h"

#include <algorithm>
#include <utility>

#include <absl/container/inlined_vector.h>

#include "quern/remoting/limits.h"
#include "quern/runtime/check.h"
#include "quern/support/backoff.h"

namespace quern::remoting {
namespace {

// Returns true for reasons that every cluster sees, while nodes come and go or are busy.
bool IsOrdinary(CloseReason reason) {
  return reason == CloseReason::kIdle || reason == CloseReason::kShutdown ||
         reason == CloseReason::kRemoved || reason == CloseReason::kHandshakeTimeout ||
         reason == CloseReason::kWrongProcess;
}

// A process that has failed to answer is dialled about once per second, for so many times after the last tell
// that was refused for it. So a peer that nothing uses soon costs nothing.
constexpr int kProbesMax = 600;

// Returns true for the queue of a certain process whose end neither a session nor a view would show.
bool IsUnwatched(const PeerQueue& queue) {
  return !queue.keep_session && !IsZero(queue.peer.process_id) && !queue.peer.address.empty();
}

std::string AdviceFor(CloseReason reason) {
  if (reason == CloseReason::kClusterId) return "; the peer has another name for its cluster";
  if (reason == CloseReason::kWrongProcess) {
    return "; the process there has restarted: the new one is known within seconds, then look up "
           "its actors, or its member id, again";
  }
  if (reason == CloseReason::kSelfConnection) {
    return "; this node listens there itself: after a restart or a restore that passes, and if it "
           "lasts, give each node its own advertised address";
  }
  if (reason == CloseReason::kBadMagic) {
    return "; the peer speaks another protocol: check the port, and write ws:// for a WebSocket";
  }
  if (reason != CloseReason::kTlsMismatch) return "";
  return "; only one side has a key or certificates, so give both the same";
}

std::string WhyNotOpened(const Channel& channel, CloseReason reason) {
  std::string why = channel.end_reason();
  if (why.empty()) {
    why = reason == CloseReason::kNone
              ? "the connection was lost during the handshake"
              : "the handshake failed: " + std::string(CloseReasonName(reason)) + AdviceFor(reason);
  }
  return "cannot reach " + channel.dialled.address + ": " + why;
}

}  // namespace

Channels::Channels(NetworkContext& env, Peers& peers, LentSets& lent)
    : env_(env), peers_(peers), lent_(lent) {
  env_.executor.PostAfter(env_.local.tick_period, lifetime_.Guard([this] { Tick(); }));
}

// The id is also the generation, because both rise with each new connection.
Channel& Channels::New(bool dialler, uint16_t lane, const PeerAddress& peer) {
  QUERN_DCHECK(env_.executor.IsCallerSerialized());
  const uint64_t id = ++last_id_;
  ConnectionOptions options{
      .local = &env_.local, .dialler = dialler, .hello = env_.NewHello(lane, id, peer.process_id)};
  auto& slot = channels_[id];
  slot = std::make_unique<Channel>(*this, env_, std::move(options), peer.address);
  env_.counters.connections.Set(channels_.size());
  return *slot;
}

Channel* Channels::Find(uint64_t id) const {
  const auto found = channels_.find(id);
  return found == channels_.end() ? nullptr : found->second.get();
}

bool Channels::HasUnconfirmedMessages() const {
  return std::ranges::any_of(channels_, [](const auto& entry) {
    const HolderIfAny lock(entry.second->env().lock);
    const LaneSender* const sender = entry.second->sender();
    return sender != nullptr && !sender->idle();
  });
}

uint64_t Channels::CountUnconfirmedTells() const {
  uint64_t tells = 0;
  for (const auto& [id, channel] : channels_) {
    const HolderIfAny lock(channel->env().lock);
    if (LaneSender* const sender = channel->sender()) tells += sender->CountTells();
  }
  return tells;
}

// Returns the channels in the order of their ids, so that the order of events does not depend on
// hashing. Pointers stay valid until the executor runs its next closure.
std::vector<Channel*> Channels::InOrder() const {
  std::vector<Channel*> channels;
  for (const auto& [id, channel] : channels_) channels.push_back(channel.get());
  std::ranges::sort(channels, {}, &Channel::id);
  return channels;
}

// The channel may be on the call stack, so a posted closure destroys it.
void Channels::Retire(Channel& channel) {
  {
    const HolderIfAny lock(channel.env().lock);
    channel.ended = true;
    channel.set().Remove(channel);
  }
  const auto found = channels_.find(channel.id);
  retired_.push_back(std::move(found->second));
  channels_.erase(found);
  handshakes_.erase(channel.id);
  env_.counters.connections.Set(channels_.size());
  if (retired_.size() == 1) env_.executor.Post(lifetime_.Guard([this] { DestroyRetired(); }));
}

// The reader of a lent channel may still be inside the handler of its last message.
void Channels::DestroyRetired() {
  constexpr Duration kAgainAfter = std::chrono::milliseconds(10);
  std::erase_if(retired_, [](const std::unique_ptr<Channel>& channel) {
    const HolderIfAny lock(channel->env().lock);
    return !channel->IsBeingRead();
  });
  if (retired_.empty()) return;
  env_.executor.PostAfter(kAgainAfter, lifetime_.Guard([this] { DestroyRetired(); }));
}

void Channels::Tick() {
  if (stopped_) return;
  env_.executor.PostAfter(env_.local.tick_period, lifetime_.Guard([this] { Tick(); }));
  const Time now = env_.clock.Now();
  const std::vector<Channel*> channels = InOrder();
  const auto is_relaxed = [this](const Channel* channel) {
    return channel->process != nullptr && relaxed_.contains(channel->process->identity.process_id);
  };
  // Together, the relaxed connections cost about as many pings as two others.
  const Duration rest =
      SaturatingMultiply(env_.local.idle_ping, std::ranges::count_if(channels, is_relaxed) / 2);
  for (Channel* channel : channels) {
    const HolderIfAny lock(channel->env().lock);
    if (!channel->ended) channel->connection().Tick(now, is_relaxed(channel) ? rest : Duration());
  }
  large_.Tick(now);
  renewals_.Tick(now, channels);
  env_.local.buffers->Trim();
  RenewProbes(*env_.outbox);
  for (const NetworkContext* lent : env_.lent) {
    lent->local.buffers->Trim();
    RenewProbes(*lent->outbox);
  }
}

StreamEvents* Channels::Accept(std::unique_ptr<Stream> stream) {
  if (stopped_) return nullptr;
  if (handshakes_.size() >= limits::kPendingHandshakesMax ||
      channels_.size() >= limits::kConnectionsMax) {
    env_.counters.CountClosed(CloseReason::kLimit);
    if (handshakes_.empty()) return nullptr;
    // The stranger that has waited longest goes, because an honest handshake takes milliseconds.
    Channel& oldest = *Find(*handshakes_.begin());
    oldest.connection().Abandon();
    Retire(oldest);
  }
  Channel& channel = New(/*dialler=*/false, kUserLane, {});
  handshakes_.insert(channel.id);
  channel.Attach(std::move(stream));
  return &channel;
}

void Channels::Flush(PeerQueue& queue) {
  for (LaneQueue& messages : queue.user()) FlushUser(queue, messages);
  if (!queue.has_system()) return;
  Channel* const channel = RouteOrDial(queue, kSystemLane);
  if (channel != nullptr && !channel->superseded) queue.WriteSystem(*channel);
}

Channel* Channels::RouteOrDial(PeerQueue& queue, uint16_t lane) {
  Channel* const channel = queue.process != nullptr ? queue.process->Route(lane) : nullptr;
  if (channel == nullptr) Dial(queue, lane);
  return channel;
}

void Channels::FlushUser(PeerQueue& queue, LaneQueue& messages) {
  if (messages.runs_at_origin()) return;
  const uint16_t lane = queue.LaneFor(messages);
  Channel* channel = queue.process != nullptr ? queue.process->lanes[lane].sending : nullptr;
  if (channel == nullptr && !messages.empty()) channel = RouteOrDial(queue, lane);
  if (channel == nullptr) return messages.Commit(SendWindow::kUnlimited, queue.name);
  if (channel->is_lent()) {
    const HolderIfAny lock(channel->env().lock);
    messages.Bind(*channel);
    messages.Fetch();  // the set may have left these messages to the executor
    messages.WriteToChannel();
    return channel->env().requests.ArmDeadline();
  }
  if (!messages.empty()) {
    messages.WriteTo(*channel);
    channel->ServeChunks();
  }
  messages.Commit(channel->sender()->window().bytes(), queue.name);
}

void Channels::SendReplies(std::vector<OutboundSystemReply>& replies) {
  absl::InlinedVector<Channel*, 64> touched;
  for (OutboundSystemReply& reply : replies) {
    Channel* const channel = Find(reply.channel);
    if (channel == nullptr) continue;
    if (!std::exchange(channel->flush_queued, true)) touched.push_back(channel);
    channel->AddReply(reply);
  }
  for (Channel* channel : touched) {
    channel->flush_queued = false;
    channel->connection().Flush();
  }
}

void Channels::KeepSession(PeerQueue& queue) {
  relaxed_.erase(queue.peer.process_id);
  queue.keep_session = true;
  EnsureSession(queue);
}

void Channels::RelaxSession(const ProcessId& process) {
  QUERN_DCHECK(env_.executor.IsCallerSerialized());
  if (peers_.IsRefused(process)) return;
  relaxed_.insert(process);
  for (PeerQueue* queue : peers_.QueuesOf(process)) queue->keep_session = false;
}

void Channels::ClosePeer(const ProcessId& process, CloseReason reason) {
  relaxed_.erase(process);
  const std::string why =
      ": this node has closed its connections to it (" + std::string(CloseReasonName(reason)) + ")";
  for (PeerQueue* queue : peers_.Refuse(process)) {
    const Status status = absl::UnavailableError("cannot send to " + queue->peer.address + why);
    queue->Close();
    for (uint16_t lane = 0; lane < kLanes; ++lane) queue->Fail(lane, status);
  }
  std::vector<Channel*> doomed = InOrder();
  std::erase_if(doomed, [&](const Channel* channel) {
    const HolderIfAny lock(channel->env().lock);
    return channel->connection().open()
               ? channel->connection().peer().identity.process_id != process
               : channel->dialled.process_id != process;
  });
  for (Channel* channel : doomed) CloseInOrder(*channel, reason);
  lent_.RunErrands();
}

void Channels::Stop() {
  stopped_ = true;
  for (Channel* channel : InOrder()) CloseInOrder(*channel, CloseReason::kShutdown);
  lent_.Stop();
  lent_.RunErrands();
}

// The last report lets the peer know exactly which of its messages have arrived.
void Channels::CloseInOrder(Channel& channel, CloseReason reason) {
  if (channel.ended) return;
  const HolderIfAny lock(channel.env().lock);
  if (channel.sender() != nullptr && channel.connection().open()) {
    if (stopped_) channel.sender()->SendHeld();
    channel.receiver()->Report(&credits_);
  }
  channel.connection().Close(reason);
}

CloseReason Channels::Admit(const PeerHello& peer) {
  if (stopped_) return CloseReason::kShutdown;
  if (peer.lane == kProbeLane) return CloseReason::kNone;
  if (peers_.IsRefused(peer.identity.process_id)) return CloseReason::kRemoved;
  return env_.handler->AdmitPeer(peer.identity).ok() ? CloseReason::kNone : CloseReason::kRemoved;
}

void Channels::OnOpen(Channel& channel, const PeerHello& peer) {
  handshakes_.erase(channel.id);
  const uint16_t lane = channel.connection().lane();
  if (lane == kProbeLane) return;
  if (lane == kLinkLane) return links_.OnOpen(channel);
  Process& process = peers_.Join(channel, peer.identity);
  if (lane == kLargeLane) large_.OnOpen(channel);
  renewals_.OnOpen(channel);
  PeerQueue* const queue = std::exchange(channel.queue, nullptr);
  if (queue != nullptr) {
    queue->dialling[lane] = false;
    queue->failures = 0;
    if (queue->retry != 0) env_.executor.Cancel(std::exchange(queue->retry, 0));
    queue->SetDown(false);
    if (queue->process == nullptr) peers_.Attach(*queue, peer.identity.process_id);
  }
  for (PeerQueue* reached : process.queues) {
    reached->probes_left.reset();
    reached->SetMissing(false);
  }
  if (lane == kSystemLane && process.sessions++ == 0) {
    env_.handler->OnSessionUp(peer.identity);
  }
  if (!channel.ended) OnWritable(channel);
  // The other lane may have waited for the pause that has just ended.
  if (queue != nullptr) EnsureSession(*queue);
}

CloseReason Channels::OnFrame(Channel& channel, FrameType type, std::string_view body) {
  switch (type) {
    case FrameType::kLink:
      return links_.OnFrame(channel, body);
    case FrameType::kChunk:
      return large_.OnChunk(channel, body);
    case FrameType::kCredits:
      return channel.set().OnCredits(channel, body);
    case FrameType::kHello:
    case FrameType::kClose:
    case FrameType::kPing:
    case FrameType::kPong:
    case FrameType::kUserBatch:
    case FrameType::kReplyBatch:
    case FrameType::kSystemBatch:
      break;  // the Connection handles these
  }
  return CloseReason::kUnexpectedFrame;
}

void Channels::OnWritable(Channel& channel) {
  if (channel.process == nullptr) return links_.OnWritable(channel);
  for (PeerQueue* queue : channel.process->queues) Flush(*queue);
  large_.Continue();
}

void Channels::OnViewVersion(Channel& channel, uint64_t version) {
  const LocalNode& local = env_.local;
  if (version <= local.view_version || stopped_) return;
  const NodeIdentity& from = channel.connection().peer().identity;
  if (from.datacenter != local.identity.datacenter) return;
  // Report each version once, and again if the handler still lacks it after a while.
  const Time now = env_.clock.Now();
  if (version <= view_told_ && now - view_told_at_ < limits::kViewVersionRepeat) return;
  view_told_ = version;
  view_told_at_ = now;
  env_.handler->OnHigherViewVersion(from, version);
}

void Channels::OnEnd(Channel& channel, StreamEnd how, CloseReason reason) {
  if (channel.ended) return;
  env_.counters.CountClosed(reason);
  if (reason != CloseReason::kNone) {
    env_.logger.Log(IsOrdinary(reason) ? LogLevel::kDebug : LogLevel::kInfo, "connection closed",
                    {{"peer", channel.peer_address()}, {"reason", CloseReasonName(reason)}});
  }
  Retire(channel);
  if (channel.process != nullptr) return OnOpenEnd(channel, how, reason);
  if (PeerQueue* const queue = channel.queue; !links_.IsOpen(channel)) {
    OnDialFailed(channel, WhyNotOpened(channel, reason));
    if (queue != nullptr && reason == CloseReason::kWrongProcess) queue->probes_left.reset();
    return;
  }
  const std::string end =
      reason == CloseReason::kNone ? "lost" : "closed: " + std::string(CloseReasonName(reason));
  links_.OnEnd(channel,
               "the connection to " + channel.connection().peer().identity.node_id + " was " + end);
}

void Channels::OnOpenEnd(Channel& channel, StreamEnd how, CloseReason reason) {
  const bool is_session = channel.connection().lane() == kSystemLane;
  const bool is_kept = is_session || env_.local.identity.role == NodeRole::kClient;
  const SessionEnd end{.peer = channel.process->identity, .how = how, .reason = reason};
  const bool session_is_down = is_session && channel.process->sessions == 1;
  if (!channel.superseded) ReportLoss(end.peer.process_id, channel.connection().lane());
  const std::vector<PeerQueue*> queues = peers_.Leave(channel);
  for (PeerQueue* queue : queues) {
    if (is_kept && queue->keep_session) Pause(*queue);
    if (IsUnwatched(*queue) && !channel.superseded && IsUserLane(channel.connection().lane())) {
      OnUserLaneEnd(*queue, reason);
    }
  }
  const std::string lost = "the connection to " + end.peer.node_id +
                           (end.peer.datacenter.empty() ? "" : " in " + end.peer.datacenter) +
                           " was lost";
  if (channel.sender() != nullptr) {
    const HolderIfAny lock(channel.env().lock);
    channel.sender()->End(lost);
    for (LaneQueue* bound : std::exchange(channel.bound, {})) bound->Unbind(env_);
  }
  large_.Continue();
  channel.env().requests.EndChannel(
      channel.id, absl::UnavailableError(lost + " before the message was read"),
      absl::DeadlineExceededError(lost + " before the reply arrived: outcome unknown"),
      channel.connection().read_by_peer());
  if (session_is_down && !stopped_) env_.handler->OnSessionDown(end);
  for (PeerQueue* queue : queues) {
    if (!stopped_) Flush(*queue);
    if (queue->peer.address.empty()) ForgetClientsSoon();
  }
}

// Without this, the next tell would be accepted and lost, however late it came.
void Channels::OnUserLaneEnd(PeerQueue& queue, CloseReason reason) {
  if (reason == CloseReason::kShutdown) {
    queue.SetDialError("the process has ended");
    queue.SetMissing(true);
  } else if (reason == CloseReason::kNone) {
    queue.probes_left = kProbesMax;
    Pause(queue);
  }
}

void Channels::Dial(PeerQueue& queue, uint16_t lane) {
  if (stopped_ || queue.dialling[lane]) return;
  const bool is_client = queue.peer.address.empty();
  const bool is_connected = queue.process != nullptr && !queue.process->channels.empty();
  if (is_client && is_connected && !queue.closed()) return;  // the client opens the other lane
  if (is_client) ForgetClientsSoon();
  if (queue.closed() || is_client || queue.down()) {
    const auto why = queue.closed() ? Outbox::Push::kClosed : Outbox::Push::kDown;
    return queue.Fail(lane, env_.outbox->Refusal(why, queue.peer));
  }
  queue.dialling[lane] = true;
  Connect(queue.peer, lane).queue = &queue;
}

Channel& Channels::Connect(const PeerAddress& peer, uint16_t lane) {
  Channel& channel = New(/*dialler=*/true, lane, peer);
  env_.transport->Connect(
      peer.address, env_.connect_timeout, &channel,
      lifetime_.Guard([this, id = channel.id](StatusOr<std::unique_ptr<Stream>> stream) {
        OnDialled(id, std::move(stream));
      }));
  return channel;
}

void Channels::OnDialled(uint64_t id, StatusOr<std::unique_ptr<Stream>> stream) {
  Channel* const channel = Find(id);
  if (channel == nullptr) return;  // closed meanwhile; `stream` closes the stream
  if (stream.ok()) return channel->Attach(*std::move(stream));
  channel->connection().Abandon();
  Retire(*channel);
  const std::string error(stream.status().message());
  // Trying again does not help here, and a session has no caller that would see the error.
  if (absl::IsPermissionDenied(stream.status()) && channel->queue != nullptr &&
      channel->queue->SetDialError(error)) {
    env_.logger.Log(LogLevel::kWarn, "a peer refuses this node", {{"why", error}});
  }
  OnDialFailed(*channel, error);
}

void Channels::OnDialFailed(Channel& channel, const std::string& error) {
  if (channel.queue == nullptr) return links_.OnEnd(channel, error);
  PeerQueue& queue = *std::exchange(channel.queue, nullptr);
  const uint16_t lane = channel.connection().lane();
  queue.dialling[lane] = false;
  ++queue.failures;
  queue.SetDialError(error);
  if (!stopped_ && !queue.closed()) {
    queue.SetDown(true);
    if (IsUnwatched(queue) && IsUserLane(lane) && queue.SetMissing(true))
      queue.probes_left = kProbesMax;
    Pause(queue);
  }
  ReportLoss(queue.peer.process_id, lane);
  queue.Fail(lane, absl::UnavailableError(error));
}

void Channels::ReportLoss(const ProcessId& process, uint16_t lane) const {
  if (stopped_ || !IsUserLane(lane)) return;
  for (const OnLaneLost& on_lost : on_lost_) on_lost(process);
}

// Waits before the next dial of a session, or of a peer that could not be reached.
void Channels::Pause(PeerQueue& queue) {
  if (stopped_ || queue.closed() || queue.retry != 0) return;
  constexpr support::Backoff kRedial(limits::kRedialMin, limits::kRedialMax);
  const Duration pause = support::Jittered(kRedial.At(queue.failures - 1), *env_.random);
  queue.retry = env_.executor.PostAfter(pause, lifetime_.Guard([this, &queue] {
    queue.retry = 0;
    queue.SetDown(false);
    EnsureSession(queue);
    if (queue.probes_left.value_or(0) == 0) return;
    --*queue.probes_left;
    // The process may have connected from its side while the last dial was failing.
    if (RouteOrDial(queue, kUserLane) == nullptr) return;
    queue.probes_left.reset();
    queue.SetMissing(false);
  }));
}

void Channels::RenewProbes(Outbox& outbox) {
  for (const PeerAddress& peer : outbox.TakeMissed()) {
    PeerQueue& queue = peers_.QueueOf(env_.outbox->Ensure(peer));
    if (!queue.probes_left.has_value()) continue;  // the process has ended, or is back
    if (std::exchange(queue.probes_left, kProbesMax) == 0) Pause(queue);
  }
}

void Channels::EnsureSession(PeerQueue& queue) {
  if (!queue.keep_session || queue.closed() || queue.retry != 0) return;
  const bool has_session = queue.process != nullptr && queue.process->sessions > 0;
  if (!has_session) Dial(queue, kSystemLane);
  // A node cannot dial a client, so the client also opens the lane for messages to its actors.
  if (env_.local.identity.role != NodeRole::kClient) return;
  const bool has_user_lane = queue.process != nullptr && queue.process->Route(kUserLane) != nullptr;
  if (!has_user_lane) Dial(queue, kUserLane);
}

// Posted, because callers continue to use their queue.
void Channels::ForgetClientsSoon() {
  if (std::exchange(forgets_clients_, true)) return;
  env_.executor.Post(lifetime_.Guard([this] {
    forgets_clients_ = false;
    peers_.ForgetClients();
  }));
}

}  // namespace quern::remoting
