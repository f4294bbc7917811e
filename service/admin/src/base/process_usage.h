// Reads what this process and the calling thread have used. Thread-safe.

#ifndef QUERN_ADMIN_SRC_BASE_PROCESS_USAGE_H_
#define QUERN_ADMIN_SRC_BASE_PROCESS_USAGE_H_

#include <cstddef>
#include <optional>

#include "quern/runtime/clock.h"
#include "quern/runtime/internal/process_memory.h"

namespace quern::admin {

Duration ThreadCpuTime();
Duration ProcessCpuTime();
using quern::internal::ResidentBytes;

// Counts the open file descriptors, one by one. Returns 0 without /proc, and nullopt if none is left
// for the count itself.
std::optional<size_t> OpenDescriptors();

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_BASE_PROCESS_USAGE_H_
