// Implements the functions by which the public templates find, spawn and host actors and grains.

#include <algorithm>
#include <span>
#include <string>
#include <utility>

#include <absl/strings/str_cat.h>

#include "actor/actor_cell.h"
#include "actor/spawn_durations.h"
#include "grain/grain_host.h"
#include "grain/grain_proxy.h"
#include "named/name_proxy.h"
#include "network/router_call.h"
#include "quern/named_actors.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/helper_actor.h"
#include "quern/runtime/internal/runtime_waits.h"
#include "quern/runtime/internal/spawn.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/system.h"
#include "routing/router_cell.h"
#include "scheduler/call_keys.h"
#include "system/actor_refs.h"
#include "system/system_core.h"

namespace quern::internal {
namespace {

bool SpawnsHelper(const SpawnRequest& request) {
  const Extensions* const marks =
      request.options == nullptr ? nullptr : request.options->dependencies.get();
  return marks != nullptr && marks->Find<HelperActor>() != nullptr;
}

// A helper of Quern shows nothing of a grain's state, and may be spawned under a lock.
Status AwaitSavesBefore(const SpawnRequest& request) {
  const ScheduledTurn* const turn = CurrentScheduledTurn();
  if (turn == nullptr || turn->output == nullptr) return absl::OkStatus();
  return SpawnsHelper(request) ? Status() : AwaitOtherWork();
}

// Returns the cell for a Ref with the `wanted` messages to an actor that was found. That is the
// actor itself or, if the actor only gives a router its place in the tree, the router.
//   INVALID_ARGUMENT  the actor does not handle all of these messages
StatusOr<CellPtr<Cell>> RefTarget(CellPtr<ActorNode> cell, const SignatureTable& wanted) {
  const auto count = static_cast<size_t>(wanted.end - wanted.begin);
  const HandlerTable& table = *cell->actor_class().handlers;
  const std::span known(table.signatures, table.count);
  const bool handles_all = std::all_of(wanted.begin, wanted.end, [&](const Signature* one) {
    return std::ranges::find(known, one) != known.end();
  });
  if (wanted.all || handles_all) return CellPtr<Cell>::Adopt(cell.release());
  if (CellPtr<Cell> router = RouterAt(*cell, wanted.begin, count); router) return router;
  std::string hint;
  for (size_t i = 0; i < count && hint.empty(); ++i) hint = HintAbout(*cell, *wanted.begin[i]);
  return absl::InvalidArgumentError(
      absl::StrCat("find ", cell->Path(), ": its class ", std::string(cell->ClassName()),
                   " does not handle every message of the requested Api", hint));
}

// Returns why a spawn was refused. After a failure has reached the root, all actors stop before the
// system is marked as stopping, so that failure is the reason.
Status WhyNotSpawned(const SystemCore& core, Status refused) {
  const Status failure = core.RootFailure();
  if (failure.ok() || !absl::IsUnavailable(refused)) return refused;
  return StopError(absl::StrCat("spawn: a failure has reached the root (", failure.ToString(),
                                "), so the system is stopping"));
}

bool IsAddress(std::string_view path) {
  return path.starts_with("//") || path.find('#') != std::string_view::npos;
}

std::string NamedKindOf(const WireTable& wire) {
  return absl::StrCat(std::string(kNamedKindPrefix), std::string(wire.kind));
}

// Returns true if a named actor with this Api and name could exist.
bool MayBeNamed(SystemCore& core, std::string_view name, const WireTable* wire) {
  if (wire == nullptr || wire->kind.empty() || core.stopping()) return false;
  const std::string kind = NamedKindOf(*wire);
  if (core.router().empty() && core.grain_kinds().Find(kind) == nullptr) return false;
  return CheckActorName(std::string(name)).ok() && GrainId(kind, name).Validate().ok();
}

StatusOr<CellPtr<Cell>> FindNamedActor(SystemCore* core, std::string_view name,
                                       const WireTable& wire, Duration timeout) {
  CellPtr<Cell> proxy = GrainProxy(core, wire, NamedKindOf(wire), name);
  const Status found = FindName(*proxy, timeout);
  if (found.ok()) return proxy;
  if (!absl::IsNotFound(found)) return found;
  return absl::NotFoundError(absl::StrCat("no actor at \"", std::string(name), "\""));
}

}  // namespace

StatusOr<CellPtr<Cell>> SpawnActor(SystemCore* core, Cell* parent, const SpawnRequest& request) {
  if (core->foreign()) return core->ForeignError();
  if (core->stopped()) {
    return core->Refused(StopError("spawn: the system has stopped"));
  }
  if (Status saved = AwaitSavesBefore(request); !saved.ok()) return saved;
  // Actors spawned by a grain are children of the root, because activations have no children.
  auto* actor = AsActor(parent);
  if (actor != nullptr && actor->stopping()) {
    return WhyNotSpawned(*core, StopError("spawn: " + actor->Path() + " is stopping"));
  }
  // Hold the root: another thread may be stopping the system.
  const CellPtr<ActorNode> root = actor != nullptr ? CellPtr<ActorNode>() : core->SharedRoot();
  if (actor == nullptr && !root) return StopError("spawn: the system has stopped");
  auto cell = ActorCell::Spawn(actor != nullptr ? *actor : *root, request);
  if (!SpawnsHelper(request)) NoteEffectIfOk(cell.status());
  if (!cell.ok()) return WhyNotSpawned(*core, cell.status());
  return CellPtr<Cell>::Adopt(cell->release());
}

CellPtr<Cell> GrainProxy(SystemCore* core, const WireTable& wire, std::string_view kind,
                         std::string_view key) {
  if (IsNamedKind(kind)) {
    return CellPtr<Cell>::Adopt(new NameProxyCell(*core, &wire, GrainId(kind, key)));
  }
  return CellPtr<Cell>::Adopt(new GrainProxyCell(*core, &wire, GrainId(kind, key)));
}

Status RefuseHooks(std::string_view class_name, std::string_view mistake) {
  return absl::InvalidArgumentError(absl::StrCat("the class ", std::string(class_name),
                                                 " is refused, because ", std::string(mistake),
                                                 "; if it is no hook, give it another name"));
}

Status HostKind(SystemCore* core, const HostedActorKind& kind) {
  if (core->foreign()) return core->ForeignError();
  if (Status valid = CheckHosted(*kind.options); !valid.ok()) return valid;
  return core->actor_kinds().Add(kind);
}

StatusOr<CellPtr<Cell>> FindActor(SystemCore* core, std::string_view path,
                                  const Signature* const* signatures, size_t count) {
  if (core->foreign()) return core->ForeignError();
  if (core->forked()) return core->Refused(absl::OkStatus());
  const CellPtr<ActorNode> root = core->SharedRoot();
  const std::string_view below = path.starts_with('/') ? path.substr(1) : path;
  CellPtr<ActorNode> cell = root ? FindBelow(*root, below) : CellPtr<ActorNode>();
  // A closed actor is found as long as its name is taken, so that the result agrees with Spawn().
  if (!cell || below.empty()) {
    return absl::NotFoundError(absl::StrCat("no actor at \"", std::string(path), "\""));
  }
  return RefTarget(std::move(cell), {signatures, signatures + count, /*all=*/false});
}

// "//NODE/path", an address, which does not begin with a slash and names a process, or the name of a
// named actor. Local paths may lack their first slash as well, and come first.
bool IsElsewhere(SystemCore* core, std::string_view path, const WireTable* wire) {
  if (path.starts_with('/')) return path.starts_with("//");
  if (IsAddress(path)) return !FindActor(core, path, /*signatures=*/nullptr, 0).ok();
  return wire != nullptr &&
         absl::IsNotFound(FindActor(core, path, /*signatures=*/nullptr, 0).status()) &&
         MayBeNamed(*core, path, wire);
}

StatusOr<CellPtr<Cell>> FindElsewhere(SystemCore* core, std::string_view path,
                                      const WireTable* wire, Duration timeout) {
  const std::string what = absl::StrCat("find ", std::string(path), ": ");
  if (core->foreign()) return core->ForeignError();
  if (wire == nullptr) {
    return absl::FailedPreconditionError(
        what +
        "the requested Api cannot leave this node: it needs a kKind, and a Codec for each "
        "message");
  }
  if (timeout == kDefaultTimeout) timeout = core->options().default_ask_timeout;
  if (timeout <= Duration::zero()) {
    return absl::InvalidArgumentError(what + "the timeout must be above zero");
  }
  if (!IsAddress(path)) return FindNamedActor(core, path, *wire, timeout);
  ActorRequest request{.actor = std::string(path)};
  for (uint16_t i = 0; i < wire->count; ++i) {
    request.messages.emplace_back(wire->entries[i].type_name());
  }
  StatusOr<FoundActor> found = AwaitRouter<FoundActor>(
      *core, what, RouterDeadline(*core, timeout), [&](MessageRouter& router, auto done) {
        router.RequestActor(std::move(request), timeout, std::move(done));
      });
  if (!found.ok()) return found.status();
  return ActorAt(*core, *wire, std::move(found->kind), std::move(found->actor));
}

StatusOr<CellPtr<Cell>> FindChild(Cell* parent, std::string_view name,
                                  const SignatureTable& wanted) {
  auto* actor = AsActor(parent);
  CellPtr<ActorNode> cell =
      actor == nullptr || name.empty() ? CellPtr<ActorNode>() : FindBelow(*actor, name);
  if (!cell) {
    return absl::NotFoundError(
        absl::StrCat(parent->Path(), " has no child \"", std::string(name), "\""));
  }
  return RefTarget(std::move(cell), wanted);
}

Status HostGrain(SystemCore* core, const GrainType& type, GrainOptions options) {
  if (core->foreign()) return core->ForeignError();
  if (core->forked()) return core->Refused(absl::OkStatus());
  if (!type.mistake.ok()) return type.mistake;
  return core->grain_host().Host(type, std::move(options));
}

std::optional<GrainInfo> PeekGrain(SystemCore* core, const GrainId& id) {
  return core->grain_host().Peek(id);
}

void SetFitsNode(System& system, std::string_view kind, bool fits) {
  if (const GrainKind* hosted = system.core()->grain_kinds().Find(kind)) hosted->fits_node = fits;
}

std::shared_ptr<const std::atomic<bool>> MoveStatelessWorkers(System& system) {
  return system.core()->grain_host().pools().Move(absl::UnavailableError("its node leaves"));
}

CellPtr<Cell> IfActive(const CellPtr<Cell>& grain) {
  const auto* proxy = dynamic_cast<const GrainProxyCell*>(grain.get());
  return proxy == nullptr ? grain : proxy->IfActive();
}

Status DeactivateGrain(SystemCore* core, Cell* grain) {
  auto* proxy = dynamic_cast<GrainProxyCell*>(grain);
  if (proxy == nullptr || &proxy->services() != core) {
    return absl::InvalidArgumentError(
        "deactivate: the Ref is not that of a grain of this system; System::Grain() returns one");
  }
  if (core->forked()) return core->Refused(absl::OkStatus());
  return core->grain_host().Deactivate(proxy->grain_id(), absl::OkStatus());
}

}  // namespace quern::internal
