// A Datacenter is a place in which actors can be spawned: all its nodes, those with a role, or a
// single one. System and Context return one with In(), OnNode() and OnRole().
//
//   quern::StatusOr<quern::Ref<ReaderApi>> reader =
//       system.InDatacenter("us-west").Spawn<ReaderApi>("reader-1", ReaderArguments{"a.csv"});
//   auto second = system.OnNode("web-2").Spawn<ReaderApi>("reader-2", ReaderArguments{"b.csv"});
//
// The spawning program needs only the Api, which names the kind and the type `Arguments`. The actor
// class is linked where it is hosted (System::HostActor). In a program that has never had a cluster, a
// DatacenterChoice spawns in the process itself. Thread-safe.

#ifndef QUERN_RUNTIME_DATACENTER_H_
#define QUERN_RUNTIME_DATACENTER_H_

#include <string>
#include <string_view>
#include <utility>

#include "quern/runtime/datacenter_choice.h"
#include "quern/runtime/internal/spawn.h"
#include "quern/runtime/ref.h"
#include "quern/runtime/spawn_options.h"
#include "quern/runtime/status.h"

namespace quern {

class Datacenter {
 public:
  Datacenter(internal::SystemCore* core, std::string_view where)
      : core_(core), where_{.datacenter = std::string(where), .node = {}, .role = {}} {}
  template <typename = void>  // so that `{}` remains an empty name
  Datacenter(internal::SystemCore* core, const DatacenterChoice& choice)
      : core_(core), where_{.datacenter = {}, .node = {}, .role = {}, .choice = choice} {}

  // Return the same place, restricted to the node with that name, or to nodes with that role.
  Datacenter OnNode(std::string_view node) const {
    Datacenter one = *this;
    one.where_.node = node;
    return one;
  }
  Datacenter OnRole(std::string_view role) const {
    Datacenter some = *this;
    some.where_.role = role;
    return some;
  }

  // Spawns an actor of Api's kind there. `options` hold as for a local actor, except those that
  // cannot travel (SpawnOptions::profile); `options.timeout` bounds the wait. Suspends; blocks a
  // plain thread.
  //   FAILED_PRECONDITION  No network is installed.
  //   INVALID_ARGUMENT     The name or an option is wrong.
  //   NOT_FOUND            No such datacenter or node hosts the kind.
  //   ALREADY_EXISTS       The name is taken.
  //   UNAVAILABLE          The datacenter or node cannot be reached, or is draining.
  //   DEADLINE_EXCEEDED    The outcome is unknown.
  //   CANCELLED            The spawning actor is being stopped; the outcome is unknown.
  template <typename Api>
    requires internal::kSpawnableByKind<Api>
  StatusOr<Ref<Api>> Spawn(std::string_view name, const typename Api::Arguments& arguments,
                           const SpawnOptions& options = {}) const {
    std::string encoded;
    internal::EncodeBytes(arguments, &encoded);
    if (Status named = internal::CheckEnumsIn<typename Api::Arguments>(encoded); !named.ok())
      return internal::CannotStore("an argument of the spawn", named);
    auto cell = internal::SpawnRemote(core_, where_, name, internal::kWireTable<Api>,
                                      std::move(encoded), options);
    if (!cell.ok()) return cell.status();
    return Ref<Api>::FromCell(*std::move(cell));
  }
  template <typename Api, typename... Args>
    requires(!internal::kSpawnableByKind<Api>)
  internal::KindMistake<Api, Api> Spawn(Args&&...) const = delete;

 private:
  internal::SystemCore* core_;
  internal::SpawnPlace where_;
};

}  // namespace quern

#endif  // QUERN_RUNTIME_DATACENTER_H_
