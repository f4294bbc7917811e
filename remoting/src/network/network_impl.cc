#include "network/network_impl.h"

#include <algorithm>
#include <bit>
#include <ostream>
#include <typeinfo>
#include <utility>

#include <absl/strings/escaping.h>

#include "connection/wire_convert.h"
#include "network/options.h"
#include "quern/remoting/internal/address.h"
#include "quern/remoting/internal/end_requests.h"
#include "quern/remoting/limits.h"
#include "quern/runtime/check.h"
#include "quern/runtime/internal/reused_memory.h"
#include "security/secure_transport.h"

namespace quern::remoting {
namespace {

Status Fenced(const PeerAddress& peer) {
  return absl::UnavailableError("cannot send to " + peer.address + ": this node has no lease now");
}

// Returns `advertised` with the port, scheme and path of `bound` where it has none.
std::string WithPort(const std::string& advertised, const std::string& bound) {
  StatusOr<Address> address = Address::Parse(advertised);
  const StatusOr<Address> listens_on = Address::Parse(bound);
  if (!address.ok() || !listens_on.ok()) return advertised;  // of a transport of its own
  return address->CompletedBy(*listens_on).ToString();
}

}  // namespace

NetworkImpl::NetworkImpl(const Options& options, Transport& transport, Executor& executor,
                         Clock& clock, Random& random, NetworkHandler* handler)
    : env_{.transport = &transport,
           .executor = executor,
           .clock = clock,
           .random = random.Fork("remoting.network"),
           .handler = handler,
           .logger = options.logger != nullptr ? *options.logger : NullLogger(),
           .connect_timeout = options.connect_timeout,
           .outbox = std::make_shared<Outbox>(
               executor, [this] { Drain(); }, options.wire),
           .local = {.identity = options.identity,
                     .handshake_timeout = options.handshake_timeout,
                     .idle_ping = options.idle_ping,
                     .idle_timeout = options.idle_timeout,
                     // A fraction of the shortest timeout that the ticks have to check.
                     .tick_period = std::min({limits::kTickPeriod, options.handshake_timeout / 4,
                                              options.idle_ping / 2, options.idle_timeout / 4}),
                     .compressors = CompressorsOf(options.wire)}},
      peers_(env_),
      channels_(env_, peers_, lent_),
      probes_(env_),
      taken_(*env_.outbox->buffers()) {
  env_.local.buffers = env_.outbox->buffers();
}

NetworkImpl::~NetworkImpl() { Stop(); }

Status NetworkImpl::Secure(const Options& options) {
  auto secure = NewSecureTransport(
      *env_.transport, env_.executor, env_.clock, env_.logger,
      {.security = options.security,
       .self = {.cluster = options.identity.cluster_id,
                .role = {},
                .name = options.identity.node_id},
       .handshake_timeout = options.handshake_timeout,
       .count_refusal = [this](CloseReason reason) { env_.counters.CountClosed(reason); }});
  if (!secure.ok()) return secure.status();
  secure_ = *std::move(secure);
  env_.transport = secure_.get();
  return absl::OkStatus();
}

Status NetworkImpl::Listen(const std::string& address) {
  QUERN_DCHECK(env_.executor.IsCallerSerialized());
  if (address.empty()) return absl::OkStatus();
  auto listener = env_.transport->Listen(
      address, [this](auto stream) { return channels_.Accept(std::move(stream)); });
  if (!listener.ok()) return listener.status();
  listener_ = *std::move(listener);
  bound_address_ = listener_->bound_address();
  std::string& advertised = env_.local.identity.advertised_address;
  if (!advertised.empty()) {
    advertised = WithPort(advertised, bound_address_);
    return absl::OkStatus();
  }
  advertised = listener_->reachable_address();
  if (advertised != bound_address_ && advertised.starts_with("127.0.0.1:")) {
    env_.logger.Log(LogLevel::kWarn,
                    "other machines cannot reach this process, because this one has no network "
                    "address: start it when the network is up; without IPv4, listen on [::]",
                    {{"address", advertised}, {"listens_on", bound_address_}});
  } else if (advertised != bound_address_) {
    env_.logger.Log(LogLevel::kInfo,
                    "other nodes reach this one at an address that was chosen for it",
                    {{"address", advertised}, {"listens_on", bound_address_}});
  }
  return absl::OkStatus();
}

// A node on a WebSocket has few sockets to lend, and its replies would take a detour.
Status NetworkImpl::LendLanes(size_t readers, LaneHandler* handler) {
  QUERN_DCHECK(env_.executor.IsCallerSerialized() && std::has_single_bit(readers));
  return lent_.Start(readers, handler, [this](const PeerAddress& peer) {
    if (channels_.stopped()) return;
    Flush(env_.outbox->Ensure(peer));
    env_.requests.ArmDeadline();
  });
}

Outbox::Push NetworkImpl::Push(const PeerAddress& peer, UserMessage& message,
                               const PreparedFields& fields, OnReply* done, bool direct) {
  const auto lane =
      static_cast<uint16_t>(kUserLane + LaneOf(fields.receiver, env_.outbox->LanesTo(peer)));
  return env_.OriginOf(peer, lane).outbox->PushUser(peer, message, fields, done, direct);
}

// Flattened as LaneQueue::WriteTo() is.
[[gnu::noinline, gnu::flatten]] Outbox::Push NetworkImpl::EncodeAndPush(const PeerAddress& peer,
                                                                        UserMessage& message,
                                                                        SentRun* run, OnReply* done,
                                                                        bool direct) {
  const EnvelopeFields fields(message);
  const PreparedFields prepared = Prepare(message, fields);
  if (run != nullptr) run->Note(message, prepared);
  return Push(peer, message, prepared, done, direct);
}

[[gnu::flatten]] TellResult NetworkImpl::TellBorrowed(const PeerAddress& peer,
                                                      UserMessage& message) {
  if (env_.fence->IsClosed(env_.clock) || message.body.size() > message_bytes_max()) {
    return TellResult::kUnreachable;
  }
  const quern::internal::Scratch<SentRun> run;
  Outbox::Push push = Outbox::Push::kClosed;
  if (const PreparedFields* const known = run->Find(message)) {
    push = Push(peer, message, *known, nullptr, /*direct=*/false);
  } else if (CheckUserMessage(message, message_bytes_max()).ok()) {
    push = EncodeAndPush(peer, message, &*run, nullptr, /*direct=*/false);
  }
  if (push == Outbox::Push::kAccepted) return TellResult::kAccepted;
  return push == Outbox::Push::kFull ? TellResult::kFull : TellResult::kUnreachable;
}

void NetworkImpl::Ask(const PeerAddress& peer, UserMessage message,
                      std::function<void(UserReply)> done) {
  AskBorrowed(peer, message, [done = std::move(done)](UserReply& reply) {
    if (done) done(std::move(reply));
  });
}

void NetworkImpl::Request(const PeerAddress& peer, UserMessage& message, OnReply done,
                          bool direct) {
  Status status = env_.fence->IsClosed(env_.clock) ? Fenced(peer)
                                                   : CheckUserMessage(message, message_bytes_max());
  if (status.ok()) {
    const Outbox::Push push = EncodeAndPush(peer, message, nullptr, &done, direct);
    if (push == Outbox::Push::kAccepted) return;
    status = env_.outbox->Refusal(push, peer);
  }
  // Shared, because a closure has to be copyable.
  env_.executor.Post([done = std::make_shared<OnReply>(std::move(done)), status] {
    UserReply reply{.status = status};
    (*done)(reply);
  });
}

void NetworkImpl::SendSystem(const PeerAddress& peer, SystemBody body) {
  if (!CheckSystemBody(body).ok()) return;
  OutboundSystem item{.body = std::move(body), .done = nullptr};
  env_.outbox->PushSystem(peer, item);
}

void NetworkImpl::CallSystem(const PeerAddress& peer, SystemBody body, Duration timeout,
                             std::function<void(StatusOr<SystemBody>)> done) {
  const Status valid = CheckSystemBody(body);
  const Time deadline = TimeAfter(env_.clock.Now(), std::min(timeout, limits::kDeadlineMax));
  OutboundSystem item{.body = std::move(body), .deadline = deadline, .done = std::move(done)};
  const Outbox::Push push =
      valid.ok() ? env_.outbox->PushSystem(peer, item) : Outbox::Push::kClosed;
  if (push == Outbox::Push::kAccepted) return;
  env_.executor.Post([done = std::move(item.done), status = valid.ok()
                                                                ? env_.outbox->Refusal(push, peer)
                                                                : valid] { done(status); });
}

// No callback runs while `taken_` is in use.
void NetworkImpl::Drain() {
  if (channels_.stopped()) return;
  QUERN_DCHECK(env_.executor.IsCallerSerialized());
  env_.outbox->Take(&taken_);
  pacer_.OnTaken(taken_);
  LaneSet& set = channels_.home_set();
  for (const uint64_t channel : taken_.reporting) set.reports().SendNow(channel);
  set.SendReplies(taken_.replies);
  channels_.SendReplies(taken_.system_replies);
  for (Outbox::Entry* entry : taken_.peers) Flush(entry);
  env_.requests.ArmDeadline();
  if (taken_.cancelled.empty()) return;
  const std::vector<uint64_t> cancelled = std::exchange(taken_.cancelled, {});
  lent_.Drain();  // an ask may still be in another outbox
  set.CancelAsks(cancelled);
  for (const std::unique_ptr<LaneSet>& lent : lent_.all()) lent->CancelAsks(cancelled);
}

void NetworkImpl::DrainAll() {
  Drain();
  if (!channels_.stopped()) lent_.Drain();
}

void NetworkImpl::Flush(Outbox::Entry* entry) {
  PeerQueue& queue = peers_.QueueOf(entry);
  queue.Fetch();
  channels_.Flush(queue);
}

void NetworkImpl::SetViewVersion(uint64_t version) {
  QUERN_DCHECK(env_.executor.IsCallerSerialized());
  env_.local.view_version = version;
  for (NetworkContext* lent : env_.lent) {
    const HolderIfAny lock(lent->lock);
    lent->local.view_version = version;
  }
}

bool NetworkImpl::HasUndeliveredMessages() {
  DrainAll();
  return !channels_.stopped() && (peers_.HasQueuedMessages() || channels_.HasUnconfirmedMessages());
}

uint64_t NetworkImpl::CountUndeliveredTells() {
  DrainAll();
  return channels_.stopped() ? 0 : peers_.CountQueuedTells() + channels_.CountUnconfirmedTells();
}

NetworkStats NetworkImpl::stats() const {
  NetworkStats stats = env_.counters.Read();
  for (const NetworkContext* lent : env_.lent) lent->counters.AddTo(&stats);
  stats.bytes_saved = env_.local.compressors->bytes_saved();
  stats.bytes_unhandled = env_.budget->used;
  return stats;
}

void NetworkImpl::KeepSession(const PeerAddress& peer) {
  QUERN_DCHECK(env_.executor.IsCallerSerialized());
  Outbox::Entry* entry = channels_.stopped() ? nullptr : env_.outbox->Find(peer);
  if (entry != nullptr) channels_.KeepSession(peers_.QueueOf(entry));
}

void NetworkImpl::ClosePeer(const ProcessId& process, CloseReason reason) {
  if (channels_.stopped() || IsZero(process)) return;
  DrainAll();
  channels_.ClosePeer(process, reason);
}

void NetworkImpl::Stop() {
  if (channels_.stopped()) return;
  env_.outbox->Close();
  for (const NetworkContext* lent : env_.lent) lent->outbox->Close();
  DrainAll();
  channels_.Stop();
  probes_.Stop();
  listener_.reset();
  EndAllRequests();
}

void NetworkImpl::EndRequests() {
  if (channels_.stopped()) return;
  DrainAll();
  EndAllRequests();
}

void NetworkImpl::EndAllRequests() {
  env_.requests.EndAll();
  for (NetworkContext* lent : env_.lent) lent->requests.EndAll();
}

size_t LaneReadersFor(int workers) {
  return std::bit_ceil(static_cast<size_t>(std::clamp(workers, 2, 32)));
}

Status RunLanesOnWorkers(Network& network, size_t readers, LaneHandler* handler) {
  return dynamic_cast<NetworkImpl&>(network).LendLanes(readers, handler);
}

void AskDirectly(Network& network, const PeerAddress& peer, UserMessage& message,
                 Network::OnReply done) {
  if (typeid(network) != typeid(NetworkImpl)) {
    return network.AskBorrowed(peer, message, std::move(done));
  }
  static_cast<NetworkImpl&>(network).Request(peer, message, std::move(done), /*direct=*/true);
}

bool RunBesideExecutor(Network& network, std::function<void()> work) {
  auto* const own = dynamic_cast<NetworkImpl*>(&network);
  return own != nullptr && own->lent().Post(std::move(work));
}

size_t LaneOfGrain(Network& network, const GrainId& grain) {
  const auto* const own = dynamic_cast<NetworkImpl*>(&network);
  return own == nullptr ? 0 : LaneOf(StableHash(grain, 0), own->user_lanes());
}

void EndRequests(Network& network) { dynamic_cast<NetworkImpl&>(network).EndRequests(); }

bool ObserveLaneLosses(Network& network, OnLaneLost on_lost) {
  auto* const own = dynamic_cast<NetworkImpl*>(&network);
  if (own != nullptr) own->ObserveLaneLosses(std::move(on_lost));
  return own != nullptr;
}

uint64_t CountUndeliveredTells(Network& network) {
  return dynamic_cast<NetworkImpl&>(network).CountUndeliveredTells();
}

std::ostream& operator<<(std::ostream& out, const PeerAddress& peer) {
  constexpr size_t kShown = 4;  // bytes, which is enough to tell processes apart
  const auto* process = reinterpret_cast<const char*>(peer.process_id.data());
  return out << peer.address << '#' << absl::BytesToHexString(absl::string_view(process, kShown));
}

std::string_view CloseReasonName(CloseReason reason) {
  // In the order of CloseReason.
  static constexpr auto kNames = std::to_array<std::string_view>({"none",
                                                                  "bad_magic",
                                                                  "version",
                                                                  "cluster_id",
                                                                  "handshake_too_large",
                                                                  "handshake_timeout",
                                                                  "frame_too_large",
                                                                  "malformed_frame",
                                                                  "unexpected_frame",
                                                                  "self_connection",
                                                                  "wrong_process",
                                                                  "removed",
                                                                  "stale_generation",
                                                                  "shutdown",
                                                                  "idle",
                                                                  "limit",
                                                                  "tls_mismatch",
                                                                  "tls",
                                                                  "tls_version",
                                                                  "unknown_key",
                                                                  "no_certificate",
                                                                  "untrusted_certificate",
                                                                  "expired_certificate",
                                                                  "wrong_identity"});
  static_assert(kNames.size() == static_cast<size_t>(CloseReason::kWrongIdentity) + 1);
  const auto number = static_cast<size_t>(reason);
  return number < kNames.size() ? kNames[number] : "unknown";
}

}  // namespace quern::remoting
