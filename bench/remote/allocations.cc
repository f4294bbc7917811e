#include "allocations.h"

#include <atomic>
#include <cerrno>
#include <cstddef>

#include "quern/bench/other_process.h"

namespace {

std::atomic<bool> g_counting = false;
std::atomic<int64_t> g_allocations = 0;

[[maybe_unused]] void* Counted(void* block) {
  if (g_counting.load(std::memory_order_relaxed)) ++g_allocations;
  return block;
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
// A program's own definitions take precedence over those of glibc, which exports second names.
// NOLINTBEGIN: the names are those of the C library
extern "C" {
void* __libc_malloc(size_t);
void* __libc_calloc(size_t, size_t);
void* __libc_realloc(void*, size_t);
void* __libc_memalign(size_t, size_t);

void* malloc(size_t bytes) noexcept { return Counted(__libc_malloc(bytes)); }
void* calloc(size_t count, size_t bytes) noexcept { return Counted(__libc_calloc(count, bytes)); }
void* realloc(void* old, size_t bytes) noexcept { return Counted(__libc_realloc(old, bytes)); }
void* memalign(size_t alignment, size_t bytes) noexcept {
  return Counted(__libc_memalign(alignment, bytes));
}
void* aligned_alloc(size_t alignment, size_t bytes) noexcept { return memalign(alignment, bytes); }
int posix_memalign(void** block, size_t alignment, size_t bytes) noexcept {
  *block = memalign(alignment, bytes);
  return *block == nullptr ? ENOMEM : 0;
}
}
// NOLINTEND
#endif
