// One write of the record of a grain.

#ifndef QUERN_RUNTIME_SRC_GRAIN_RECORD_WRITE_H_
#define QUERN_RUNTIME_SRC_GRAIN_RECORD_WRITE_H_

#include <optional>

#include "quern/runtime/state_store.h"
#include "quern/runtime/status.h"

namespace quern::internal {

class Activation;

// Saves the snapshot, or clears the record if there is none. Fails with the codes of State::Save().
// Suspends.
StatusOr<StateClaim> WriteRecord(Activation& activation, const StateClaim& claim,
                                 std::optional<StateSnapshot> snapshot);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_RECORD_WRITE_H_
