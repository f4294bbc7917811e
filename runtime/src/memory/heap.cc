#include "memory/heap.h"

#include <dlfcn.h>
#include <malloc.h>

#include <cstdlib>
#include <string>

// In a static program with jemalloc, strong references would also link glibc's malloc().
#pragma weak malloc_trim

extern "C" {
// NOLINTBEGIN: glibc keeps these names for programs that replace malloc()
[[gnu::weak]] void* __libc_malloc(size_t bytes);
[[gnu::weak]] void* __libc_calloc(size_t count, size_t bytes);
[[gnu::weak]] void __libc_free(void* memory);
// NOLINTEND

// For static programs, in which dlsym() finds nothing.
[[gnu::weak]] int mallctl(const char* name, void* old_value, size_t* old_bytes, void* value,
                          size_t bytes) noexcept;

// The defaults of jemalloc (jemalloc(3), "Tuning"). A program's own definition replaces them, and
// MALLOC_CONF overrides single ones. The memory bound counts resident memory, so free pages stay for one
// second instead of ten, and the first block of an arena must not take a whole huge page.
[[gnu::weak, gnu::visibility("default")]] const char* malloc_conf = "dirty_decay_ms:1000,thp:never";
}

namespace quern::internal {
namespace {

// Unlike a weak reference with some linkers, this also finds a function of a preloaded library.
template <typename Function>
Function* FindFunction(const char* name) {
  return reinterpret_cast<Function*>(dlsym(RTLD_DEFAULT, name));
}

auto* JemallocControl() {
  static auto* const control =
      mallctl != nullptr ? mallctl : FindFunction<decltype(mallctl)>("mallctl");
  return control;
}

bool TellJemalloc(const char* command) {
  auto* const control = JemallocControl();
  return control != nullptr && control(command, nullptr, nullptr, nullptr, 0) == 0;
}

// glibc prepares its heap at the first call, and assumes that no second thread exists yet (malloc/arena.c,
// ptmalloc_init). Behind jemalloc that is not so. Here one thread makes that call, and the others wait.
bool HasGlibcBesideJemalloc() {
  static const bool has_both = [] {
    if (JemallocControl() == nullptr || __libc_malloc == nullptr) return false;
    __libc_free(__libc_malloc(1));
    return true;
  }();
  return has_both;
}

}  // namespace

void* TightAllocate(size_t bytes) {
  return HasGlibcBesideJemalloc() ? __libc_malloc(bytes) : std::malloc(bytes);
}

void* TightAllocateZeroed(size_t bytes) {
  return HasGlibcBesideJemalloc() ? __libc_calloc(1, bytes) : std::calloc(1, bytes);
}

void TightFree(void* memory) { HasGlibcBesideJemalloc() ? __libc_free(memory) : std::free(memory); }

// glibc reserves 64 MiB at a thread's first allocation (malloc/arena.c, new_heap). The steps of jemalloc grow with its
// heap, unless they have a limit (jemalloc(3), arena.<i>.retain_grow_limit).
void PrepareHeapOfThread() {
  TightFree(TightAllocate(1));
  auto* const control = JemallocControl();
  unsigned arena = 0;
  size_t arena_bytes = sizeof arena;
  if (control == nullptr || control("thread.arena", &arena, &arena_bytes, nullptr, 0) != 0) return;
  size_t step_max = size_t{4} << 20;
  const std::string name = "arena." + std::to_string(arena) + ".retain_grow_limit";
  control(name.c_str(), nullptr, nullptr, &step_max, sizeof step_max);
}

// 4096 is MALLCTL_ARENAS_ALL.
void DecayHeap() { TellJemalloc("arena.4096.decay"); }

bool PurgeHeap() { return TellJemalloc("arena.4096.purge"); }

// A process may have loaded several allocators.
void TrimHeap() {
  static auto* const trim_tcmalloc = FindFunction<void()>("MallocExtension_ReleaseFreeMemory");
  static auto* const trim_mimalloc = FindFunction<void(bool)>("mi_collect");
  TellJemalloc("thread.tcache.flush");  // its blocks would keep their pages
  PurgeHeap();
  if (trim_tcmalloc != nullptr) trim_tcmalloc();
  if (trim_mimalloc != nullptr) trim_mimalloc(/*force=*/true);
  (void)HasGlibcBesideJemalloc();  // prepares glibc's heap
  if (malloc_trim != nullptr) malloc_trim(0);
}

}  // namespace quern::internal
