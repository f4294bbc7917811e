// The part of the bound on memory that other modules use (docs/operate/memory.md).
//
// Users never include this header. Thread-safe.

#ifndef QUERN_RUNTIME_INTERNAL_MEMORY_PRESSURE_H_
#define QUERN_RUNTIME_INTERNAL_MEMORY_PRESSURE_H_

#include <cstddef>
#include <string_view>

namespace quern {

class NetworkPort;
class System;

namespace internal {

// A System has these metrics from its first activation on.
inline constexpr std::string_view kMemoryUsedMetric = "quern_memory_used_bytes";
inline constexpr std::string_view kMemoryLimitMetric = "quern_memory_limit_bytes";
inline constexpr std::string_view kMemoryPressureMetric = "quern_memory_pressure";

enum class MemoryPressure { kNone, kSheds, kRefuses };  // the values of that metric

inline constexpr std::string_view kMemoryAdvice =
    "Raise the limit (QUERN_MEMORY_MAX overrides it), or add nodes. If few grains are active, look "
    "at the program's own data, long mailboxes, and a state store in memory.";

// Returns the memory that the process may use now; SIZE_MAX for a stepped System without a bound.
size_t MemoryLimitOf(const System& system);

// Notes that tells in this process wait for a grain that a host has refused for lack of memory. They may be
// what fills the memory, so the System of the port then admits grains as long as its memory does not grow.
void NoteTellsWaitForMemory(NetworkPort& port);

}  // namespace internal
}  // namespace quern

#endif  // QUERN_RUNTIME_INTERNAL_MEMORY_PRESSURE_H_
