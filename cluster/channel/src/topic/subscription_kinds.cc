#include "topic/subscription_kinds.h"

#include <algorithm>
#include <utility>

#include "quern/runtime/internal/encoded_target.h"
#include "quern/runtime/internal/grain_access.h"
#include "quern/runtime/internal/named_kind.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/network_port.h"
#include "quern/runtime/system.h"
#include "topic/subscription_grain.h"

namespace quern::topic {
namespace {

// Nodes of all versions restore, fence and route a kind that begins like those of named actors.
constexpr std::string_view kSubscriptionsPrefix = "quern.named.topics-of.";
static_assert(kSubscriptionsPrefix.starts_with(internal::kNamedKindPrefix));

constinit std::atomic<const KnownSubscriber*> first_known_subscriber{nullptr};

// A subscription begins beside its grain, so it works at once for the publishers of that node. It does
// not move to a node that joins, because each move delays its messages.
GrainOptions OptionsOfSubscriptions(const std::string& kind, const GrainOptions& subscribers) {
  return {.kind = internal::DerivedKind(kSubscriptionsPrefix, kind),
          .state_timeout = subscribers.state_timeout,
          .placement = {.strategy = PlacementStrategy::kLocal,
                        .role = subscribers.placement.role,
                        .labels = subscribers.placement.labels,
                        .relocation = Relocation::kEager,
                        .scope = subscribers.placement.scope}};
}

}  // namespace

KnownSubscriber::KnownSubscriber(const internal::WireTable& its_api, const SubscriberType& its_type)
    : api(its_api), type(its_type) {
  while (!first_known_subscriber.compare_exchange_weak(next, this)) {
  }
}

const KnownSubscriber* KnownSubscriber::First() { return first_known_subscriber; }

Status HostGrainSubscriptions(System& system) { return system.Service<SubscriptionKinds>().Host(); }

GrainId SubscriberOf(const GrainId& id) {
  if (!id.kind.starts_with(kSubscriptionsPrefix)) return id;
  return GrainId(id.kind.substr(kSubscriptionsPrefix.size()), id.key);
}

Status SubscriptionKinds::Host() {
  using internal::EncodedTarget;
  for (const std::string& name : system_.network_port().HostedKinds()) {
    const GrainOptions* const options = EncodedTarget::OptionsOfKind(system_, name);
    if (options == nullptr || options->stateless_workers > 0 || kinds_.contains(name)) continue;
    SubscriberKind kind{&system_, name, EncodedTarget::MessagesOfKind(system_, name), {}};
    for (const auto* known = KnownSubscriber::First(); known != nullptr; known = known->next) {
      if (&known->api == kind.api) kind.types.push_back(&known->type);
    }
    if (kind.types.empty()) continue;
    const SubscriberKind& kept = kinds_.emplace(name, std::move(kind)).first->second;
    const Status hosted =
        system_.Host<SubscriptionGrain>(OptionsOfSubscriptions(name, *options), &kept);
    if (!hosted.ok()) return hosted;
  }
  if (kinds_.empty()) return absl::OkStatus();
  run_ = internal::RandomOf(system_).Next();
  is_hosted_ = true;
  return absl::OkStatus();
}

std::optional<GrainId> SubscriptionKinds::GrainFor(const internal::Cell& target) const {
  if (!is_hosted_ || internal::IsStopping(system_)) return std::nullopt;
  const std::optional<GrainId> id = internal::GrainIdOf(target);
  if (!id.has_value() || !kinds_.contains(id->kind)) return std::nullopt;
  return GrainId(internal::DerivedKind(kSubscriptionsPrefix, id->kind), id->key);
}

bool SubscriptionKinds::Stores(const internal::Cell& target, const SubscriberType& type) const {
  if (!GrainFor(target).has_value()) return false;
  const std::optional<internal::OwnActivation> caller = internal::OwnActivation::Get();
  return caller.has_value() && caller->id() == internal::GrainIdOf(target) &&
         std::ranges::count(kinds_.at(caller->id().kind).types, &type) > 0;
}

bool SubscriptionKinds::FeedsFromHere(const internal::Cell& target) const {
  const std::optional<GrainId> id = GrainFor(target);
  return id.has_value() && internal::PeekGrain(system_.core(), *id).has_value();
}

Status SubscriptionKinds::Add(const internal::Cell& target, std::string_view pattern,
                              const SubscriberType& type,
                              const SubscriptionOptions& options) const {
  const GrainId id = *internal::GrainIdOf(target);
  const internal::HarmlessCalls idempotent;
  return system_
      .Grain<SubscriptionsApi>(id.key, internal::DerivedKind(kSubscriptionsPrefix, id.kind))
      .Ask(AddSubscription{{.pattern = std::string(pattern),
                            .type = type.values->message.wire_name(),
                            .options = StoredOptions::Of(options),
                            .run = run_,
                            .since = system_.clock().WallNow()}});
}

StatusOr<bool> SubscriptionKinds::Remove(const internal::Cell& target, std::string_view pattern,
                                         const std::string& type) const {
  const std::optional<GrainId> id = GrainFor(target);
  if (!id.has_value()) return false;
  return system_.Grain<SubscriptionsApi>(id->key, id->kind)
      .Ask(RemoveSubscription{std::string(pattern), type});
}

}  // namespace quern::topic
