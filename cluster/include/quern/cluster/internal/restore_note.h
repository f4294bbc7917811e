// A store of states has this record while `quern restore` or `quern migrate` fills it without a
// transaction, and after such a command has failed. Nodes do not start on that store. The data of the
// record describe what is being restored.
//
// Users never include this header. A pure function.

#ifndef QUERN_CLUSTER_INTERNAL_RESTORE_NOTE_H_
#define QUERN_CLUSTER_INTERNAL_RESTORE_NOTE_H_

#include "quern/runtime/grain_id.h"
#include "quern/runtime/internal/state_row.h"

namespace quern::cluster::internal {

inline GrainId RestoreNoteId() { return {quern::internal::kStoreKind, "restoring"}; }

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_INTERNAL_RESTORE_NOTE_H_
