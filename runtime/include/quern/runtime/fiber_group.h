// A FiberGroup splits the work of one handler among fibers, and waits for them.
//
//   quern::FiberGroup group;
//   for (Shard& shard : shards) group.Go([&] { shard.answer = shard.ref.Ask(Query{}); });
//   quern::Status done = group.Wait();  // suspends until all have returned
//
// The fibers belong to the actor or activation whose turn created the group: their asks and tells
// carry its identity, deadline and call chain. They share its worker, so they run one at a time,
// and another one continues only when one suspends. The actor handles no messages until the turn is
// over.
//
// Owner only: one turn creates, fills, awaits and destroys a group. An exception in a fiber ends
// only the function that threw it; Wait() reports it.

#ifndef QUERN_RUNTIME_FIBER_GROUP_H_
#define QUERN_RUNTIME_FIBER_GROUP_H_

#include <cstddef>
#include <functional>
#include <memory>

#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern {

class FiberGroup {
 public:
  // May be called on a turn only; anywhere else it is a bug.
  FiberGroup();
  FiberGroup(const FiberGroup&) = delete;
  FiberGroup& operator=(const FiberGroup&) = delete;

  // If fibers are left, it skips the functions that have not begun, cancels what the others wait
  // for, and suspends until they have returned. So declare a group after all that its fibers use.
  ~FiberGroup();

  // Runs `fn` on a fiber of its own, which starts when this one suspends next. Never suspends.
  void Go(std::function<void()> fn);

  // Waits until every fiber has returned. If the actor is asked to stop, what the fibers wait for
  // is cancelled. The group may be filled again afterwards. Suspends.
  //   UNKNOWN             A function threw; the message is that of the first one.
  //   RESOURCE_EXHAUSTED  There was no stack for another fiber, and a function has not run.
  Status Wait();

  // Returns the number of fibers that have not returned yet.
  size_t running() const;

 private:
  struct Shared;
  std::unique_ptr<Shared> shared_;
};

// Suspends the handler that calls it for `duration` of the system's clock, on a turn or on a
// FiberGroup's fiber.
//   CANCELLED            The actor has been asked to stop.
//   RESOURCE_EXHAUSTED   Too many handlers wait on this worker already.
//   FAILED_PRECONDITION  Called elsewhere; returns at once.
Status SleepFor(AnyDuration duration);

}  // namespace quern

#endif  // QUERN_RUNTIME_FIBER_GROUP_H_
