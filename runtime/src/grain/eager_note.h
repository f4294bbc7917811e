// The note of an eager grain is an empty record in the system's state store, which says that the grain has
// to return. Unlike the lists in the control plane, it is in each backup and outlives an embedded cluster.
// An activation deletes it under its epoch, and only while it has its lease.
//
// Only on the activation's turn. Both functions suspend.

#ifndef QUERN_RUNTIME_SRC_GRAIN_EAGER_NOTE_H_
#define QUERN_RUNTIME_SRC_GRAIN_EAGER_NOTE_H_

#include "quern/runtime/status.h"

namespace quern::internal {

class Activation;

// Writes the note unless it exists. A lasting refusal of the store is only logged, because the grain
// can run without its note.
//   UNAVAILABLE  The store has not confirmed it.
Status WriteEagerNote(Activation& activation);

// Deletes the note. If that fails, the grain is activated once more than it needs.
void DeleteEagerNote(Activation& activation);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_EAGER_NOTE_H_
