// The events that the runtime publishes on the event stream (event_stream.h). They are plain
// values: subscribe to their types, or list them in an actor's Api as messages.
//
//   auto stops = system.events().Subscribe<quern::ActorStopped>().value();
//   greeter.Stop();
//   std::cout << stops.Next().value().path << "\n";  // "/greeter"
//
// `path` is the path of the actor, `actor_class` the name of its class as the compiler writes it,
// `at` the time on the system's clock.

#ifndef QUERN_RUNTIME_LIFECYCLE_EVENTS_H_
#define QUERN_RUNTIME_LIFECYCLE_EVENTS_H_

#include <string>

#include "quern/runtime/clock.h"
#include "quern/runtime/epoch.h"
#include "quern/runtime/grain_id.h"
#include "quern/runtime/status.h"

namespace quern {

// OnStart has returned; messages are handled from now on.
struct ActorStarted {
  std::string path;
  std::string actor_class;
  Time at;
};

// The actor was asked to stop, failed too often or was passivated. The object is destroyed, and the
// messages in its mailbox are dead letters.
struct ActorStopped {
  std::string path;
  std::string actor_class;
  Time at;
};

// A constructor, hook or handler failed. The next event says what follows.
struct ActorFailed {
  std::string path;
  std::string actor_class;
  Status why;
  Time at;
};

// The actor runs again with a new object, after a failure or on request.
struct ActorRestarted {
  std::string path;
  std::string actor_class;
  Time at;
};

// The actor handles nothing until it is resumed, restarted or stopped.
struct ActorSuspended {
  std::string path;
  std::string actor_class;
  Status why;
  Time at;
};

// The actor handles messages again.
struct ActorResumed {
  std::string path;
  std::string actor_class;
  Time at;
};

// No rule of the supervisor matches a failure, so the actor restarts, the documented default.
struct ActorUnsupervised {
  std::string path;
  std::string actor_class;
  Status why;
  Time at;
};

// The actor was idle, or has reached its message count. It stops, and ActorStopped follows. Its
// name is taken until then, so spawn a successor on ActorStopped.
struct ActorPassivated {
  std::string path;
  std::string actor_class;
  Time at;
};

// The system has more actors than its eviction limit, and this one was chosen to stop.
struct ActorEvicted {
  std::string path;
  std::string actor_class;
  Time at;
};

// OnActivate has returned OK.
struct GrainActivated {
  GrainId id;
  Epoch epoch;
  Time at;
};

// The activation failed. All callers that waited are answered with `why`; the next call tries
// again.
struct GrainActivationFailed {
  GrainId id;
  Status why;
  Time at;
};

// OnDeactivate has run, with this `why`.
struct GrainDeactivated {
  GrainId id;
  Epoch epoch;
  Status why;
  Time at;
};

// A handler has held its worker for SystemOptions::watchdog_after. Handlers that wait on that
// worker, and its timers, are delayed.
struct WorkerHeld {
  std::string path;     // "" if no turn was running
  std::string message;  // "" in a hook, or in a function of PipeTo()
  int worker = 0;
  Duration held{};
  std::string stack;  // one line per frame, the innermost first; may be empty
  Time at;
};

}  // namespace quern

#endif  // QUERN_RUNTIME_LIFECYCLE_EVENTS_H_
