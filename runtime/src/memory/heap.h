// These functions adapt the runtime to the process's malloc. Programs get jemalloc by default
// (cmake/jemalloc.cmake), but the runtime also works on any other allocator: it finds each at run time.
//
// The functions are thread-safe.

#ifndef QUERN_RUNTIME_SRC_MEMORY_HEAP_H_
#define QUERN_RUNTIME_SRC_MEMORY_HEAP_H_

#include <cstddef>

namespace quern::internal {

// Allocate and free the memory of magazines, small actors and their tables. It comes from glibc even if
// the process has jemalloc. Sizes there rise in steps of 16 bytes and not by up to a quarter, and
// magazines avoid the locks. Both allocations return null if there is no memory.
void* TightAllocate(size_t bytes);
void* TightAllocateZeroed(size_t bytes);
void TightFree(void* memory);

// Keeps the calling thread from later reserving many addresses at once. That would use up the room that the memory
// bound has left under RLIMIT_AS.
void PrepareHeapOfThread();

// Returns to the kernel the free pages that jemalloc has kept for long enough. By itself it does so only
// while threads allocate, so an idle process needs periodic calls.
void DecayHeap();

// Returns all of jemalloc's free pages to the kernel, at a cost in proportion to their number. Returns
// false if the process has no jemalloc.
bool PurgeHeap();

// Returns as much free memory to the kernel as the allocator can. It may search and lock the whole heap.
void TrimHeap();

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_MEMORY_HEAP_H_
