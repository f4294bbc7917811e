// Memory statistics of this process, from the kernel and from malloc.

#ifndef QUERN_BENCH_PROCESS_H_
#define QUERN_BENCH_PROCESS_H_

#include <cstdint>

namespace quern::bench {

// Returns the resident memory without files, a multiple of the page size.
int64_t ResidentBytes();
// Returns the maximum of the resident memory so far.
int64_t ResidentBytesMax();
// Returns the memory that malloc has handed out. Locks each of its arenas in turn.
int64_t HeapBytes();

}  // namespace quern::bench

#endif  // QUERN_BENCH_PROCESS_H_
