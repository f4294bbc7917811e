// An ActorOwner stands above an actor of the root and all its descendants, which may run only for as
// long as it allows. A spawn names it in SpawnOptions::dependencies. Named actors have one.
//
// Thread-safe. Only CheckMayRun() suspends.

#ifndef QUERN_RUNTIME_SRC_ACTOR_ACTOR_OWNER_H_
#define QUERN_RUNTIME_SRC_ACTOR_ACTOR_OWNER_H_

#include <cstdint>
#include <vector>

#include "quern/runtime/internal/cell.h"

namespace quern::internal {

class ActorOwner {
 public:
  enum class StopCause : uint8_t {
    kNone,
    kOwn,          // Stop(), passivation, or a supervisor's decision: the actor's life is over
    kFailedStart,  // the actor has never run, and the tries of its start are used up
    kDismissed,    // the owner or the system: the actor may continue elsewhere
  };

  virtual ~ActorOwner() = default;

  // Returns an error if no handler may begin. The owner has then asked the actor to stop.
  virtual Status CheckMayRun() = 0;

  // Returns true if the owner has accepted messages that it has not forwarded yet.
  virtual bool HasMail() const = 0;

  // Adds the owner's identity to the stamp of a message or reply.
  virtual void FillSender(SenderStamp* stamp) const = 0;

  // Records why the topmost actor stops, and returns the cause that was recorded first.
  virtual StopCause NoteStop(StopCause cause) = 0;

  // Called on the last turn of the topmost actor, when its name is free. `unhandled` are the messages
  // that came through the owner and were left by a dismissal, in order.
  virtual void OnEnded(std::vector<Envelope*> unhandled) = 0;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_ACTOR_ACTOR_OWNER_H_
