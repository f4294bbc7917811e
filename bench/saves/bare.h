// Measures the stores without Quern's runtime: synced writes of 500 bytes to 10,240 records. Each function
// prints a row, and returns its rate. For one thread.

#ifndef QUERN_BENCH_SAVES_BARE_H_
#define QUERN_BENCH_SAVES_BARE_H_

#include <cstdint>
#include <string>
#include <vector>

#include "local_postgres.h"
#include "table.h"

namespace quern::bench {

double MeasureBareSqlite(const Table& table);
double MeasureBareNats(const Table& table, const std::string& url);

// Updates ranges of integer keys with values that the server makes: the most that it can do.
double MeasurePgbench(const Table& table, const postgres::LocalPostgres& server);

// Sends the statement of PostgresStateStore, whose tables must exist, in full batches. The records are those
// of `cluster` with the keys 1, 1 + stride and so on.
double MeasureBareStatement(const Table& table, const postgres::LocalPostgres& server,
                            const std::string& cluster, int64_t stride = 1);

// Runs psql or pgbench, and returns its output.
std::vector<std::string> RunPostgresTool(const postgres::LocalPostgres& server,
                                         const std::string& name, std::vector<std::string> words);

}  // namespace quern::bench

#endif  // QUERN_BENCH_SAVES_BARE_H_
