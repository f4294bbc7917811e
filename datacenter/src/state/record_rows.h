// The rows beside a claimed record, for the steps that copy or rewrite it.

#ifndef QUERN_DATACENTER_SRC_STATE_RECORD_ROWS_H_
#define QUERN_DATACENTER_SRC_STATE_RECORD_ROWS_H_

#include <functional>
#include <vector>

#include "state/state_context.h"

namespace quern::datacenter {

using RecordRows = std::vector<quern::internal::StoredRow>;

// A program's store in front of one of Quern's passes on `keeps_rows`, but cannot read rows.
inline bool KeepsRows(StateStore& store, const ClaimedState& state) {
  return state.keeps_rows && store.row_store() != nullptr;
}

// Reads all rows of the claimed revision. Executor only, and `done` runs there.
//   FAILED_PRECONDITION  The record has rows, and the store cannot read them.
void ReadRecordRows(StateContext& context, StateStore& store, const ClaimedState& state,
                    Time deadline, std::function<void(StatusOr<RecordRows>)> done);

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_STATE_RECORD_ROWS_H_
