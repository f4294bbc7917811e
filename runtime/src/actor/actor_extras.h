// ActorExtras holds the parts that few actors need: children, timers, a supervisor or a passivation
// of their own, a history of failures. It is created when first needed, and so are its larger
// parts, because many actors need only a timer or passivation. Each part has a thread contract of
// its own.

#ifndef QUERN_RUNTIME_SRC_ACTOR_ACTOR_EXTRAS_H_
#define QUERN_RUNTIME_SRC_ACTOR_ACTOR_EXTRAS_H_

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "actor/actor_owner.h"
#include "actor/children.h"
#include "actor/death_watch.h"
#include "actor/escalations.h"
#include "actor/eviction.h"
#include "actor/failure_log.h"
#include "actor/failures.h"
#include "actor/passivation.h"
#include "actor/state_stack.h"
#include "actor/wind_down.h"
#include "base/lazy.h"
#include "cell/actor_timers.h"
#include "cell/mailbox_extras.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/extensions.h"
#include "quern/runtime/supervision.h"

namespace quern::internal {

class Pipes;

// The children of an actor, with their failures.
struct Family {
  Children children;
  Escalations escalations;
};

// Functions that notify the owner of a tree. The root calls them on its last turns.
struct RootHooks {
  std::function<void(Status)> on_failed;  // a failure has reached the root, which stops
  std::function<void()> on_stopped;
};

// The parts that only the root of a tree has.
struct RootExtras {
  RootExtras(RootHooks its, Logger& logger) : hooks(std::move(its)), failure_log(logger) {}

  RootHooks hooks;
  Eviction eviction;
  FailureLog failure_log;
};

struct ActorExtras {
  // Thread-safe.
  Lazy<Family> family;  // ActorNode::family()
  Lazy<Watchers> watchers;
  Lazy<const std::string> path;
  std::atomic<bool> to_be_suspended{false};
  std::atomic<bool> keeps_running{false};  // KeepRunning()

  // Constant after the spawn. The system's values hold for what is not set.
  int start_tries = 0;
  Duration start_timeout{};
  Supervisor supervisor;
  std::shared_ptr<const Extensions> dependencies;
  ActorOwner* owner = nullptr;       // held by the dependencies of this actor, or of an ancestor
  std::unique_ptr<RootExtras> root;  // null except for the root
  std::unique_ptr<MailboxExtras> mailbox_extras;

  // Own turn only. Parts behind a pointer are created when first needed.
  Passivation passivation;
  WindDown wind_down;
  StateStack states;
  Watches watches;
  std::unique_ptr<ActorTimers> timers;
  std::unique_ptr<Failures> failures;
  std::shared_ptr<Pipes> pipes;
};
static_assert(sizeof(ActorExtras) <= 256, "the next size class of jemalloc has 320 bytes");

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_ACTOR_ACTOR_EXTRAS_H_
