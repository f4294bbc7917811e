// Reads how much memory the allocator has handed out.

#ifndef QUERN_TESTS_RUNTIME_HEAP_BYTES_H_
#define QUERN_TESTS_RUNTIME_HEAP_BYTES_H_

#include <dlfcn.h>
#include <malloc.h>

#include <cstddef>
#include <cstdint>

namespace quern {

// Adds the figures of jemalloc and glibc. Returns 0 under a sanitizer.
inline size_t HeapBytes() {
  size_t allocated = 0;
  using Control = int (*)(const char*, void*, size_t*, void*, size_t);
  if (const auto control = reinterpret_cast<Control>(dlsym(RTLD_DEFAULT, "mallctl"))) {
    uint64_t epoch = 1;  // writing it refreshes the statistics
    size_t length = sizeof(allocated);
    control("thread.tcache.flush", nullptr, nullptr, nullptr, 0);
    control("epoch", nullptr, nullptr, &epoch, sizeof(epoch));
    control("stats.allocated", &allocated, &length, nullptr, 0);
  }
  const struct mallinfo2 heap = mallinfo2();
  return allocated + heap.uordblks + heap.hblkhd;
}

}  // namespace quern

#endif  // QUERN_TESTS_RUNTIME_HEAP_BYTES_H_
