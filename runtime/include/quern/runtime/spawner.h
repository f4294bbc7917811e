// A Spawner starts actors and returns Refs to grains and datacenters. System and Context derive
// from it: an actor spawned through a System is under the root, one spawned through a Context is a
// child of the calling actor and stops before it does. Grains have no children: the actors that
// they spawn are under the root.
//
//   auto log = system.Spawn<Log>("log", "/var/log/shop");  // quern::StatusOr<quern::Ref<LogApi>>
//   auto worker = context.SpawnUnnamed<Worker>(input);     // in a handler: a child
//   context.Grain<CounterApi>("starts").Tell(Add{1});
//
// Arguments are decayed and kept for restarts. The constructor and OnStart run on the actor's own
// turn, after the call has returned.

#ifndef QUERN_RUNTIME_SPAWNER_H_
#define QUERN_RUNTIME_SPAWNER_H_

#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/runtime/datacenter.h"
#include "quern/runtime/datacenter_choice.h"
#include "quern/runtime/internal/spawn.h"
#include "quern/runtime/ref.h"
#include "quern/runtime/spawn_options.h"
#include "quern/runtime/status.h"

namespace quern {

struct RouterOptions;
template <typename Api>
class RouterRef;

// `Owner` is the deriving class. Its spawn_site() returns the system and the parent of new actors.
template <typename Owner>
class Spawner {
 public:
  // Starts an actor. A name is 1 to 255 bytes of UTF-8 without '/' and control characters, is
  // neither "." nor "..", and does not begin with '$'. Suspends only in a grain whose
  // State::SaveSoon() is not stored yet.
  //   INVALID_ARGUMENT  The name or an option is wrong.
  //   ALREADY_EXISTS    A living actor has the name.
  //   UNAVAILABLE       The system or the parent is stopping.
  template <typename A, typename... Args>
    requires internal::kHandlesAll<A> && internal::kConstructs<A, Args...>
  StatusOr<Ref<typename A::Api>> Spawn(std::string_view name, Args&&... args) {
    return internal::Spawn<A>(site(), /*options=*/nullptr, name, std::forward<Args>(args)...);
  }
  template <typename A, typename... Args>
    requires internal::kHandlesAll<A> && internal::kConstructs<A, Args...>
  StatusOr<Ref<typename A::Api>> Spawn(const SpawnOptions& options, std::string_view name,
                                       Args&&... args) {
    return internal::Spawn<A>(site(), &options, name, std::forward<Args>(args)...);
  }
  template <typename A, typename... Args>
    requires(!internal::kHandlesAll<A>)
  internal::HandlerMistake<A> Spawn(Args&&...) = delete;
  template <typename A, typename... Args>
    requires internal::kHandlesAll<A> && (!internal::kConstructs<A, Args...>)
  internal::ArgumentMistake<A, Args...> Spawn(std::string_view, Args&&...) = delete;
  template <typename A, typename... Args>
    requires internal::kHandlesAll<A> && (!internal::kConstructs<A, Args...>)
  internal::ArgumentMistake<A, Args...> Spawn(const SpawnOptions&, std::string_view,
                                              Args&&...) = delete;

  // Starts an actor without a name. This is cheaper, and cannot fail because of a name. The path
  // ends in "$" and a number in base 62, unique in the process, by which the actor can be found and
  // is listed. Otherwise like Spawn().
  template <typename A, typename... Args>
    requires internal::kHandlesAll<A> && internal::kConstructs<A, Args...> &&
             (!internal::kBeginsWithOptions<Args...>)
  StatusOr<Ref<typename A::Api>> SpawnUnnamed(Args&&... args) {
    return internal::Spawn<A>(site(), /*options=*/nullptr, /*name=*/std::nullopt,
                              std::forward<Args>(args)...);
  }
  template <typename A, typename... Args>
    requires internal::kHandlesAll<A> && internal::kConstructs<A, Args...>
  StatusOr<Ref<typename A::Api>> SpawnUnnamed(const SpawnOptions& options, Args&&... args) {
    return internal::Spawn<A>(site(), &options, /*name=*/std::nullopt, std::forward<Args>(args)...);
  }
  template <typename A, typename... Args>
    requires(!internal::kHandlesAll<A>)
  internal::HandlerMistake<A> SpawnUnnamed(Args&&...) = delete;
  template <typename A, typename... Args>
    requires internal::kHandlesAll<A> && (!internal::kConstructs<A, Args...>) &&
                 (!internal::kBeginsWithOptions<Args...>)
  internal::ArgumentMistake<A, Args...> SpawnUnnamed(Args&&...) = delete;
  template <typename A, typename... Args>
    requires internal::kHandlesAll<A> && (!internal::kConstructs<A, Args...>)
  internal::ArgumentMistake<A, Args...> SpawnUnnamed(const SpawnOptions&, Args&&...) = delete;

  // Starts `options.size` actors behind one Ref. They are children of an actor with that name, and
  // each gets a copy of the arguments. Fails and suspends as Spawn() does. Defined in
  // quern/runtime/router.h.
  template <typename A, typename... Args>
    requires internal::kHandlesAll<A>
  StatusOr<RouterRef<typename A::Api>> SpawnRouter(std::string_view name,
                                                   const RouterOptions& options, Args&&... args);
  template <typename A, typename... Args>
    requires(!internal::kHandlesAll<A>)
  internal::HandlerMistake<A> SpawnRouter(Args&&...) = delete;

  // Starts a router over existing actors or grains, which remain when the router stops. Defined in
  // quern/runtime/router.h.
  template <typename Api>
  StatusOr<RouterRef<Api>> RouteOver(std::string_view name, const RouterOptions& options,
                                     const std::vector<Ref<Api>>& routees);

  // Returns a Ref to a grain, wherever it is or will be. The grain is activated by its first
  // message. `kind` overrides the Api's.
  template <typename Api>
    requires internal::kCanBeRemote<Api>
  Ref<Api> Grain(std::string_view key, std::string_view kind = {}) {
    return internal::GrainRef<Api>(site().core, kind, key);
  }
  template <typename Api>
    requires(!internal::kCanBeRemote<Api>)
  internal::WireMistake<Api, Api> Grain(std::string_view, std::string_view = {}) = delete;

  // Return another datacenter, a node of the own one, or those of its nodes that have a role, to
  // spawn actors there by kind.
  Datacenter InDatacenter(std::string_view name) { return Datacenter(site().core, name); }
  Datacenter OnNode(std::string_view name) { return InDatacenter({}).OnNode(name); }
  Datacenter OnRole(std::string_view role) { return InDatacenter({}).OnRole(role); }

  // Return a datacenter by its name, as InDatacenter() does, or by its description
  // (datacenter_choice.h).
  Datacenter In(std::string_view datacenter) { return InDatacenter(datacenter); }
  template <typename = void>  // so that `In({})` remains the own datacenter
  Datacenter In(const DatacenterChoice& choice) {
    return Datacenter(site().core, choice);
  }

 protected:
  Spawner() = default;
  ~Spawner() = default;

 private:
  internal::SpawnSite site() const { return static_cast<const Owner*>(this)->spawn_site(); }
};

}  // namespace quern

#endif  // QUERN_RUNTIME_SPAWNER_H_
