// A named actor has a name in the whole cluster, and outlives its node: when that leaves or fails, the
// actor is started again on another one, with the same arguments and without its memory. At most one
// actor of a kind runs under a name at any time. A singleton is a named actor that every node may ask
// for (docs/use/named-actors.md).
//
//   quern::Status hosted = quern::HostNamed<Lobby>(system);  // on each node where it may run
//   quern::StatusOr<quern::Ref<LobbyApi>> lobby = quern::SpawnNamed<LobbyApi>(system, "eu-1", {8});
//   auto same = quern::FindNamed<LobbyApi>(system, "eu-1");  // on any node
//   quern::Status stopped = lobby->StopAndWait(5s);          // the name is free again
//
// The Api needs a kKind and a type Arguments, as for a spawn on another node (datacenter.h). The Ref
// leads to the name, so it stays valid when the actor moves. Stop(), StopAndWait(), Restart(),
// Suspend() and Resume() work through it; Context::Watch() does not. While the name is free, asks
// fail with NOT_FOUND and tells are dead letters.
//
// All functions are thread-safe.

#ifndef QUERN_NAMED_ACTORS_H_
#define QUERN_NAMED_ACTORS_H_

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "quern/runtime/epoch.h"
#include "quern/runtime/placement.h"
#include "quern/runtime/system.h"

namespace quern {

// The options of a kind of named actors, given where it is hosted.
struct NamedKindOptions {
  // The options of the actors, and those that NamedSpawnOptions::profile chooses.
  HostedActorOptions actor = {};
  // The nodes on which they run. `relocation` is ignored: named actors are always started at once.
  GrainPlacement placement = {};
  // When an actor has to move, its running handlers may take so long. Then they are cancelled.
  Duration move_timeout = std::chrono::seconds(10);
};

struct NamedSpawnOptions {
  std::string profile = {};  // of NamedKindOptions::actor
  // The actor never moves. It ends with its node or that node's lease, and its name is then free.
  bool disable_relocation = false;
  Duration timeout = std::chrono::seconds(10);  // of this call
};

// Identifies one run of a named actor.
struct NamedActorInfo {
  std::string kind{};
  std::string name{};
  // Higher than that of each earlier run under this name. Pass it to a store of your own, so that
  // the store can refuse the writes of a node that was paused.
  Epoch epoch{};
};

namespace internal {
enum class IfTaken : uint8_t { kFail, kShare };
Status HostNamedKind(System& system, const HostedActorKind& kind, NamedKindOptions options);
CellPtr<Cell> NamedProxy(System& system, const WireTable& wire, std::string_view name);
Status FindName(Cell& proxy, Duration timeout);
Status SpawnUnderName(Cell& proxy, std::string arguments, const NamedSpawnOptions& options,
                      IfTaken if_taken);

template <typename Api>
StatusOr<Ref<Api>> SpawnNamed(System& system, std::string_view name,
                              const typename Api::Arguments& arguments,
                              const NamedSpawnOptions& options, IfTaken if_taken) {
  std::string encoded;
  EncodeBytes(arguments, &encoded);
  if (Status named = CheckEnumsIn<typename Api::Arguments>(encoded); !named.ok())
    return CannotStore("an argument of the spawn", named);
  CellPtr<Cell> proxy = NamedProxy(system, kWireTable<Api>, name);
  const Status spawned = SpawnUnderName(*proxy, std::move(encoded), options, if_taken);
  if (!spawned.ok()) return spawned;
  return Ref<Api>::FromCell(std::move(proxy));
}
}  // namespace internal

// Lets named actors of this class run in this process. Call it before the node joins its cluster.
//   INVALID_ARGUMENT  An option is wrong, or the kind has more than 52 characters.
//   ALREADY_EXISTS    The kind is hosted already.
//   UNAVAILABLE       The system is stopping.
template <typename A>
  requires internal::kIsHostableActor<A>
Status HostNamed(System& system, NamedKindOptions options = {}) {
  return internal::HostNamedKind(
      system, {&internal::kWireTable<typename A::Api>, &internal::SpawnFromEncoded<A>, nullptr},
      std::move(options));
}
template <typename A>
  requires(!internal::kIsHostableActor<A>)
internal::HostedActorMistake<A> HostNamed(System&, NamedKindOptions = {}) = delete;

// Returns a call of HostNamed() as an entry of ClusterNodeOptions::kinds.
template <typename A>
std::function<Status(System&)> NamedKindOf(NamedKindOptions options = {}) {
  return [options = std::move(options)](System& system) { return HostNamed<A>(system, options); };
}

// Starts an actor under a name, on the node that the placement of its kind chooses. A name is that of
// an actor (spawner.h), of at most 200 bytes; each kind has names of its own. The name and the
// arguments are stored when this returns. Suspends; blocks a plain thread.
//   ALREADY_EXISTS     The name is taken.
//   INVALID_ARGUMENT   The name or an option is wrong, or the arguments are too large for the store.
//   NOT_FOUND          No node hosts the kind with HostNamed().
//   UNAVAILABLE        Nothing was started.
//   DEADLINE_EXCEEDED  The outcome is unknown; FindNamed() tells.
template <typename Api>
  requires internal::kSpawnableByKind<Api>
StatusOr<Ref<Api>> SpawnNamed(System& system, std::string_view name,
                              const typename Api::Arguments& arguments = {},
                              const NamedSpawnOptions& options = {}) {
  return internal::SpawnNamed<Api>(system, name, arguments, options, internal::IfTaken::kFail);
}
template <typename Api, typename... Args>
  requires(!internal::kSpawnableByKind<Api>)
internal::KindMistake<Api, Api> SpawnNamed(Args&&...) = delete;

// Like SpawnNamed(), but returns the actor that has the name if there is one. So every node may call
// it when it starts, and may repeat it after any error. The arguments and the profile of the last call
// are those of the actor's next start.
template <typename Api>
  requires internal::kSpawnableByKind<Api>
StatusOr<Ref<Api>> SpawnSingleton(System& system, std::string_view name,
                                  const typename Api::Arguments& arguments = {},
                                  const NamedSpawnOptions& options = {}) {
  return internal::SpawnNamed<Api>(system, name, arguments, options, internal::IfTaken::kShare);
}
template <typename Api, typename... Args>
  requires(!internal::kSpawnableByKind<Api>)
internal::KindMistake<Api, Api> SpawnSingleton(Args&&...) = delete;

// Returns a Ref to a name, whether or not an actor has it now. Never suspends.
template <typename Api>
  requires internal::kCanBeRemote<Api>
Ref<Api> Named(System& system, std::string_view name) {
  return Ref<Api>::FromCell(internal::NamedProxy(system, internal::kWireTable<Api>, name));
}
template <typename Api>
  requires(!internal::kCanBeRemote<Api>)
internal::WireMistake<Api, Api> Named(System&, std::string_view) = delete;

// Like Named(), but checks that an actor has the name. Suspends; blocks a plain thread. Fails as
// Ref::Ask() does, and with:
//   NOT_FOUND  The name is free, or no node hosts the kind.
template <typename Api>
StatusOr<Ref<Api>> FindNamed(System& system, std::string_view name,
                             Duration timeout = internal::kDefaultTimeout) {
  Ref<Api> ref = Named<Api>(system, name);
  if (Status found = internal::FindName(*ref.cell(), timeout); !found.ok()) return found;
  return ref;
}

// Returns the named actor that the caller is, or descends from; nothing for other actors and grains.
std::optional<NamedActorInfo> ThisNamedActor(const Context& context);

}  // namespace quern

#endif  // QUERN_NAMED_ACTORS_H_
