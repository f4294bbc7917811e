// Converts between calls and the arguments and rows of the function apply(). No function does I/O.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_BATCH_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_BATCH_H_

#include <string>
#include <vector>

#include "call.h"
#include "connection.h"

namespace quern::postgres {

inline constexpr char kApply[] = "SELECT * FROM {schema}.apply($1,$2,$3,$4,$5,$6,$7,$8,$9,$10)";
// The same for claims, with a last column that says whether the cluster has JSON or events.
inline constexpr char kApplyAndProbe[] =
    "SELECT * FROM {schema}.apply($1,$2,$3,$4,$5,$6,$7,$8,$9,$10) a, (SELECT "
    "(SELECT true FROM {schema}.grain_json WHERE cluster = $1 ORDER BY kind LIMIT 1) OR "
    "(SELECT true FROM {schema}.grain_event WHERE cluster = $1 ORDER BY kind LIMIT 1)) p";
inline constexpr int kProbeColumn = 7;
// The same for writes, with the arguments of AppendHistories().
inline constexpr char kWriteAll[] =
    "SELECT * FROM "
    "{schema}.write_all($1,$2,$3,$4,$5,$6,$7,$8,$9,$10,$11,$12,$13,$14,$15,$16,$17,$18,$19)";

// Sorts the calls by grain, so that all batches lock their rows in one order and cannot deadlock. Removes
// and returns those whose grain has an earlier call, because a statement can change a row only once.
Calls OrderBatch(Calls& calls);

// Returns the arguments for ordered calls of one operation.
std::vector<std::string> EncodeBatch(const std::string& cluster, const Calls& calls);
// Appends the arguments with their JSON and events.
void AppendHistories(const Calls& calls, std::vector<std::string>& arguments);

inline uint64_t NanosOf(const StoredEvent& event) {
  return static_cast<uint64_t>(event.time.time_since_epoch().count());
}

// Returns the result of each call, from the rows of a committed batch.
std::vector<StatusOr<Row>> DecodeBatch(const Calls& calls, const Rows& rows);

// Reads the epoch, schema version, marks and data, which begin at `column`.
//   DATA_LOSS  Another program has changed the row.
StatusOr<StoredState> DecodeState(GrainId id, const Rows& rows, int row, int column);

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_BATCH_H_
