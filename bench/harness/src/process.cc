#include "quern/bench/process.h"

#include <malloc.h>
#include <sys/resource.h>
#include <unistd.h>

#include <fstream>

// Each is null unless the program has its allocator. A static program cannot have both.
#pragma weak mallinfo2
// NOLINTNEXTLINE(readability-identifier-naming): jemalloc's name
extern "C" [[gnu::weak]] int mallctl(const char* name, void* old_value, size_t* old_bytes,
                                     void* value, size_t bytes) noexcept;

namespace quern::bench {

int64_t ResidentBytes() {
  int64_t total = 0;
  int64_t resident = 0;
  int64_t of_files = 0;  // pages of code, which the kernel maps in batches of its own choice
  std::ifstream("/proc/self/statm") >> total >> resident >> of_files;
  return (resident - of_files) * sysconf(_SC_PAGESIZE);
}

int64_t ResidentBytesMax() {
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  return int64_t{usage.ru_maxrss} * 1024;
}

int64_t HeapBytes() {
  size_t bytes = 0;
  if (mallctl != nullptr) {
    uint64_t epoch = 1;  // writing it refreshes the statistics
    size_t length = sizeof(bytes);
    mallctl("epoch", nullptr, nullptr, &epoch, sizeof(epoch));
    mallctl("stats.allocated", &bytes, &length, nullptr, 0);
  }
  if (mallinfo2 != nullptr) {
    const struct mallinfo2 info = mallinfo2();
    bytes += info.uordblks + info.hblkhd;
  }
  return static_cast<int64_t>(bytes);
}

}  // namespace quern::bench
