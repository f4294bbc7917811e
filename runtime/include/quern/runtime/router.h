// A router puts several actors of one kind behind one Ref: a message goes to one of them (round
// robin, consistent hashing and others) or to all (broadcast).
//
//   quern::RouterOptions options{.strategy = quern::Routing::kRoundRobin, .size = 8};
//   auto pool = system.SpawnRouter<Worker>("pool", options, database).value();
//   auto picture = pool.Ask(Resize{image});  // a RouterRef<Api> is a Ref<Api>
//   quern::Status grown = pool.Resize(+4);
//
//   quern::RouterOptions by_user{.strategy = quern::Routing::kConsistentHash, .size = 8};
//   by_user.key = quern::RouteBy<WorkerApi>([](const Resize& m) { return m.user; });
//
// Routing happens on the sender's thread: the message goes straight into the routee's mailbox, and
// the reply straight to the asker. Routees that have stopped are left out, and only Resize()
// replaces them. If there are none, a tell becomes a dead letter and an ask is answered
// UNAVAILABLE. kRoundRobin, kRandom and kLeastMailbox choose a routee that restarts only if no other
// is left. Thread-safe. Messages from one sender to one routee keep their order.
//
// Routees on other nodes are watched: one whose node is lost is left out until it is found again,
// unless all are lost. After a restart of its node, the actor with the same path takes its place.
// A router that has stopped refuses messages, also if its routees were given.

#ifndef QUERN_RUNTIME_ROUTER_H_
#define QUERN_RUNTIME_ROUTER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

#include "quern/runtime/clock.h"
#include "quern/runtime/context.h"
#include "quern/runtime/internal/routing.h"
#include "quern/runtime/internal/spawn.h"
#include "quern/runtime/ref.h"
#include "quern/runtime/spawn_options.h"
#include "quern/runtime/status.h"
#include "quern/runtime/tell_result.h"

namespace quern {

// Decides which routees get a message.
enum class Routing : uint8_t {
  kRoundRobin,      // round robin: one after the other
  kRandom,          // a random one, by the system's Random
  kFanOut,          // broadcast: a tell goes to every routee; asks fail with FAILED_PRECONDITION
  kConsistentHash,  // consistent hashing: the same key goes to the same routee, and few keys move
                    // when the pool changes; their new messages may overtake waiting ones
  kLeastMailbox,    // the one with the fewest messages from this router that are not handled yet;
                    // of a routee on another node, only asks count
  // An ask goes to all routees; the first OK is the answer, or the last error if there is none.
  // Tells: as kFanOut.
  kScatterGatherFirst,
  // An ask goes to one routee, and after each `interval` or error to one more; answered as above. A
  // tell goes to one.
  kTailChopping,
};

struct RouterOptions {
  Routing strategy = Routing::kRoundRobin;
  size_t size = 0;           // routees to spawn, 1 to kRouteesMax
  SpawnOptions routee = {};  // of each; by default it restarts without a limit
  RouteKey key = {};         // for kConsistentHash; messages without a key go round robin
  int virtual_nodes = 128;   // of each routee, on the hash ring
  Duration interval = std::chrono::milliseconds(100);  // for kTailChopping
};

// Makes RouterOptions::key of a function that takes a message of Api and returns its key, which
// becomes a std::string. A message type that the function does not take has no key. If it throws,
// an ask is answered UNKNOWN, and a tell is a dead letter.
template <typename Api, typename Key>
RouteKey RouteBy(Key key) {
  return internal::MakeRouteKey(static_cast<const internal::SignaturesOf<Api>*>(nullptr),
                                std::move(key));
}

// A Ref to a router. Stop() stops the routees that the router has spawned, and then the router.
template <typename Api>
class RouterRef : public Ref<Api> {
 public:
  RouterRef() = default;

  // Spawns `delta` more routees, or stops that many, the newest first. A routee that stops gets no
  // further message, finishes those that it has, and returns its stash to the router. Thread-safe.
  // Never suspends.
  //   INVALID_ARGUMENT     Fewer than one or more than kRouteesMax routees would be left.
  //   FAILED_PRECONDITION  The routees were given, not spawned.
  //   UNAVAILABLE          The router is stopping.
  //   NOT_FOUND            The RouterRef is empty.
  Status Resize(int delta) const { return internal::ResizeRouter(this->cell().get(), delta); }

  // Returns the routees that have not stopped, the oldest first. Thread-safe.
  std::vector<Ref<Api>> Routees() const {
    std::vector<Ref<Api>> refs;
    for (internal::CellPtr<internal::Cell>& cell : internal::RouteesOf(this->cell().get())) {
      refs.push_back(Ref<Api>::FromCell(std::move(cell)));
    }
    return refs;
  }

  // Tells every routee, whatever the strategy. Returns how many accepted the message. Thread-safe.
  template <typename M>
    requires Accepts<Api, M>
  size_t Broadcast(const M& message) const {
    size_t accepted = 0;
    for (const Ref<Api>& routee : Routees()) {
      if (routee.Tell(message) == TellResult::kAccepted) ++accepted;
    }
    return accepted;
  }

  // For the runtime itself.
  static RouterRef FromCell(internal::CellPtr<internal::Cell> cell) {
    RouterRef ref;
    static_cast<Ref<Api>&>(ref) = Ref<Api>::FromCell(std::move(cell));
    return ref;
  }
};

namespace internal {

template <typename Api>
StatusOr<RouterRef<Api>> StartRouter(SpawnSite site, std::string_view name,
                                     const RouterOptions& options, RouteeSpawner spawner,
                                     std::vector<CellPtr<Cell>> routees) {
  StatusOr<CellPtr<Cell>> cell = NewRouter(site.core, site.parent, {name, options, kRouteType<Api>},
                                           std::move(spawner), std::move(routees));
  if (!cell.ok()) return cell.status();
  return RouterRef<Api>::FromCell(*std::move(cell));
}

}  // namespace internal

template <typename Owner>
template <typename A, typename... Args>
  requires internal::kHandlesAll<A>
StatusOr<RouterRef<typename A::Api>> Spawner<Owner>::SpawnRouter(std::string_view name,
                                                                 const RouterOptions& options,
                                                                 Args&&... args) {
  static_assert((std::is_copy_constructible_v<std::decay_t<Args>> && ...),
                "every routee gets a copy of the arguments");
  internal::RouteeSpawner spawner =
      [kept = std::tuple<std::decay_t<Args>...>(std::forward<Args>(args)...)](
          internal::Cell* pool, const SpawnOptions& each, std::string_view routee) {
        return std::apply(
            [&](const std::decay_t<Args>&... a) {
              std::tuple<const std::decay_t<Args>&...> forwarded(a...);
              return internal::SpawnRoutee(
                  pool, {routee, &internal::kActorFactory<A, const std::decay_t<Args>&...>,
                         &forwarded, &each});
            },
            kept);
      };
  return internal::StartRouter<typename A::Api>(site(), name, options, std::move(spawner), {});
}

template <typename Owner>
template <typename Api>
StatusOr<RouterRef<Api>> Spawner<Owner>::RouteOver(std::string_view name,
                                                   const RouterOptions& options,
                                                   const std::vector<Ref<Api>>& routees) {
  std::vector<internal::CellPtr<internal::Cell>> cells;
  for (const Ref<Api>& routee : routees) cells.push_back(routee.cell());
  return internal::StartRouter<Api>(site(), name, options, nullptr, std::move(cells));
}

}  // namespace quern

#endif  // QUERN_RUNTIME_ROUTER_H_
