// The code behind the Spawn templates: compile-time checks that fail with a one-line error, and a
// type-erased request.

#ifndef QUERN_RUNTIME_INTERNAL_SPAWN_H_
#define QUERN_RUNTIME_INTERNAL_SPAWN_H_

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>

#include "quern/runtime/datacenter_choice.h"
#include "quern/runtime/internal/actor_class.h"
#include "quern/runtime/internal/cell.h"
#include "quern/runtime/internal/wire_table.h"
#include "quern/runtime/ref.h"
#include "quern/runtime/spawn_options.h"
#include "quern/runtime/status.h"

namespace quern::internal {

class SystemCore;

// The system and the parent of a new actor; without a parent, it is under the root.
struct SpawnSite {
  SystemCore* core;
  Cell* parent;
};

struct SpawnRequest {
  std::optional<std::string_view> name;  // without one, the name is generated from the id
  const ActorFactory* factory;
  void* arguments;              // a std::tuple<Args&&...>
  const SpawnOptions* options;  // null: the defaults
};

// Spawns an actor as a child of `parent`, or of the root if that is null. Thread-safe; never
// suspends.
//   INVALID_ARGUMENT  The name or an option is invalid, or the class has a hook that is never called.
//   ALREADY_EXISTS    A living sibling has the name.
//   UNAVAILABLE       The system or the parent is stopping.
StatusOr<CellPtr<Cell>> SpawnActor(SystemCore* core, Cell* parent, const SpawnRequest& request);

template <typename A, typename... Args>
StatusOr<Ref<typename A::Api>> Spawn(SpawnSite site, const SpawnOptions* options,
                                     std::optional<std::string_view> name, Args&&... args) {
  std::tuple<Args&&...> forwarded(std::forward<Args>(args)...);
  StatusOr<CellPtr<Cell>> cell =
      SpawnActor(site.core, site.parent, {name, &kActorFactory<A, Args...>, &forwarded, options});
  if (!cell.ok()) return cell.status();
  return Ref<typename A::Api>::FromCell(*std::move(cell));
}

// True if the first argument of a call is a SpawnOptions, and not the actor's first argument.
template <typename... Args>
inline constexpr bool kBeginsWithOptions = false;
template <typename First, typename... Rest>
inline constexpr bool kBeginsWithOptions<First, Rest...> =
    std::is_same_v<std::remove_cvref_t<First>, SpawnOptions>;

// Returns the proxy of a grain. If the kind or the key is malformed, every message to it fails with
// INVALID_ARGUMENT.
CellPtr<Cell> GrainProxy(SystemCore* core, const WireTable& wire, std::string_view kind,
                         std::string_view key);

template <typename Api>
Ref<Api> GrainRef(SystemCore* core, std::string_view kind, std::string_view key) {
  return Ref<Api>::FromCell(
      GrainProxy(core, kWireTable<Api>, kind.empty() ? Api::kKind : kind, key));
}

// Where to spawn an actor by kind. An empty datacenter is the own one, an empty node or role any.
struct SpawnPlace {
  std::string datacenter;
  std::string node;
  std::string role;
  std::optional<DatacenterChoice> choice{};  // replaces `datacenter`
};

// Spawns an actor by kind. Suspends.
StatusOr<CellPtr<Cell>> SpawnRemote(SystemCore* core, const SpawnPlace& where,
                                    std::string_view name, const WireTable& wire,
                                    std::string arguments, const SpawnOptions& options);

// A hosted kind, which creates actors from encoded arguments.
struct HostedActorKind {
  const WireTable* wire;
  StatusOr<CellPtr<Cell>> (*spawn)(SystemCore* core, std::string_view name,
                                   std::string_view encoded_arguments, const SpawnOptions& options);
  std::shared_ptr<const HostedActorOptions> options;  // shared with each spawn, which copies this
};
Status HostKind(SystemCore* core, const HostedActorKind& kind);

// The texts of compile errors: each is the return type of a deleted function.
template <typename Target, typename Arguments, typename... Reason>
struct these_Arguments_of_the_Api_have_no_quern_Codec;
template <typename Target, typename Api>
struct this_Api_needs_a_type_Arguments_to_be_spawned_by_kind;

template <typename Api>
concept HasArguments = requires { typename Api::Arguments; };

template <typename Api>
constexpr bool CanBeSpawnedByKind() {
  if constexpr (kCanBeRemote<Api> && HasArguments<Api>) {
    return HasBytes<typename Api::Arguments>;
  } else {
    return false;
  }
}
template <typename Api>
inline constexpr bool kSpawnableByKind = CanBeSpawnedByKind<Api>();

template <typename Target, typename Api>
auto KindMistakeOf() {
  if constexpr (kSpawnableByKind<Api>) {
    return TypeTag<void>();
  } else if constexpr (!kCanBeRemote<Api>) {
    return TypeTag<WireMistake<Target, Api>>();
  } else if constexpr (!HasArguments<Api>) {
    return TypeTag<this_Api_needs_a_type_Arguments_to_be_spawned_by_kind<Target, Api>>();
  } else {
    return SentenceFor<these_Arguments_of_the_Api_have_no_quern_Codec, typename Api::Arguments,
                       Target>();
  }
}
template <typename Target, typename Api>
using KindMistake = typename decltype(KindMistakeOf<Target, Api>())::Type;

template <typename A>
StatusOr<CellPtr<Cell>> SpawnFromEncoded(SystemCore* core, std::string_view name,
                                         std::string_view encoded, const SpawnOptions& options) {
  using Arguments = typename A::Api::Arguments;
  Arguments arguments{};
  Status status = Codec<Arguments>::Decode(encoded, &arguments);
  if (!status.ok()) return status;
  StatusOr<Ref<typename A::Api>> ref =
      Spawn<A>({core, nullptr}, &options, name, std::move(arguments));
  if (!ref.ok()) return ref.status();
  return ref->cell();
}

template <typename A>
inline constexpr bool kIsHostableActor = kHandlesAll<A> && kSpawnableByKind<typename A::Api>;

template <typename A>
auto HostedActorMistakeOf() {
  if constexpr (!kHandlesAll<A>) {
    return TypeTag<HandlerMistake<A>>();
  } else {
    return TypeTag<KindMistake<A, typename A::Api>>();
  }
}
template <typename A>
using HostedActorMistake = typename decltype(HostedActorMistakeOf<A>())::Type;

template <typename A>
Status HostActor(SystemCore* core, HostedActorOptions options) {
  if (!ActorHookMistake<A>().empty()) return RefuseHooks(TypeName<A>(), ActorHookMistake<A>());
  return HostKind(core, {&kWireTable<typename A::Api>, &SpawnFromEncoded<A>,
                         std::make_shared<const HostedActorOptions>(std::move(options))});
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_SPAWN_H_
