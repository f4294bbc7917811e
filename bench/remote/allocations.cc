#include "allocations.h"

#include <dlfcn.h>

#include <atomic>
#include <cerrno>
#include <cstddef>

#include "quern/bench/other_process.h"

namespace {

std::atomic<bool> g_counting = false;
std::atomic<int64_t> g_allocations = 0;

template <auto kFunction, typename... Arguments>
void* Counted(const char* name, Arguments... arguments) {
  static const auto next = reinterpret_cast<decltype(kFunction)>(dlsym(RTLD_NEXT, name));
  if (g_counting.load(std::memory_order_relaxed)) ++g_allocations;
  return next(arguments...);
}

}  // namespace

int64_t quern::bench::Allocations() {
  if (!g_counting.exchange(true)) {
    void* volatile probe = ::operator new(1);
    ::operator delete(probe);
    if (g_allocations == 0) Die("cannot count allocations: this program uses another malloc");
  }
  return g_allocations;
}

#ifdef QUERN_COUNT_ALLOCATIONS
// A program's own definitions take precedence. These pass each call on to the allocator that the program
// would have without them, which also provides free().
// NOLINTBEGIN: the names are those of the C library
extern "C" {
void* malloc(size_t bytes) noexcept { return Counted<malloc>("malloc", bytes); }
// The runtime takes the blocks for its magazines from here.
void* __libc_malloc(size_t bytes) { return Counted<__libc_malloc>("__libc_malloc", bytes); }
void* calloc(size_t count, size_t bytes) noexcept {
  return Counted<calloc>("calloc", count, bytes);
}
void* realloc(void* old, size_t bytes) noexcept { return Counted<realloc>("realloc", old, bytes); }
void* memalign(size_t alignment, size_t bytes) noexcept {
  return Counted<memalign>("memalign", alignment, bytes);
}
void* aligned_alloc(size_t alignment, size_t bytes) noexcept { return memalign(alignment, bytes); }
int posix_memalign(void** block, size_t alignment, size_t bytes) noexcept {
  *block = memalign(alignment, bytes);
  return *block == nullptr ? ENOMEM : 0;
}
}
// NOLINTEND
#endif
