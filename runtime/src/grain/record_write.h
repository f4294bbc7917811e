// One write of an activation to its store. Every save and clear of a grain takes this way, also those of its
// further records. It belongs to the fiber that has constructed it.

#ifndef QUERN_RUNTIME_SRC_GRAIN_RECORD_WRITE_H_
#define QUERN_RUNTIME_SRC_GRAIN_RECORD_WRITE_H_

#include <cstddef>
#include <optional>

#include "grain/store_call.h"
#include "quern/runtime/state_store.h"

namespace quern::internal {

class RecordWrite {
 public:
  // Moves the snapshot to the store, or clears the record if it is null. Suspends as a StoreCall does.
  RecordWrite(Activation& activation, const StateClaim& claim, StateSnapshot* snapshot,
              bool joins = false);

  // Call it once. Fails with the codes of State::Save(). Suspends.
  StatusOr<StateClaim> Await();

 private:
  Activation& activation_;
  Status refused_;
  std::optional<StoreCall<StateClaim>> call_;  // unless it is refused
  // The value does not show its marks, so the error of a state that is too large names them.
  size_t marks_ = 0;
  size_t marks_bytes_ = 0;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_RECORD_WRITE_H_
