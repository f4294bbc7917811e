// Reports a node that sheds or refuses grains for lack of memory. Used by one thread.

#ifndef QUERN_ADMIN_SRC_METHODS_MEMORY_PROBLEM_H_
#define QUERN_ADMIN_SRC_METHODS_MEMORY_PROBLEM_H_

#include <cstdint>
#include <string_view>

#include <absl/strings/str_cat.h>

#include "methods/problem_list.h"
#include "quern/runtime/internal/memory_pressure.h"
#include "quern/runtime/metrics.h"

namespace quern::admin {

inline void CheckMemory(const MetricsSnapshot& metrics, const Problems& problems) {
  namespace runtime = quern::internal;
  const auto value = [&](std::string_view name) {
    return static_cast<uint64_t>(metrics.Value(name));
  };
  const auto pressure = static_cast<runtime::MemoryPressure>(value(runtime::kMemoryPressureMetric));
  if (pressure == runtime::MemoryPressure::kNone) return;
  const bool refuses = pressure == runtime::MemoryPressure::kRefuses;
  problems.Add(refuses ? kCritical : kWarning, "memory_low",
               absl::StrCat("its process uses ", value(runtime::kMemoryUsedMetric) >> 20, " of ",
                            value(runtime::kMemoryLimitMetric) >> 20, " MiB of memory, so ",
                            refuses ? "it refuses new grains" : "idle grains end early"),
               runtime::kMemoryAdvice);
}

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_METHODS_MEMORY_PROBLEM_H_
