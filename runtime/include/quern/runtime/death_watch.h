// A death watch notifies an actor when another one has stopped, for whatever reason.
//
//   struct Boss : quern::Actor<BossApi> {
//     quern::Status On(const Hire& m, quern::Context& context) {
//       return context.Watch(*this, m.worker);
//     }
//     void On(const quern::Terminated& m) { vacant_.push_back(m.path); }
//     std::vector<std::string> vacant_;
//   };
//
// A watch ends with exactly one Terminated, unless the watcher calls Unwatch(), stops or restarts
// first: then none arrives. A restart of the watched actor does not end the watch. Terminated is
// not listed in the Api, because only the runtime sends it. It is queued behind everything that the
// watched actor has told the watcher, and the name of that actor is free by then. A stashed one
// counts as not arrived yet. One that SkipAfter() keeps is handled again also after a restart.
//
// The watched actor may be on another node. Then Terminated may arrive before its last messages. If
// its node has left the cluster, was evicted, has ended, or was lost with its datacenter, the watch
// ends: Terminated says that the node was lost. The actor may still run there, but nothing here can
// reach it any more.
//
// Owner only: the actor's own turn.

#ifndef QUERN_RUNTIME_DEATH_WATCH_H_
#define QUERN_RUNTIME_DEATH_WATCH_H_

#include <cstdint>
#include <string>

#include "quern/runtime/internal/handler_table.h"
#include "quern/runtime/status.h"

namespace quern {

// The message that a watcher gets.
struct Terminated {
  std::string path;
  uint64_t id = 0;         // as Ref::id()
  bool node_lost = false;  // the actor was on another node, which is lost, or this one is cut off
};

namespace internal {

class Cell;
struct Turn;

using TerminatedSignature = void(Terminated);

template <typename A>
inline constexpr bool kHandlesTerminated = kHasHandler<A, TerminatedSignature>;

// An incomplete type: the compiler prints its name as the error.
template <typename Actor>
struct this_actor_watches_but_has_no_handler_On_const_quern_Terminated;

Status WatchActor(Turn& turn, Cell* watched);
void UnwatchActor(Turn& turn, Cell* watched);

}  // namespace internal
}  // namespace quern

#endif  // QUERN_RUNTIME_DEATH_WATCH_H_
