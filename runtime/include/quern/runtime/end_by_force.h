// Ends an activation whose handler does not return, without stopping its node. System::Deactivate()
// would wait for that handler.
//
//   quern::StatusOr<quern::ForcedEnd> ended = quern::EndByForce(system, {"cart", "alice"});
//   if (ended.ok() && ended->abandoned) std::cerr << "a handler of cart/alice still runs\n";
//
// First the asks and sleeps of its handlers are cancelled. If they return in time, the activation ends
// as usual, and the next one gets the messages that wait. Otherwise it is abandoned: it can no longer
// save, the next message activates the grain again, and an error is logged.
//
// No thread can be interrupted safely. An abandoned handler therefore keeps its memory, its locks and
// the messages behind it, and the stop of the System waits for it. If it ever returns, those messages
// fail or become dead letters.

#ifndef QUERN_RUNTIME_END_BY_FORCE_H_
#define QUERN_RUNTIME_END_BY_FORCE_H_

#include <chrono>
#include <cstddef>

#include "quern/runtime/clock.h"
#include "quern/runtime/grain_id.h"
#include "quern/runtime/status.h"

namespace quern {

class System;

struct ForcedEnd {
  bool abandoned = false;  // a handler has not returned in time
  size_t messages = 0;     // that are left with it, including its own
};

// Ends the activation of a grain in this process, whose handlers have `grace` to return. Thread-safe.
// Suspends a handler, and blocks any other thread.
//   NOT_FOUND  The grain is not active here, or its kind has stateless workers.
StatusOr<ForcedEnd> EndByForce(System& system, const GrainId& grain,
                               Duration grace = std::chrono::seconds(1));

}  // namespace quern

#endif  // QUERN_RUNTIME_END_BY_FORCE_H_
