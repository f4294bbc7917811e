// Converts between calls and the arguments and rows of the function apply(). No function does I/O.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_BATCH_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_BATCH_H_

#include <string>
#include <vector>

#include "array.h"
#include "call.h"
#include "connection.h"

namespace quern::postgres {

// The columns of apply(). Only apply_claims() has the last two.
enum Column : uint8_t {
  kNumber = 0,
  kOk = 1,
  kRevision = 2,
  kEpoch = 3,
  kHasRows = 7,
  kWakeAt = 8
};

// Sorts the calls by grain, so that all batches lock their rows in one order and cannot deadlock. Removes
// and returns those whose grain has an earlier call, because a statement can change a row only once.
Calls OrderBatch(Calls& calls);

// Appends the arrays of apply() for ordered calls.
void AppendRecords(const Calls& calls, Arguments& arguments);

inline uint64_t NanosOf(const StoredEvent& event) { return NanosOf(event.time); }

// Returns the result of each call, from the rows of a committed batch.
std::vector<StatusOr<Row>> DecodeBatch(const Calls& calls, const Rows& rows);

Epoch DecodeEpoch(std::string_view bytes);

// Reads the epoch, schema version, marks and data, which begin at `column`.
//   DATA_LOSS  Another program has changed the row.
StatusOr<StoredState> DecodeState(GrainId id, const Rows& rows, int row, int column);

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_BATCH_H_
