// Lists the work that a System has accepted and holds only in memory. The stop of a node waits for it, and
// counts what it drops. Users never include this header. Thread-safe.

#ifndef QUERN_RUNTIME_INTERNAL_UNFINISHED_WORK_H_
#define QUERN_RUNTIME_INTERNAL_UNFINISHED_WORK_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "quern/runtime/grain_id.h"

namespace quern {
class RemoteMessage;
class System;
}  // namespace quern

namespace quern::internal {

// The messages in one queue.
struct UnfinishedWork {
  enum class Place : uint8_t {
    kGrain,     // the mailbox of an activation
    kActor,     // the mailbox of an actor
    kRoute,     // the calls that wait until their grain is located
    kDelivery,  // a reliable producer or a work pool
    kChannel,   // the buffers of a channel
  };

  Place place;
  std::string name{};
  uint64_t instance = 0;  // distinguishes queues of one name
  GrainId grain{};        // the grain or named actor with which the messages would move, if any
  size_t open = 0;        // includes those that are being handled
  uint32_t done = 0;     // finished so far; it wraps around, and stays 0 where they are not counted
  uint64_t dropped = 0;  // so far, by this queue or by others of its place
};

// Returns the mailboxes of busy grains and actors, and what the services add. Blocks the thread.
std::vector<UnfinishedWork> ListUnfinishedWork(System& system);

// Returns true if a grain has a message that it has not finished. Never waits.
bool HasBusyGrains(System& system);

// Returns false for an ask, and for a tell by which Quern drives its own parts.
bool IsTellOfProgram(const RemoteMessage& message);

// Runs the hooks of kBeforeActorsStop and stops the actors, ahead of the rest of the stop. A router can
// still activate grains here afterwards. Only the last hook of kBeforeStop may call it. Blocks the thread,
// until the deadline of the stop at most.
void StopActorsEarly(System& system);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_UNFINISHED_WORK_H_
