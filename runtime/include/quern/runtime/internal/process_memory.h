// Reads how much memory this process uses and may use, and returns freed memory to the kernel.
//
// Users never include this header. The functions are thread-safe.

#ifndef QUERN_RUNTIME_INTERNAL_PROCESS_MEMORY_H_
#define QUERN_RUNTIME_INTERNAL_PROCESS_MEMORY_H_

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace quern::internal {

size_t ResidentBytes();  // 0 without /proc

// Makes the allocator return its free pages to the kernel. That may lock the heap, so after each
// call the function rests for some times as long. Returns false if it has done nothing for that reason.
bool ReturnFreedMemory();

struct MemoryReading {
  // Returns true if at least that share of the limit is used.
  bool Reaches(size_t percent) const { return used >= limit / 100 * percent; }

  size_t used = 0;  // resident, without mapped files, which the kernel can drop
  size_t limit = 0;
  std::string_view source = {};  // of the limit, for messages
};

// The limit of the process is the lowest of its cgroups, RLIMIT_AS, RLIMIT_DATA and the memory of the
// machine. Each is reduced by what others use of it, such as other processes or reserved addresses, but
// not below a quarter. Owner only.
class ProcessMemory {
 public:
  // A `memory_max` other than 0 replaces all those limits. `root` precedes the names of files, for tests.
  explicit ProcessMemory(size_t memory_max, std::string root = {})
      : memory_max_(memory_max), root_(std::move(root)) {}

  // While the process is far below its limits, this reads one small file and seldom allocates.
  MemoryReading Read();

 private:
  const size_t memory_max_;
  const std::string root_;
  const std::string statm_ = root_ + "/proc/self/statm";
  std::vector<std::pair<std::string, bool>>
      cgroups_;           // each folder, and whether it is of version 2
  MemoryReading lowest_;  // without what others use
  size_t reads_ = 0;
  size_t reserved_max_ = 0;  // the most addresses that were mapped but not writable
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_PROCESS_MEMORY_H_
