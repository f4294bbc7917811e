// Measures whether the number of stored grains matters on PostgreSQL. For one thread.

#ifndef QUERN_BENCH_SAVES_LARGE_STORE_H_
#define QUERN_BENCH_SAVES_LARGE_STORE_H_

#include <string>

#include "table.h"

namespace quern::bench {

// Prints the rate of saves and the memory of the node and of a backup, with one and with ten million stored
// grains. `tool` is the program `quern`.
void MeasureLargeStore(const Table& table, const std::string& tool);

}  // namespace quern::bench

#endif  // QUERN_BENCH_SAVES_LARGE_STORE_H_
