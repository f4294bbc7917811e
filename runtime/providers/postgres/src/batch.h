// Converts between calls and the arguments and rows of the function apply(). No function does I/O.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_BATCH_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_BATCH_H_

#include <string>
#include <vector>

#include "call.h"
#include "connection.h"

namespace quern::postgres {

inline constexpr char kApply[] = "SELECT * FROM {schema}.apply($1,$2,$3,$4,$5,$6,$7,$8,$9,$10)";

// Sorts the calls by grain, so that all batches lock their rows in one order and cannot deadlock. Removes
// and returns those whose grain has an earlier call, because a statement can change a row only once.
Calls OrderBatch(Calls& calls);

// Returns the arguments for ordered calls of one operation.
std::vector<std::string> EncodeBatch(const std::string& cluster, const Calls& calls);

// Returns the result of each call, from the rows of a committed batch.
std::vector<StatusOr<Row>> DecodeBatch(const Calls& calls, const Rows& rows);

// Reads the epoch, schema version, marks and data, which begin at `column`.
//   DATA_LOSS  Another program has changed the row.
StatusOr<StoredState> DecodeState(GrainId id, const Rows& rows, int row, int column);

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_BATCH_H_
