// A counter of the calls of malloc and its relatives, by all threads and libraries of this process.

#ifndef QUERN_BENCH_REMOTE_ALLOCATIONS_H_
#define QUERN_BENCH_REMOTE_ALLOCATIONS_H_

#include <cstdint>

namespace quern::bench {

// Returns the allocations since the first call. Before it, the counter costs one branch. Dies if
// the counter misses an allocation, as in a build without QUERN_COUNT_ALLOCATIONS. Thread-safe.
int64_t Allocations();

}  // namespace quern::bench

#endif  // QUERN_BENCH_REMOTE_ALLOCATIONS_H_
