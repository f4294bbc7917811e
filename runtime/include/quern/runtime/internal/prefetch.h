// The processor's instructions that load memory ahead of its use. Users never include this header.

#ifndef QUERN_RUNTIME_INTERNAL_PREFETCH_H_
#define QUERN_RUNTIME_INTERNAL_PREFETCH_H_

namespace quern::internal {

// Prefetch a cache line for reading or for writing; the latter makes it exclusive to this core. Any
// address is allowed: invalid ones are ignored, as is an instruction that the processor lacks.
#if defined(__x86_64__)
// Inline assembly instead of the builtin: GCC considers a function that only prefetches free of
// effects and removes its calls.
inline void PrefetchToRead(const void* address) {
  asm volatile("prefetcht0 %0" : : "m"(*static_cast<const char*>(address)));
}
inline void PrefetchToWrite(const void* address) {
  asm volatile("prefetchw %0" : : "m"(*static_cast<const char*>(address)));
}
#else
inline void PrefetchToRead(const void* address) { __builtin_prefetch(address, /*rw=*/0); }
inline void PrefetchToWrite(const void* address) { __builtin_prefetch(address, /*rw=*/1); }
#endif

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_PREFETCH_H_
