#include "grain/grain_host.h"

#include <algorithm>
#include <typeinfo>
#include <utility>

#include "cell/turn.h"
#include "grain/direct_route.h"
#include "grain/grain_proxy.h"
#include "grain/lowest_grains.h"
#include "grain/services.h"
#include "messaging/envelope_extra.h"
#include "messaging/handler_error.h"
#include "network/sender_fence.h"
#include "quern/runtime/activation_outcome.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/returned_messages.h"
#include "quern/runtime/limits.h"
#include "scheduler/scheduler.h"
#include "scheduler/worker.h"

namespace quern::internal {
namespace {

ActivationInfo InfoOf(const Activation& activation) {
  return {activation.grain_id(), activation.epoch(), activation.state()};
}

Status Stopping() { return StopError("the system is stopping"); }

Status StaleOrder(const GrainId& id, const Epoch& epoch, const Epoch& last) {
  return WithReason(
      absl::AbortedError("activate " + id.ToString() + " at epoch " + epoch.ToString() +
                         ": it was active here at epoch " + last.ToString()),
      Reason::kStaleEpoch);
}

// Returns an error if a System without a router has a lease that has ended or can end. Its node is
// then joining a cluster, where the grain may be active already: the lease comes a moment before the
// router, and an activation that began without one would find it by the time that it runs.
Status CheckNotJoining(const NodeLease& lease, const GrainId& id) {
  if (lease.ValidAt(kNever - Duration(1))) return absl::OkStatus();
  if (!lease.valid()) return NodeLease::ExpiredError("activate " + id.ToString());
  return absl::UnavailableError("activate " + id.ToString() + ": this node is joining its cluster");
}

// Notes which kind calls `called`. When the system stops, callers are deactivated first.
void NoteCaller(const GrainKind& called) {
  const Turn* turn = CurrentTurn();
  if (turn == nullptr || typeid(*turn->cell) != typeid(Activation)) return;
  called.callers.Add(static_cast<const Activation*>(turn->cell)->kind().number);
}

// Returns how many messages may wait while an activation ends.
size_t WaitingMax(const GrainKind& kind) {
  const size_t capacity = kind.options.mailbox_capacity;
  return capacity == 0 ? kGrainWaitingMax : std::min(capacity, kGrainWaitingMax);
}

void FailAll(std::vector<Envelope*> envelopes, const Status& why) {
  for (Envelope* envelope : envelopes) RemoteMessage(envelope).Fail(why);
}

// These tells were accepted while their senders were current. A sender that has moved since, such as
// the grain itself, would otherwise be fenced by the next node.
void DropEpochsOfTells(const std::vector<Envelope*>& envelopes) {
  for (Envelope* envelope : envelopes) {
    if (!envelope->is_ask()) ExtraOf(*envelope).sender.epoch = {};
  }
}

}  // namespace

// Local epochs start at the wall clock time, so that a lasting store never sees the same one twice.
GrainHost::GrainHost(GrainServices& services)
    : services_(services),
      hazard_pointers_(services.scheduler().worker_count() + kSpareWorkersMax),
      live_(services),
      pools_(services, live_),
      ended_(kEndedEpochsMax),
      local_epochs_(static_cast<uint64_t>(services.clock().WallNow().time_since_epoch().count())),
      stop_(services, live_, [this] { return Living(); }),
      leaving_waits_(services.clock()),
      clock_steps_(services.clock()) {}

Status GrainHost::Host(const GrainType& type, GrainOptions options) {
  auto kind = std::make_unique<GrainKind>();
  kind->kind = options.kind.empty() ? std::string(type.kind) : options.kind;
  kind->type = type;
  kind->options = std::move(options);
  if (Status valid = kind->Check(); !valid.ok()) return valid;
  const StatusOr<Scheduler*> scheduler = services_.schedulers().Of(kind->options.dispatcher);
  if (!scheduler.ok()) return scheduler.status();
  kind->scheduler = *scheduler;
  kind->calls = std::make_unique<CallCounts>(
      CallCounts::Sizes{.messages = type.handlers->count,
                        .workers = kind->scheduler->worker_count() + kSpareWorkersMax});
  if (phase_.load(std::memory_order_acquire) != Phase::kServing) return Stopping();
  StateStore* own_store = kind->options.state_store;
  kind->state_store = own_store != nullptr ? own_store : services_.options().state_store;
  if (Status able = kind->CheckStore(); !able.ok()) return able;
  if (own_store != nullptr && kind->options.stateless_workers == 0) {
    const StatusOr<StateStore*> admitted =
        services_.grain_kinds().AdmitStore(kind->kind, *own_store);
    if (!admitted.ok()) return admitted.status();
    kind->state_store = *admitted;
  }
  kind->pacers = &services_.grain_kinds().PacersOf(kind->state_store, services_);
  return services_.grain_kinds().Add(std::move(kind));
}

Epoch GrainHost::NextLocalEpoch() {
  return Epoch{.counter = local_epochs_.fetch_add(1, std::memory_order_relaxed) + 1};
}

StatusOr<GrainHost::Entry*> GrainHost::Begin(Shard& shard, const GrainKey& key, const Epoch& epoch,
                                             const std::vector<Envelope*>& first) {
  // CloseBy() sets the phase and then locks each shard; this shard is locked now. So either this
  // load sees kClosed, or CloseBy() finds the new activation.
  if (phase_.load(std::memory_order_acquire) == Phase::kClosed) return Stopping();
  const GrainKind* kind = services_.grain_kinds().Find(key.id->kind);
  if (kind == nullptr) {
    return absl::NotFoundError("kind " + key.id->kind +
                               " is not hosted here: call System::Host<...>() first");
  }
  if (Status valid = key.id->Validate(); !valid.ok()) return valid;
  live_.Begun();
  NoteCaller(*kind);
  auto* activation = new Activation(this, &services_, kind, *key.id, epoch);
  Entry& entry = shard.Insert(key, CellPtr<Activation>::Adopt(activation));
  services_.sender_epochs().Raise(key, epoch);
  activation->Begin(first);
  return &entry;
}

TellResult GrainHost::RouteLocal(const GrainKey& key, RemoteMessage message,
                                 DirectRoute& direct_route) {
  const GrainId& id = *key.id;
  if (const GrainKind* stateless = services_.grain_kinds().FindStateless(id.kind)) [[unlikely]] {
    return pools_.Route(*stateless, id, std::move(message));
  }
  Shard& shard = table_.ShardOf(key);
  for (;;) {
    CellPtr<Activation> activation;
    Status refused;
    {
      const ShortLock::Holder lock(shard.mutex);
      Entry* entry = shard.Find(key);
      if (entry == nullptr) {
        // Queue the message first, so that an activation that fails at once answers it.
        refused = CheckNotJoining(services_.lease(), id);
        if (refused.ok()) refused = memory_.gate().CheckFirst(id, *message.get());
        if (refused.ok()) refused = starvation_.Check(id, *message.get(), /*passes=*/1);
        if (refused.ok()) refused = Begin(shard, key, NextLocalEpoch(), {message.get()}).status();
        if (refused.ok()) {
          std::move(message).release();
          return TellResult::kAccepted;
        }
      } else if (entry->activation->state() != ActivationState::kDeactivating) {
        activation = entry->activation;
      } else if (Next& next = entry->WaitsOf().next;
                 next.messages.size() >= WaitingMax(entry->activation->kind())) {
        refused = absl::ResourceExhaustedError(id.ToString() +
                                               ": too many messages wait for its next activation");
      } else if (Status cycle = leaving_waits_.Add(*entry->activation, *message.get());
                 !cycle.ok()) {
        refused = std::move(cycle);
      } else {
        next.messages.push_back(std::move(message).release());
        return TellResult::kAccepted;
      }
    }
    if (!refused.ok()) {
      const bool full = refused.code() == absl::StatusCode::kResourceExhausted;
      std::move(message).Fail(std::move(refused));
      return full ? TellResult::kFull : TellResult::kStopped;
    }
    NoteCaller(activation->kind());
    if (const std::optional<TellResult> taken = activation->Offer(message.get())) {
      std::move(message).release();
      direct_route.Set(std::move(activation));
      return *taken;
    }
    // The activation began to end in between: look the grain up again.
  }
}

GrainDelivery GrainHost::DeliverToGrain(const GrainId& id, const std::optional<Epoch>& expected,
                                        RemoteMessage& message, DirectDelivery direct) {
  using Outcome = GrainDelivery::Outcome;
  const CellPtr<Activation> activation = Find(id);
  const Epoch here = activation ? activation->epoch() : ended_.Highest(id);
  const SenderFence fence(services_.sender_epochs(), message);
  if (fence.has_refused()) return {Outcome::kRefused, here, TellResult::kUnreachable};
  if (!services_.lease().valid()) {
    std::move(message).Fail(NodeLease::ExpiredError(id.ToString()));
    return {Outcome::kRefused, here, TellResult::kUnreachable};
  }
  if (!activation) return {Outcome::kNotHere, here};
  if (activation->state() == ActivationState::kDeactivating) {
    Status cycle = leaving_waits_.Add(*activation, *message.get());
    if (activation->closed()) leaving_waits_.Remove(*activation);  // its own Remove() was too early
    if (cycle.ok()) return {Outcome::kNotHere, here};
    std::move(message).Fail(std::move(cycle));
    return {Outcome::kRefused, here, TellResult::kUnreachable};
  }
  if (expected.has_value() && *expected != here) return {Outcome::kStale, here};
  // The directory names one activation, but the backlog of another node needs all workers.
  if (activation->kind().options.stateless_workers > 0 && activation->acceptance().waiting() != 0 &&
      !pools_.IsMoving()) [[unlikely]] {
    const TellResult taken = pools_.Route(activation->kind(), id, std::move(message));
    return {taken == TellResult::kAccepted ? Outcome::kAccepted : Outcome::kRefused, here, taken};
  }
  if (direct == DirectDelivery::kAllowed) AllowDirect(*message.get(), activation);
  const std::optional<TellResult> taken = activation->Offer(message.get());
  if (!taken.has_value()) return {Outcome::kNotHere, here};
  std::move(message).release();
  return {*taken == TellResult::kAccepted ? Outcome::kAccepted : Outcome::kRefused, here, *taken};
}

void GrainHost::AllowDirect(const Envelope& envelope, const CellPtr<Activation>& activation) {
  const EnvelopeExtra* extra = FindExtra(envelope);
  auto* proxy = extra == nullptr ? nullptr : dynamic_cast<GrainProxyCell*>(extra->target.get());
  if (proxy == nullptr) return;  // it came from a peer
  activation->acceptance().SetDirectRouter(services_.router().number_of_caller());
  proxy->direct_route().Set(activation);
}

void GrainHost::RevokeDirect(const GrainId& id) {
  const CellPtr<Activation> activation = Find(id);
  if (activation) activation->acceptance().SetDirectRouter(0);
}

[[gnu::flatten]] CellPtr<Activation> GrainHost::Find(const GrainKey& key) {
  Shard& shard = table_.ShardOf(key);
  const ShortLock::Holder lock(shard.mutex);
  Entry* entry = shard.Find(key);
  return entry == nullptr ? CellPtr<Activation>() : entry->activation;
}

void GrainHost::Activate(const GrainId& id, const Epoch& epoch,
                         std::function<void(StatusOr<ActivationInfo>)> done) {
  if (!services_.lease().valid()) {
    return done(NodeLease::ExpiredError("activate " + id.ToString()));
  }
  if (phase_.load(std::memory_order_acquire) != Phase::kServing) return done(Stopping());
  const GrainKey key(id);
  Shard& shard = table_.ShardOf(key);
  StatusOr<ActivationInfo> answer = absl::UnknownError("");
  {
    const ShortLock::Holder lock(shard.mutex);
    Entry* entry = shard.Find(key);
    if (entry == nullptr) {
      if (const Epoch last = ended_.Highest(key); epoch <= last) {
        answer = StaleOrder(id, epoch, last);
      } else if (StatusOr<Entry*> begun = Begin(shard, key, epoch, {}); begun.ok()) {
        (*begun)->WaitsOf().starts.push_back(std::move(done));
        return;
      } else {
        answer = begun.status();
      }
    } else if (entry->activation->state() == ActivationState::kActive) {
      answer = InfoOf(*entry->activation);
    } else if (entry->activation->state() == ActivationState::kActivating) {
      entry->WaitsOf().starts.push_back(std::move(done));
      return;
    } else {
      entry->WaitsOf().next.orders.push_back({epoch, std::move(done)});
      return;
    }
  }
  done(std::move(answer));
}

void GrainHost::OnActivated(Activation& activation) {
  ActivationTable::Starts starts;
  {
    const GrainKey key(activation.grain_id());
    Shard& shard = table_.ShardOf(key);
    const ShortLock::Holder lock(shard.mutex);
    // Nothing waits for a successor yet.
    if (Entry* entry = shard.Of(key, activation); entry != nullptr && entry->waits != nullptr)
      starts = std::move(std::exchange(entry->waits, nullptr)->starts);
  }
  for (auto& done : starts) done(InfoOf(activation));
}

void GrainHost::OnEnded(Activation& activation, ActivationEnd end) {
  const auto kept = CellPtr<Activation>::Share(&activation);
  if (!Replace(activation, end, /*abandons=*/false)) {
    // Its successor has handled later messages.
    FailAll(std::move(end.unhandled), activation.FencedError(activation.Path()));
    Shard& shard = table_.ShardOf(GrainKey(activation.grain_id()));
    const ShortLock::Holder lock(shard.mutex);
    std::erase_if(shard.abandoned, [&](const auto& other) { return other.get() == &activation; });
  }
  live_.Gone();
}

bool GrainHost::Abandon(Activation& activation) {
  ActivationEnd end = activation.Abandon();
  return Replace(activation, end, /*abandons=*/true);
}

bool GrainHost::Replace(Activation& activation, ActivationEnd& end, bool abandons) {
  const GrainId id = activation.grain_id();
  const GrainKey key(id);
  const RouterSlot::Use router = services_.router().Enter();
  // A node that leaves has cancelled OnActivate, so another node may try.
  const bool interrupted = !end.was_active && router && activation.StopRequested() &&
                           phase_.load(std::memory_order_acquire) == Phase::kServing;
  if (end.refused_by_grain) end.why = AsRefusalOfProgram(std::move(end.why));
  if (interrupted) end.why = Stopping();
  ActivationTable::Waits waits;
  Next& next = waits.next;
  Entry ended;
  Status not_begun;
  {
    Shard& shard = table_.ShardOf(key);
    const ShortLock::Holder lock(shard.mutex);
    Entry* const entry = shard.Of(key, activation);
    if (entry == nullptr) return false;
    ended = shard.Remove(entry);
    if (abandons) shard.abandoned.push_back(ended.activation);
    leaving_waits_.Remove(activation);
    if (end.was_active) ended_.Raise(key, activation.epoch());
    if (ended.waits != nullptr) waits = std::move(*ended.waits);
    // If the activation failed to start, or the message is older than the system's stop, it fails.
    // The others are routed again, in order and before newer ones.
    if (end.was_active || end.gave_way || interrupted) {
      const size_t old = std::min(activation.acceptance().old_waiting(), end.unhandled.size());
      const auto later = end.unhandled.begin() + static_cast<std::ptrdiff_t>(old);
      next.messages.insert(next.messages.begin(), later, end.unhandled.end());
      end.unhandled.erase(later, end.unhandled.end());
    } else if (router && phase_.load(std::memory_order_acquire) == Phase::kServing) {
      // The router decides whether a tell outlasts the failure, as for those that it still has.
      const auto tells = std::ranges::stable_partition(end.unhandled, &Envelope::is_ask);
      next.messages.insert(next.messages.begin(), tells.begin(), tells.end());
      end.unhandled.erase(tells.begin(), tells.end());
    }
    not_begun = BeginNext(shard, key, !router, &next);
  }
  if (!end.unhandled.empty()) {
    FailAll(
        std::move(end.unhandled),
        end.was_active ? Stopping() : WithCause(end.why, ErrorCause::kNotStarted, id.ToString()));
  }
  // An end caused by a lost lease, a system stop or a newer activation says nothing about the grain
  // itself. A stale epoch that OnActivate returns belongs to another grain, which it has asked.
  const bool superseded = ReasonOf(end.why) == Reason::kStaleEpoch && !end.refused_by_grain;
  // FAILED_PRECONDITION from before OnActivate concerns this program, which cannot host the grain,
  // for example because a newer one has written its state. Another node's program may be able to.
  const bool of_this_program =
      absl::IsFailedPrecondition(end.why) && !end.was_active && !end.refused_by_grain;
  const bool of_the_grain = activation.MayServe() &&
                            phase_.load(std::memory_order_acquire) == Phase::kServing &&
                            !superseded && !of_this_program && !interrupted;
  for (auto& order : next.orders) order.done(not_begun);
  if (!router || phase_.load(std::memory_order_acquire) == Phase::kClosed) {
    FailAll(std::move(next.messages), not_begun.ok() ? Stopping() : not_begun);
  } else {
    const ReturnedMessages returned(id, activation.epoch());
    if (activation.MayServe()) DropEpochsOfTells(next.messages);
    for (Envelope* envelope : next.messages) router->RouteGrain(id, RemoteMessage(envelope));
  }
  // These come last, because they let the next activation begin with the messages that wait.
  for (auto& done : waits.starts) done(of_the_grain ? AsActivationOutcome(end.why) : end.why);
  if (router && end.was_active) router->OnDeactivated(id, activation.epoch());
  return true;
}

Status GrainHost::BeginNext(Shard& shard, const GrainKey& key, bool local, Next* next) {
  Epoch epoch;
  for (const auto& order : next->orders) epoch = std::max(epoch, order.epoch);
  if (next->orders.empty()) {
    if (!local || next->messages.empty()) return absl::OkStatus();
    if (Status alone = CheckNotJoining(services_.lease(), *key.id); !alone.ok()) return alone;
    epoch = NextLocalEpoch();
  } else if (phase_.load(std::memory_order_acquire) != Phase::kServing) {
    return Stopping();
  } else if (const Epoch last = ended_.Highest(key); epoch <= last) {
    return StaleOrder(*key.id, epoch, last);
  }
  std::vector<Envelope*> first;
  if (local) first.swap(next->messages);
  StatusOr<Entry*> begun = Begin(shard, key, epoch, first);
  if (!begun.ok()) {
    next->messages.insert(next->messages.end(), first.begin(), first.end());
    return begun.status();
  }
  for (auto& order : std::exchange(next->orders, {})) {
    (*begun)->WaitsOf().starts.push_back(std::move(order.done));
  }
  return absl::OkStatus();
}

Status GrainHost::Deactivate(const GrainId& id, Status why) {
  // Callers on other nodes reach an activation beside the pool.
  const bool has_pool = pools_.Deactivate(id, why);
  const CellPtr<Activation> activation = Find(id);
  if (!activation) {
    if (has_pool) return absl::OkStatus();
    return absl::NotFoundError("deactivate " + id.ToString() + ": it is not active here");
  }
  activation->RequestEnd(std::move(why));
  return absl::OkStatus();
}

void GrainHost::CancelAll() {
  mass_ends_.cancels = true;
  for (const CellPtr<Activation>& activation : Living()) {
    if (mass_ends_.waiting == 0 || activation->has_reason_to_end()) activation->RequestStop();
  }
}

std::vector<ActivationInfo> GrainHost::Activations() const {
  std::vector<ActivationInfo> all;
  table_.ForEach([&](const auto& activation) { all.push_back(InfoOf(*activation)); });
  return all;
}

std::vector<CellPtr<Activation>> GrainHost::Current() const {
  std::vector<CellPtr<Activation>> current;
  table_.ForEach([&](const auto& activation) { current.push_back(activation); });
  return current;
}

std::optional<GrainInfo> GrainHost::Peek(const GrainId& id) {
  if (std::optional<GrainInfo> pool = pools_.Peek(id)) return pool;
  const CellPtr<Activation> activation = Find(id);
  if (!activation) return std::nullopt;
  return activation->Info();
}

GrainPage GrainHost::List(const GrainListOptions& options) const {
  LowestGrains lowest(options);
  for (GrainInfo& info : pools_.List(options.kind)) lowest.Add(std::move(info));
  table_.ForEach([&](const auto& activation) {
    if (lowest.Wants(activation->grain_id())) lowest.Add(activation->Info());
  });
  return std::move(lowest).Page();
}

size_t GrainHost::Count(std::string_view kind) const {
  size_t count = 0;
  for (const GrainInfo& pool : pools_.List(kind)) count += pool.workers;
  if (kind.empty()) return count + table_.size();
  table_.ForEach([&](const auto& activation) { count += activation->grain_id().kind == kind; });
  return count;
}

std::map<std::string, size_t> GrainHost::CountByKind() const {
  std::map<std::string, size_t> counts;
  for (const GrainInfo& pool : pools_.List({})) counts[pool.id.kind] += pool.workers;
  table_.ForEach([&](const auto& activation) { ++counts[activation->grain_id().kind]; });
  return counts;
}

std::vector<CellPtr<Activation>> GrainHost::Living() const {
  std::vector<CellPtr<Activation>> living = pools_.All();
  table_.ForEach([&](const auto& activation) { living.push_back(activation); });
  table_.ForEachAbandoned([&](const auto& activation) { living.push_back(activation); });
  return living;
}

bool GrainHost::TakesWhileStopping(const Envelope& envelope) const {
  const Worker* worker = Worker::Current();
  if (worker != nullptr && worker->io() != nullptr && worker->io()->reading())
    return false;  // a peer
  const Turn* offloader = OffloadingTurn();
  const bool from_inside =
      worker == nullptr
          ? offloader != nullptr && &offloader->cell->services() == &services_
          : &worker->scheduler().environment() == &services_ && SenderIdOf(envelope) != 0;
  return from_inside && phase_.load(std::memory_order_acquire) != Phase::kClosed;
}

void GrainHost::StopBy(Time deadline) {
  Phase serving = Phase::kServing;
  phase_.compare_exchange_strong(serving, Phase::kStopping);
  const Time now = services_.clock().Now();
  stop_.Run(deadline == kNever ? kNever : TimeAfter(now, (deadline - now) / 2));
}

Status GrainHost::CloseBy(Time deadline) {
  if (phase_.load() != Phase::kClosed) {
    stop_.Run(deadline);
    phase_.store(Phase::kClosed, std::memory_order_seq_cst);
    pools_.Close();
    memory_.Stop();
    services_.grain_kinds().StopPacers();
  }
  return stop_.EndAll(deadline);
}

}  // namespace quern::internal
