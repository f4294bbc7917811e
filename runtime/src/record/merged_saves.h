// Makes one write of several saves that wait. Pure functions.

#ifndef QUERN_RUNTIME_SRC_RECORD_MERGED_SAVES_H_
#define QUERN_RUNTIME_SRC_RECORD_MERGED_SAVES_H_

#include "quern/runtime/state_store.h"

namespace quern::internal {

// Moves the events and the changes of rows from `earlier` in front of those of `later`, whose record
// replaces it. A row may then have several changes.
void MergeSaves(StateSnapshot& earlier, StateSnapshot& later);

// Leaves one change per row.
void KeepLastChanges(RowWrite& write);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_RECORD_MERGED_SAVES_H_
