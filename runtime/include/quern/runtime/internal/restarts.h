// The ways in which Quern's own modules take part in the restarts of an actor. Users never include
// this header. Thread-safe.

#ifndef QUERN_RUNTIME_INTERNAL_RESTARTS_H_
#define QUERN_RUNTIME_INTERNAL_RESTARTS_H_

#include <memory>

namespace quern {
struct SpawnOptions;
struct SystemOptions;
}  // namespace quern

namespace quern::internal {

class Cell;

// Lifts the limits of starts and restarts that the program has left at their defaults. It is for
// actors that nothing would replace.
void KeepRunning(const SystemOptions& system, SpawnOptions* options);

// Lifts the default limit of restarts for an actor of this process that works off reliable messages, and
// shortens its backoff, so that a few bad messages do not delay all others. Ignores other cells.
void KeepRunning(Cell& worker);

// Returns the place in which the old object of the calling actor leaves its feeds to the new one, or
// null unless the caller is an actor that restarts. It is emptied when the actor runs again or ends.
std::shared_ptr<void>* KeptOverRestart();

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_RESTARTS_H_
