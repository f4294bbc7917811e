// A RouteeWatch follows the life of a routee on another node, by a death watch.
//
// The loss of a node does not prove the end of its actors: it may be this node that was evicted, or
// the other one may only have been frozen. So a lost routee is looked up again while the router is
// in use, and is back if it is found. A routee that cannot be watched counts as running.
//
// Thread-safe. Never blocks, never suspends.

#ifndef QUERN_RUNTIME_SRC_ROUTING_ROUTEE_WATCH_H_
#define QUERN_RUNTIME_SRC_ROUTING_ROUTEE_WATCH_H_

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <utility>

#include "network/proxy_cell.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/remote_actor.h"

namespace quern::internal {

class RouteeWatch : public std::enable_shared_from_this<RouteeWatch> {
 public:
  // The least time between two lookups of a lost routee, and the timeout of each.
  static constexpr Duration kLookUpEvery = std::chrono::seconds(5);

  // Begins the watch, which lasts as long as the result. Callbacks hold weak pointers to it.
  static std::shared_ptr<RouteeWatch> Start(CellPtr<RemoteActorCell> actor);

  explicit RouteeWatch(CellPtr<RemoteActorCell> actor) : actor_(std::move(actor)) {}
  ~RouteeWatch();

  // Returns true once its node has reported that the actor has stopped.
  bool ended() const { return state_.load(std::memory_order_relaxed) == State::kEnded; }
  bool lost() const { return state_.load(std::memory_order_relaxed) == State::kLost; }

  // Begins to look a lost routee up, unless that was done within kLookUpEvery.
  void LookUpIfDue();

 private:
  enum class State : uint8_t { kRunning, kLost, kEnded };

  NetworkServices& network() const { return static_cast<NetworkServices&>(actor_->services()); }
  void Watch();
  void OnFound();

  const CellPtr<RemoteActorCell> actor_;
  const std::shared_ptr<ActorWatch> watch_ = std::make_shared<ActorWatch>();
  std::atomic<State> state_{State::kRunning};
  std::atomic<Time> next_look_up_{Time::min()};
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_ROUTING_ROUTEE_WATCH_H_
