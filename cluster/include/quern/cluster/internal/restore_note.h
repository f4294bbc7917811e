// A store of states has this record while `quern restore` or `quern migrate` fills it without a
// transaction, and after such a command has failed. Nodes do not start on that store. The data of the
// record describe what is being restored. `quern migrate` also leaves it in its source, whose states are
// outdated from then on; nodes of each version know that record.
//
// Users never include this header. Pure functions.

#ifndef QUERN_CLUSTER_INTERNAL_RESTORE_NOTE_H_
#define QUERN_CLUSTER_INTERNAL_RESTORE_NOTE_H_

#include <string>
#include <string_view>

#include "quern/runtime/grain_id.h"
#include "quern/runtime/internal/state_row.h"

namespace quern::cluster::internal {

inline GrainId RestoreNoteId() { return {quern::internal::kStoreKind, "restoring"}; }

// The note in the source of a migration is this, followed by the target.
inline constexpr std::string_view kMovedNoteStart = "states that have moved to ";

// Returns the rest of a sentence about a store that has this note.
inline std::string RestoreNoteProblem(const std::string& note) {
  if (!note.starts_with(kMovedNoteStart)) {
    return " is incomplete, because a restore of " + note +
           " has not finished: repeat that quern restore, quern migrate or import";
  }
  return " is outdated, because quern migrate has moved its states to " +
         note.substr(kMovedNoteStart.size()) +
         ": use that store, or move them back with quern migrate --replace";
}

// A cluster that has become a datacenter leaves this record instead if its store is the global one from then on.
inline GrainId BecameGlobalNoteId() { return {quern::internal::kStoreKind, "global"}; }

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_INTERNAL_RESTORE_NOTE_H_
