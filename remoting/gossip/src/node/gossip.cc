#include "quern/gossip/gossip.h"

#include <algorithm>
#include <bit>

#include "group/group_table.h"
#include "map/map_service.h"
#include "messaging/callback_gate.h"
#include "node/lifecycle.h"
#include "quern/runtime/check.h"
#include "quern/runtime/internal/guarded_logger.h"

namespace quern::gossip {
namespace {

constexpr size_t kFanOutMin = 3;
constexpr Duration kTickIntervalMin = std::chrono::milliseconds(1);

std::vector<Member> Copies(const std::vector<SharedMember>& members) {
  std::vector<Member> copies;
  copies.reserve(members.size());
  for (const SharedMember& member : members) copies.push_back(*member);
  return copies;
}

Status NoStreams() { return absl::FailedPreconditionError("this member's carrier has no streams"); }

}  // namespace

struct Gossip::State : SharedParts {
  explicit State(const GossipOptions& options, const Clock& clock)
      : own_logger(StderrLogger(options.name.empty() ? "gossip" : options.name, LogLevel::kWarn,
                                LogFormat::kText, clock)),
        logger(options.logger != nullptr ? *options.logger : *own_logger),
        timing(options.timing) {}

  // Starts on `parts`, or on `own_io` if that is null.
  Status Start(const GossipOptions& options, const GossipParts* parts) {
    bridge =
        parts != nullptr
            ? std::make_shared<Bridge>(parts->executor, parts->clock, logger, parts->simulated_wait)
            : std::make_shared<Bridge>(own_io->executor(), SystemClock(), logger, nullptr);
    lifecycle = std::make_shared<Lifecycle>(bridge, own_io.get(), logger);
    Status started = lifecycle->Start(options, parts);
    static_cast<SharedParts&>(*this) = lifecycle->shared();
    if (started.ok()) return started;
    lifecycle->Stop(/*announce=*/false).IgnoreError();
    bridge->Close();
    return started;
  }

  Status Change(std::function<Status(Membership&)> change) const {
    return lifecycle->WithEngine<Status>(
        Bridge::WaitKind::kBrief,
        [change = std::move(change)](Engine& engine, auto done) { done(engine.Change(change)); });
  }

  const std::unique_ptr<Logger> own_logger;
  quern::internal::GuardedLogger logger;
  std::unique_ptr<OwnIo> own_io;
  std::shared_ptr<Lifecycle> lifecycle;
  absl::Mutex mutex;
  Timing timing ABSL_GUARDED_BY(mutex);
};

StatusOr<std::unique_ptr<Gossip>> Gossip::Start(GossipOptions options) {
  if (Status valid = options.transport.Validate(); !valid.ok()) return valid;
#if defined(NDEBUG)
  // Debian builds Abseil with lock-order checking, which updates a global graph at each lock. A
  // System disables it, too. The setting applies to the whole process.
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
#endif
  auto io = remoting::AsioIo::Start(IoOptionsFor(options.transport));
  if (!io.ok()) return io.status();
  auto state = std::make_unique<State>(options, SystemClock());
  state->own_io = std::make_unique<OwnIo>(*std::move(io));
  if (Status started = state->Start(options, nullptr); !started.ok()) return started;
  return std::unique_ptr<Gossip>(new Gossip(std::move(state)));
}

StatusOr<std::unique_ptr<Gossip>> Gossip::StartOn(const GossipParts& parts, GossipOptions options) {
  auto state = std::make_unique<State>(options, parts.clock);
  if (Status started = state->Start(options, &parts); !started.ok()) return started;
  return std::unique_ptr<Gossip>(new Gossip(std::move(state)));
}

Gossip::Gossip(std::unique_ptr<State> state) : state_(std::move(state)) {}

std::shared_ptr<ExtensionLink> Gossip::Extend(ExtensionId id,
                                              std::shared_ptr<Extension> extension) {
  return Extensions::Install(
      state_->bridge, [lifecycle = state_->lifecycle] { return lifecycle->extensions(); }, id,
      std::move(extension));
}

Gossip::~Gossip() {
  Leave().IgnoreError();
  if (!state_->bridge->handlers().finished()) {
    quern::internal::CheckFailed(
        __FILE__, __LINE__,
        "a handler destroys its own Gossip: call Leave() there, and destroy it elsewhere");
  }
  state_->bridge->Close();
  state_->dispatcher->RemoveHandlers();
}

// ---- Joining and leaving

StatusOr<size_t> Gossip::Join(std::vector<std::string> seeds) {
  return state_->lifecycle->WithEngine<StatusOr<size_t>>(
      Bridge::WaitKind::kLong, [seeds = std::move(seeds)](Engine& engine, auto done) {
        engine.Join(seeds, std::move(done));
      });
}

void Gossip::Rediscover() { state_->lifecycle->Rediscover(); }
Status Gossip::Leave() { return state_->lifecycle->Stop(/*announce=*/true); }
void Gossip::Halt() { state_->lifecycle->Stop(/*announce=*/false).IgnoreError(); }

Status Gossip::Disconnect(const MemberId& id) {
  return state_->Change([id](Membership& membership) { return membership.Disconnect(id); });
}

Status Gossip::Forget(const MemberId& id) {
  return state_->Change([id](Membership& membership) { return membership.Forget(id); });
}

Status Gossip::Reconfigure(const Timing& timing) {
  // The engine, and with it this closure's chance to run, ends before the state does.
  return state_->Change([state = state_.get(), timing](Membership& membership) {
    Status set = membership.SetTiming(timing);
    const absl::MutexLock lock(&state->mutex);
    state->timing = membership.timing();
    return set;
  });
}

// ---- Members

Member Gossip::self() const { return *state_->roster->Find(state_->roster->self_id()); }

std::vector<Member> Gossip::Members(const Filter& filter) const {
  return Copies(state_->roster->Select(Roster::Scope::kLive, filter));
}

std::vector<Member> Gossip::Peers(const Filter& filter) const {
  return Copies(state_->roster->Select(Roster::Scope::kPeers, filter));
}

std::vector<Member> Gossip::AllMembers(const Filter& filter) const {
  return Copies(state_->roster->Select(Roster::Scope::kAll, filter));
}

std::optional<Member> Gossip::Find(const MemberId& id) const {
  const SharedMember member = state_->roster->Find(id);
  return member != nullptr ? std::optional(*member) : std::nullopt;
}

size_t Gossip::size() const { return state_->roster->live(); }
Subscription Gossip::Subscribe() const { return Subscription(state_->roster->Subscribe()); }

Registration Gossip::OnEvent(std::function<void(const Event&)> callback) const {
  return state_->roster->OnEvent(
      [callback = std::move(callback)](const QueuedEvent& event) { callback(event.Copy()); });
}

GroupBase Gossip::MakeGroupBase(Filter filter, GroupBase::MakeValue make) const {
  return GroupBase(std::make_shared<GroupTable>(state_->bridge, state_->roster, std::move(filter),
                                                std::move(make)));
}

// ---- Quorum

size_t Gossip::quorum_size() const { return state_->roster->quorum_size(); }
bool Gossip::HasQuorum() const { return state_->roster->HasQuorum(); }
bool Gossip::HasAll() const { return size() >= state_->roster->expected(); }

void Gossip::SetExpectedMembers(size_t count) {
  state_->roster->SetExpected(count);
  if (!HasAll()) Rediscover();
}

Status Gossip::WaitForQuorum(Duration timeout) const {
  return state_->roster->Await(
      state_->bridge->DeadlineAfter(timeout), [this] { return HasQuorum(); },
      "no quorum has formed");
}

Status Gossip::WaitForAll(Duration timeout) const {
  return state_->roster->Await(
      state_->bridge->DeadlineAfter(timeout), [this] { return HasAll(); },
      "not all expected members have joined");
}

Status Gossip::WaitForMembers(size_t count, Duration timeout, const Filter& filter) const {
  Roster& roster = *state_->roster;
  const auto enough = [&] {
    return roster.live() >= count && roster.Select(Roster::Scope::kLive, filter).size() >= count;
  };
  return roster.Await(state_->bridge->DeadlineAfter(timeout), enough,
                      "fewer than " + std::to_string(count) + " such members have joined");
}

// ---- Metadata

Status Gossip::SetMetadata(std::string key, MetadataValue value) {
  if (Status allowed = Extensions::CheckUserKey(key); !allowed.ok()) return allowed;
  return state_->Change([key = std::move(key), value = std::move(value)](Membership& membership) {
    return membership.SetMetadata(key, value);
  });
}

Status Gossip::EraseMetadata(std::string key) {
  if (Status allowed = Extensions::CheckUserKey(key); !allowed.ok()) return allowed;
  return state_->Change([key = std::move(key)](Membership& membership) {
    membership.EraseMetadata(key);
    return absl::OkStatus();
  });
}

Status Gossip::FlushMetadata() {
  return state_->Change([](Membership& membership) {
    membership.FlushMetadata();
    return absl::OkStatus();
  });
}

// ---- Messages

Status Gossip::Send(const MemberId& to, const Payload& message, const CallOptions& options) {
  return state_->sender->Send(to, message, options);
}

StatusOr<std::vector<PeerOutcome<void>>> Gossip::SendToMany(const Recipients& to,
                                                            const Payload& message,
                                                            const CallOptions& options) {
  return state_->sender->SendToMany(to, message, options);
}

Status Gossip::Broadcast(const Payload& message, const CallOptions& options) {
  return state_->sender->Broadcast(message, options);
}

StatusOr<std::vector<PeerOutcome<Payload>>> Gossip::Gather(const Recipients& to,
                                                           const Payload& request,
                                                           const CallOptions& options) {
  return state_->sender->Gather(to, request, options);
}

void Gossip::SetHandler(std::string_view type, typed::Stored handler) {
  state_->dispatcher->SetHandler(type, std::move(handler));
}

void Gossip::OnOther(std::function<void(const Message&)> handler) {
  if (!handler) return SetHandler({}, nullptr);
  SetHandler({}, [handler = std::move(handler)](const Message& message) {
    handler(message);
    return std::optional<StatusOr<Payload>>();
  });
}

StatusOr<Message> Gossip::Receive(Duration timeout) { return state_->dispatcher->Receive(timeout); }

// ---- Streams

StatusOr<remoting::StreamListener> Gossip::ListenForStreams(
    std::string_view name, const remoting::StreamOptions& options) {
  if (state_->streams == nullptr) return NoStreams();
  return state_->streams->Listen(name, options);
}

StatusOr<remoting::ByteStream> Gossip::OpenStream(const MemberId& to, std::string_view name,
                                                  const remoting::StreamOptions& options) {
  if (state_->streams == nullptr) return NoStreams();
  const StatusOr<SharedMember> member = state_->sender->FindLive(to);
  if (!member.ok()) return member.status();
  return state_->streams->Open(PeerOf(**member), name, options);
}

// ---- Replication

StatusOr<ReplicatedMapBase> Gossip::OpenMapBase(std::string_view name, const MapOptions& options) {
  return StartMap({state_->bridge, state_->roster, state_->sender, state_->dispatcher}, name,
                  options);
}

Registration Gossip::OnTick(Duration interval, std::function<void()> callback) const {
  interval = std::max(interval, kTickIntervalMin);
  const auto trigger = std::make_shared<std::function<void()>>();
  const auto gate = std::make_shared<CallbackGate>(
      state_->bridge, [bridge = state_->bridge, trigger, interval, callback = std::move(callback)] {
        bridge->Guard(callback).IgnoreError();
        bridge->PostAfter(interval, *trigger);
        return false;
      });
  *trigger = gate->Trigger();
  state_->bridge->PostAfter(state_->roster->RandomPause(interval), *trigger);
  return Registration(gate);
}

size_t Gossip::fan_out() const {
  const size_t peers = std::max<size_t>(size(), 1) - 1;
  return std::min(peers, std::max<size_t>(kFanOutMin, std::bit_width(peers)));
}

std::vector<Member> Gossip::RandomPeers(size_t count, const Filter& filter) const {
  return Copies(state_->roster->RandomPeers(count, filter));
}

// ---- Diagnostics

bool Gossip::secure() const { return state_->secure; }

Timing Gossip::timing() const {
  const absl::MutexLock lock(&state_->mutex);
  return state_->timing;
}

StatusOr<GossipStats> Gossip::Stats() const {
  return state_->lifecycle->WithEngine<StatusOr<GossipStats>>(
      Bridge::WaitKind::kBrief, [](Engine& engine, auto done) { done(engine.stats()); });
}

}  // namespace quern::gossip
