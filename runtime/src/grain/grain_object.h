// The object of a grain class in one activation, with its timers and its claim to the stored state.
// This class constructs the object, runs its hooks and destroys it.
//
//   GrainObject object(activation);
//   Status active = object.Activate(turn);             // constructs, claims the State, OnActivate
//   ...                                                // handlers run on object.self()
//   object.Deactivate(turn, why);                      // OnDeactivate
//   object.Destroy();
//
// May be used only on the activation's turns, except for in_store() and output(), which are thread-safe.

#ifndef QUERN_RUNTIME_SRC_GRAIN_GRAIN_OBJECT_H_
#define QUERN_RUNTIME_SRC_GRAIN_GRAIN_OBJECT_H_

#include <atomic>
#include <memory>

#include "cell/actor_timers.h"
#include "grain/held_saves.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/grain.h"
#include "quern/runtime/status.h"

namespace quern::internal {

class Activation;
struct Turn;

class GrainObject {
 public:
  explicit GrainObject(Activation& activation) : activation_(activation) {}

  // Makes the grain active. Tries again, each time with a new object and after a longer pause, as
  // often and as long as the options of the kind allow. Suspends.
  //   DEADLINE_EXCEEDED    the activate_timeout has passed
  //   UNAVAILABLE          the node has no valid lease
  //   FAILED_PRECONDITION  this program cannot host the grain
  // Otherwise fails with the error of the last try.
  Status Activate(Turn& turn);

  // Runs OnDeactivate. Fails if it throws. Suspends.
  Status Deactivate(Turn& turn, const Status& why);

  // Destroys the object and then its timers. Retires the record of a grain without a state.
  void Destroy();

  // Returns the object in the form that its handlers expect.
  void* self() const { return instance_.self; }
  // Returns the State of the object, or null.
  StateBase* state() const { return instance_.grain->state_; }
  // Returns the timers, which are created with the first one. Returns null if there are none and
  // `make` is false.
  ActorTimers* Timers(bool make);

  // Notes that the object no longer owns its stored state. Afterwards no handler begins, and the
  // asks being handled are answered with `why`.
  void LoseState(const Status& why);
  const Status& state_lost() const { return state_lost_; }

  // Returns the saves for which handlers do not wait. The first call creates them, with their gate.
  HeldSaves& MakeHeldSaves();
  const std::atomic<OutputGate*>& output() const { return output_; }
  // Waits for these saves, and loses the state if one has failed. Returns state_lost(). Suspends.
  Status AwaitHeldSaves();

  // Notes whether the object is waiting for its state store, for diagnostics and for an EndPacer.
  void NoteInStore(bool in_store) { in_store_.store(in_store, std::memory_order_relaxed); }
  bool in_store() const { return in_store_.load(std::memory_order_relaxed); }

  // Returns true if OnActivate returned an error or threw.
  bool refused() const { return refused_; }

 private:
  // Tries once. Asks made by OnActivate expire at `until`.
  Status TryToActivate(Turn& turn, Time until);
  Status Construct(Turn& turn);
  Status ClaimState();

  Activation& activation_;
  GrainInstance instance_;
  std::unique_ptr<ActorTimers> timers_;
  std::unique_ptr<HeldSaves> held_saves_;
  std::atomic<OutputGate*> output_{nullptr};  // the gate of `held_saves_`
  Status state_lost_;
  bool refused_ = false;
  std::atomic<bool> in_store_{false};
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_GRAIN_OBJECT_H_
