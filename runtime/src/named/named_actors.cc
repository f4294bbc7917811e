// Implements the functions of quern/named_actors.h, and the proxy of a name.

#include "quern/named_actors.h"

#include <string>
#include <utility>

#include "actor/actor_cell.h"
#include "base/actor_name.h"
#include "cell/refusals.h"
#include "messaging/call_chain.h"
#include "named/name_proxy.h"
#include "named/named_kinds.h"
#include "named/tenancy.h"

namespace quern {
namespace internal {
namespace {

// The actor's name in its process is its kind, a colon and this name, in at most 255 bytes.
constexpr size_t kNameBytesMax = 200;

const Tenancy* TenancyOf(const Turn* turn) {
  const ActorCell* const actor = turn == nullptr ? nullptr : AsActor(turn->cell);
  return actor == nullptr ? nullptr : static_cast<const Tenancy*>(actor->extras().owner);
}

// Returns an error if `name` waits for the end of one of the askers, and so can never answer.
Status CheckAskersOfName(const CallChain& askers, const NameProxyCell& name) {
  for (const CallChain* link = &askers; link != nullptr; link = link->outer()) {
    // An actor that does not stop yet runs a handler, whose wait the stop cancels.
    const auto* const actor = dynamic_cast<const ActorNode*>(link->asker());
    if (actor == nullptr || !actor->stopping()) continue;
    const auto* const tenancy = static_cast<const Tenancy*>(actor->extras().owner);
    if (tenancy == nullptr || !tenancy->awaited() || tenancy->id() != name.grain_id()) continue;
    if (askers.FindWaiting(actor->id(), /*open_too=*/true) != nullptr)
      return HookCycle(*actor, name);
  }
  return absl::OkStatus();
}

}  // namespace

Status CheckActorName(const std::string& name) {
  if (name.size() <= kNameBytesMax) return ActorName::Validate(name);
  return absl::InvalidArgumentError("the name of a named actor has at most " +
                                    std::to_string(kNameBytesMax) + " bytes, and this one has " +
                                    std::to_string(name.size()));
}

Ref<NameApi> NameProxyCell::name() const {
  return Ref<NameApi>::FromCell(CellPtr<Cell>::Adopt(new NameProxyCell(
      static_cast<GrainServices&>(services()), &kWireTable<NameApi>, grain_id())));
}

TellResult NameProxyCell::Post(Envelope* envelope) {
  if (envelope->is_ask() && envelope->ask().chain != nullptr) {
    if (Status cycle = CheckAskersOfName(*envelope->ask().chain, *this); !cycle.ok()) {
      DropEnvelope(envelope, std::move(cycle));
      return TellResult::kUnreachable;
    }
  }
  return GrainProxyCell::Post(envelope);
}

void NameProxyCell::RequestStop() { name().Tell(StopName{}); }

Status NameProxyCell::StopAndWait(Duration timeout) {
  const Tenancy* const caller = TenancyOf(CurrentTurn());
  if (caller != nullptr && caller->id() == grain_id()) {
    return absl::FailedPreconditionError("stop " + Path() +
                                         ": the caller would wait for its own end; use Stop()");
  }
  return name().Ask(StopName{}, timeout);
}

Status NameProxyCell::Request(LifeOrder order) { return name().Ask(OrderName{order}); }

Status HostNamedKind(System& system, const HostedActorKind& kind, NamedKindOptions options) {
  return NamedKind::Host(system, kind, std::move(options));
}

CellPtr<Cell> NamedProxy(System& system, const WireTable& wire, std::string_view name) {
  return GrainProxy(system.core(), wire, std::string(kNamedKindPrefix) + std::string(wire.kind),
                    name);
}

Status FindName(Cell& proxy, Duration timeout) {
  const auto& named = static_cast<const NameProxyCell&>(proxy);
  if (Status valid = CheckActorName(named.grain_id().key); !valid.ok()) return valid;
  return named.name().Ask(FindNameRequest{}, timeout);
}

Status SpawnUnderName(Cell& proxy, std::string arguments, const NamedSpawnOptions& options,
                      IfTaken if_taken) {
  const auto& named = static_cast<const NameProxyCell&>(proxy);
  if (Status valid = CheckActorName(named.grain_id().key); !valid.ok()) return valid;
  const Status spawned = named.name().Ask(
      SpawnName{.record = {std::move(arguments), options.profile, if_taken == IfTaken::kShare},
                .pinned = options.disable_relocation,
                .shares = if_taken == IfTaken::kShare},
      options.timeout);
  if (!absl::IsNotFound(spawned)) return spawned;
  return absl::NotFoundError(
      "spawn \"" + named.grain_id().key + "\": no node hosts named actors of kind " +
      std::string(ActorKindOf(named.kind())) +
      "; call quern::HostNamed() before a node joins, or add quern::NamedKindOf() to its kinds");
}

}  // namespace internal

std::optional<NamedActorInfo> ThisNamedActor(const Context& context) {
  const internal::Tenancy* const tenancy = internal::TenancyOf(&context.turn());
  if (tenancy == nullptr) return std::nullopt;
  return NamedActorInfo{.kind = std::string(internal::ActorKindOf(tenancy->id().kind)),
                        .name = tenancy->id().key,
                        .epoch = tenancy->epoch()};
}

}  // namespace quern
