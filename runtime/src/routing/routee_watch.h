// A RouteeWatch follows the life of a routee on another node, by a death watch.
//
// The loss of a node does not prove the end of its actors: it may be this node that was evicted, or
// the other one may only have been frozen. So a lost routee is looked up again while the router is
// in use, and is back if it is found. A node that joins again has a new address, so the lookup uses
// the names of the node and the actor, and may find a successor: the same actor at a new address,
// or its namesake in a restarted process. A routee that cannot be watched counts as running.
//
// Thread-safe. Never blocks, never suspends.

#ifndef QUERN_RUNTIME_SRC_ROUTING_ROUTEE_WATCH_H_
#define QUERN_RUNTIME_SRC_ROUTING_ROUTEE_WATCH_H_

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include <absl/base/thread_annotations.h>

#include "network/proxy_cell.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/fiber_sync.h"
#include "quern/runtime/remote_actor.h"

namespace quern::internal {

class RouteeWatch : public std::enable_shared_from_this<RouteeWatch> {
 public:
  // Gets the proxy that is to replace the routee, on any thread.
  using OnSuccessor = std::function<void(CellPtr<Cell>)>;

  // The least time between two lookups of a lost routee, and the timeout of each.
  static constexpr Duration kLookUpEvery = std::chrono::seconds(5);

  // Begins the watch, which lasts as long as the result. Callbacks hold weak pointers to it. `name`
  // is that of the predecessor, or empty.
  static std::shared_ptr<RouteeWatch> Start(CellPtr<RemoteActorCell> actor, std::string name);

  RouteeWatch(CellPtr<RemoteActorCell> actor, std::string name)
      : actor_(std::move(actor)), name_(std::move(name)) {}
  ~RouteeWatch();

  // Returns true once its node has reported that the actor has stopped.
  bool ended() const { return state_.load(std::memory_order_relaxed) == State::kEnded; }
  bool lost() const { return state_.load(std::memory_order_relaxed) == State::kLost; }
  // Returns "//NODE/path" or "//DATACENTER/NODE/path", or "" if it is not known yet.
  std::string name();

  // Returns true, at most once within kLookUpEvery, if the caller is to call LookUp().
  bool TakeLookUp();
  // Begins to look a lost routee up.
  void LookUp(OnSuccessor on_successor);

 private:
  enum class State : uint8_t { kRunning, kLost, kEnded };

  NetworkServices& network() const { return static_cast<NetworkServices&>(actor_->services()); }
  void Watch();
  void LearnName();
  void OnName(std::string name);
  void OnFound(const FoundActor& found, const OnSuccessor& on_successor);

  const CellPtr<RemoteActorCell> actor_;
  const std::shared_ptr<ActorWatch> watch_ = std::make_shared<ActorWatch>();
  std::atomic<State> state_{State::kRunning};
  std::atomic<Time> next_look_up_{Time::min()};
  TinyLock lock_;
  std::string name_ ABSL_GUARDED_BY(lock_);
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_ROUTING_ROUTEE_WATCH_H_
