// Measures the stores without Quern's runtime: synced writes of 500 bytes to 10,240 records. Each function
// prints its runs. For one thread.

#ifndef QUERN_BENCH_SAVES_BARE_H_
#define QUERN_BENCH_SAVES_BARE_H_

#include <cstdint>
#include <string>
#include <vector>

#include "local_postgres.h"
#include "table.h"

namespace quern::bench {

void MeasureBareSqlite(const Table& table);
void MeasureBareNats(const Table& table, const std::string& url);

// Updates ranges of integer keys with values that the server makes: the most that it can do.
void MeasurePgbench(const Table& table, const postgres::LocalPostgres& server);

// Sends the statement of PostgresStateStore, whose tables must exist, in full batches. The records are those
// of `cluster` with the keys 1, 1 + stride and so on.
void MeasureBareStatement(const Table& table, const postgres::LocalPostgres& server,
                          const std::string& cluster, int64_t stride = 1,
                          const std::string& title = "PostgreSQL");

// Runs psql or pgbench, and returns its output.
std::vector<std::string> RunPostgresTool(const postgres::LocalPostgres& server,
                                         const std::string& name, std::vector<std::string> words);

}  // namespace quern::bench

#endif  // QUERN_BENCH_SAVES_BARE_H_
