#include "grain/grain_proxy.h"

#include <utility>

#include "grain/activation.h"
#include "grain/filtered_call.h"
#include "grain/grain_host.h"
#include "grain/local_reads.h"
#include "grain/required_keys.h"
#include "messaging/call_chain.h"
#include "messaging/envelope_extra.h"
#include "network/sender_fence.h"
#include "quern/runtime/grain_finder.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/delivery_fence.h"
#include "quern/runtime/internal/prefetch.h"
#include "scheduler/own_thread.h"
#include "scheduler/worker.h"

namespace quern::internal {
namespace {

// Fails the message and returns false if the identity is invalid, or a filter refuses the call.
bool MayLeave(GrainServices& grains, const GrainId& id, const Status& valid,
              RemoteMessage& message) {
  const GrainFilters& filters = grains.options().grain_filters;
  if (valid.ok() && filters.empty()) [[likely]]
    return true;
  Status refused = valid.ok() ? CheckOutbound(filters, id, *message.get()) : valid;
  if (refused.ok()) return true;
  std::move(message).Fail(std::move(refused));
  return false;
}

// Returns an error if an activation of the grain waits for this ask. A router would hold the ask back
// while that activation starts or ends, so its mailbox could not notice the cycle.
Status CheckAskers(Envelope& envelope, const GrainId& id) {
  const CallChain* const askers = envelope.is_ask() ? envelope.ask().chain : nullptr;
  for (const CallChain* link = askers; link != nullptr; link = link->outer()) {
    // The stamp spares an actor the cast, which is slow if it fails.
    const SenderStamp& sender = envelope.extra->sender;
    if (link->asker() == nullptr ||
        (link->asker()->id() == sender.actor_id && sender.grain.kind.empty()))
      continue;
    const auto* const asker = dynamic_cast<const Activation*>(link->asker());
    if (asker != nullptr && asker->grain_id() == id && askers->Contains(*asker)) {
      return CycleError(*askers, asker->Path());
    }
  }
  return absl::OkStatus();
}

// Returns true in a shutdown hook of a node, whose router decides whether grains can still be called.
bool IsHookOfNode(GrainServices& grains) {
  return Worker::Current() == nullptr && OwnThread::Is(grains) && !grains.router().empty();
}

void TrackForLocalReads(const ProxyCell& proxy, Envelope& message) {
  auto& grains = static_cast<GrainServices&>(proxy.services());
  if (proxy.wire()->has_reads || grains.MayBeReadKind(proxy.kind()))
    grains.local_reads().Track(proxy.id(), message);
}

// The proxy for one call of System::AskIfActive() or TellIfActive().
class IfActiveCell final : public ProxyCell {
 public:
  IfActiveCell(GrainServices& services, const WireTable* table, GrainId id)
      : ProxyCell(services, table, StableHash(id, SeedOf(services))), id_(std::move(id)) {}

  std::string_view kind() const override { return id_.kind; }
  std::string Path() const override { return id_.ToString(); }
  std::string_view PathView() override {
    return path_.Get([this] { return Path(); });
  }

 private:
  TellResult Route(RemoteMessage message) override {
    auto& grains = static_cast<GrainServices&>(services());
    if (!MayLeave(grains, id_, id_.Validate(), message)) return TellResult::kUnreachable;
    TrackForLocalReads(*this, *message.get());
    if (grains.grain_kinds().FindStateless(id_.kind) != nullptr) {
      std::move(message).Fail(absl::FailedPreconditionError(
          Path() + ": stateless workers have no single activation that could be active"));
      return TellResult::kUnreachable;
    }
    if (const RouterSlot::Use router = grains.router().Enter()) {
      auto* const finder = dynamic_cast<GrainFinder*>(router.operator->());
      if (finder != nullptr) return finder->RouteIfActive(id_, std::move(message));
      std::move(message).Fail(GrainFinder::NeedsMember(id_));
      return TellResult::kUnreachable;
    }
    using enum GrainDelivery::Outcome;
    const GrainDelivery delivery =
        grains.grain_host().DeliverToGrain(id_, std::nullopt, message, DirectDelivery::kNotAllowed);
    if (delivery.outcome == kAccepted || delivery.outcome == kRefused) return delivery.told;
    std::move(message).Fail(absl::NotFoundError(Path() + " is not active"));
    return TellResult::kStopped;
  }

  const GrainId id_;
  Lazy<const std::string> path_;
};

// The proxy for one grain of an AskBatch.
class GatheringCell final : public ProxyCell {
 public:
  GatheringCell(GrainProxyCell& grain, const WireTable* table, std::vector<GrainAsk>* asks)
      : ProxyCell(static_cast<GrainServices&>(grain.services()), table, grain.id()),
        grain_(CellPtr<GrainProxyCell>::Share(&grain)),
        asks_(asks) {}

  std::string_view kind() const override { return grain_->kind(); }
  std::string Path() const override { return grain_->Path(); }
  std::string_view PathView() override { return grain_->PathView(); }
  CellPtr<Cell> Handler() override { return grain_->Handler(); }

 private:
  TellResult Route(RemoteMessage message) override {
    const GrainId& id = grain_->grain_id();
    if (!MayLeave(static_cast<GrainServices&>(services()), id, id.Validate(), message)) {
      return TellResult::kUnreachable;
    }
    TrackForLocalReads(*this, *message.get());
    asks_->push_back({id, std::move(message)});
    return TellResult::kAccepted;
  }

  const CellPtr<GrainProxyCell> grain_;
  std::vector<GrainAsk>* const asks_;
};

}  // namespace

// The id has a hash of its own, because a client can choose keys whose hashes without a seed are equal.
GrainProxyCell::GrainProxyCell(GrainServices& services, const WireTable* wire, GrainId id)
    : ProxyCell(services, wire, StableHash(id, SeedOf(services))),
      direct_route_(services),
      grain_(std::move(id)),
      valid_(grain_.id.Validate()) {}

TellResult GrainProxyCell::Post(Envelope* envelope) {
  if (!HasLocalReads() && direct_route_.Post(envelope)) [[likely]]
    return TellResult::kAccepted;
  PrefetchToRead(&grain_.id.key);
  PrefetchToRead(&grain_.hash);
  return ProxyCell::Post(envelope);
}

void GrainProxyCell::PostChain(MailboxNode* first, MailboxNode* last) {
  if (HasLocalReads() || !direct_route_.PostChain(first, last)) Cell::PostChain(first, last);
}

CellPtr<Cell> GrainProxyCell::Handler() {
  if (grains().stopped()) return {};
  return CellPtr<Cell>::Adopt(grains().grain_host().Find(grain_.key()).release());
}

CellPtr<Cell> GrainProxyCell::IfActive() const {
  return CellPtr<Cell>::Adopt(new IfActiveCell(grains(), wire(), grain_.id));
}

CellPtr<Cell> GrainProxyCell::Gathering(std::vector<GrainAsk>* asks) {
  return CellPtr<Cell>::Adopt(new GatheringCell(*this, wire(), asks));
}

TellResult GrainProxyCell::Route(RemoteMessage message) {
  if (!MayLeave(grains(), grain_.id, valid_, message)) return TellResult::kUnreachable;
  // The message has its sender's stamp now.
  if (Envelope& ask = *message.get(); ask.is_ask() && ask.extra->sender.grain.kind.empty())
    ExemptDelivery(grains().grain_kinds(), grain_.id, ask);
  if (HasLocalReads()) [[unlikely]] {
    const Duration max_age = std::exchange(message.get()->extra->max_age, Duration::zero());
    if (max_age > Duration::zero() && CheckAskers(*message.get(), grain_.id).ok()) {
      grains().NoteReadKind(grain_.id.kind);
      if (grains().local_reads().Serve(*this, message, max_age)) return TellResult::kAccepted;
    }
    grains().local_reads().Track(id(), *message.get());
  }
  return Deliver(std::move(message));
}

TellResult GrainProxyCell::Deliver(RemoteMessage message) {
  const bool is_fenced = IsFenced(*message.get());  // a RouterCell has passed it on from a peer
  {
    const SenderFence fence(grains().sender_epochs(), message);
    if (fence.has_refused()) return TellResult::kUnreachable;
    if (direct_route_.PostStamped(message.get())) {
      std::move(message).release();
      return TellResult::kAccepted;
    }
  }
  GrainHost& host = grains().grain_host();
  if (grains().stopping() && !host.TakesWhileStopping(*message.get()) && !IsHookOfNode(grains())) {
    std::move(message).Fail(StopError(Path() + ": the system is stopping"));
    return TellResult::kStopped;
  }
  // Stateless workers are always local.
  if (grains().grain_kinds().FindStateless(grain_.id.kind) == nullptr) {
    if (const RouterSlot::Use router = grains().router().Enter()) {
      if (is_fenced) FenceAtDelivery(message);
      Status cycle = CheckAskers(*message.get(), grain_.id);
      if (cycle.ok()) return router->RouteGrain(grain_.id, std::move(message));
      std::move(message).Fail(std::move(cycle));
      return TellResult::kUnreachable;
    }
  }
  return host.RouteLocal(grain_.key(), std::move(message), direct_route_);
}

}  // namespace quern::internal
