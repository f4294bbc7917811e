#include "memory/fiber_stack.h"

#include <pthread.h>
#include <sys/mman.h>
#include <sys/resource.h>

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <fstream>
#include <iterator>
#include <new>
#include <string>
#include <utility>

#include "memory/page_size.h"
#include "quern/runtime/internal/classic_stream.h"

// Null unless the program runs under AddressSanitizer (sanitizer/common_interface_defs.h).
extern "C" {
[[gnu::weak]] void __sanitizer_finish_switch_fiber(void* frames, const void** old_bottom,
                                                   size_t* old_size);
[[gnu::weak]] void __asan_unpoison_memory_region(const volatile void* address, size_t size);
}

// For functions that read stack memory that belongs to no frame.
#define QUERN_UNCHECKED_STACK __attribute__((noinline, no_sanitize("address", "thread")))

namespace quern::internal {
namespace {

constexpr size_t kBelowThisFrame = 64;  // words for locals, callees and the red zone
constexpr size_t kStride = 8;           // words

size_t WholePages(size_t bytes) { return PageSize::OfKernel().RoundUp(bytes); }

uintptr_t TopOf(const void* in_first_frame) {
  return WholePages(reinterpret_cast<uintptr_t>(in_first_frame));
}

// If the first frame begins in the second page from the top, TopOf() is one page too low. With one
// page added, the result lies inside the stack in both cases; at worst the lowest page is left out.
uintptr_t BottomOf(const void* in_first_frame, size_t size) {
  return TopOf(in_first_frame) - size + PageSize::OfKernel().bytes;
}

// Returns whether the kernel backs all memory with huge pages. The first touch of a large stack
// would then cost two megabytes. From Linux 6.7 on, MAP_STACK prevents that; before, each stack has
// to opt out.
bool HugePagesAlways() {
  std::ifstream file("/sys/kernel/mm/transparent_hugepage/enabled");
  std::string word;
  return file >> word && word == "[always]";
}

// Returns the remembered result of `Read`, which threads that race may each call. A static with an
// initializer has a lock: a child that is forked while a starting worker holds it would wait for ever.
template <auto Read>
size_t KernelSetting() {
  static constinit std::atomic<size_t> known{SIZE_MAX};
  size_t value = known.load(std::memory_order_relaxed);
  if (value == SIZE_MAX) {
    value = Read();
    known.store(value, std::memory_order_relaxed);
  }
  return value;
}

// Returns the lowest page from `from` on that has memory, or `to`.
QUERN_UNCHECKED_STACK uintptr_t LowestResident(uintptr_t from, uintptr_t to) {
  const size_t page = PageSize::OfKernel().bytes;
  unsigned char pages[256];  // small, as it is on the stack being examined
  while (from < to) {
    const size_t count = std::min(std::size(pages), (to - from + page - 1) / page);
    if (mincore(reinterpret_cast<void*>(from), count * page, pages) != 0) return from;
    for (size_t i = 0; i < count; ++i) {
      if ((pages[i] & 1) != 0) return from + i * page;
    }
    from += count * page;
  }
  return to;
}

// Returns the start of the first stride that is not all zero, or `end`.
QUERN_UNCHECKED_STACK uintptr_t* LowestUsed(const void* in_first_frame, size_t size,
                                            const uintptr_t* end) {
  const uintptr_t end_page = PageSize::OfKernel().RoundDown(reinterpret_cast<uintptr_t>(end));
  auto* word =
      reinterpret_cast<uintptr_t*>(LowestResident(BottomOf(in_first_frame, size), end_page));
  for (; word < end; word += kStride) {
    if ((word[0] | word[1] | word[2] | word[3] | word[4] | word[5] | word[6] | word[7]) != 0) break;
  }
  return word;
}

size_t BytesAbove(const uintptr_t* word, const void* in_first_frame) {
  return TopOf(in_first_frame) - reinterpret_cast<uintptr_t>(word);
}

// Returns how much more memory the kernel lets processes commit under vm.overcommit_memory=2, where
// untouched pages count too.
size_t PromisedBytes() {
  int mode = 0;
  if (!(ClassicFile("/proc/sys/vm/overcommit_memory") >> mode) || mode != 2) return SIZE_MAX;
  ClassicFile file("/proc/meminfo");
  size_t limit = 0;
  size_t committed = 0;
  for (std::string key; file >> key;) {
    if (key == "CommitLimit:") file >> limit;
    if (key == "Committed_AS:") file >> committed;
  }
  return limit == 0 ? SIZE_MAX : (limit - std::min(limit, committed)) * 1024;
}

// Shares of the process's mappings that fibers may use, in sixteenths. A stack and its guard are
// two mappings, hence the factor.
constexpr size_t kPartsOfSideFibers = 6 * 2;
constexpr size_t kPartsOfStacks = 7 * 2;

// Counts the stacks of all systems in the process.
std::atomic<size_t> stacks_in_use{0};

bool StacksAreWithin(size_t parts) {
  const size_t mappings_max = KernelSetting<MappingsMax>();
  return 2 * stacks_in_use.load(std::memory_order_relaxed) < mappings_max / 16 * parts;
}

SanitizedStack ReadThreadStack() {
  pthread_attr_t attributes;
  void* bottom = nullptr;
  SanitizedStack stack;
  if (pthread_getattr_np(pthread_self(), &attributes) != 0) return stack;
  pthread_attr_getstack(&attributes, &bottom, &stack.size);
  pthread_attr_destroy(&attributes);
  stack.top = static_cast<char*>(bottom) + stack.size;
  return stack;
}

}  // namespace

size_t MappingsMax() {
  constexpr size_t kKernelDefault = 65530;
  size_t count = 0;
  ClassicFile file("/proc/sys/vm/max_map_count");
  return file >> count ? count : kKernelDefault;
}

size_t MappedBytesMax() {
  size_t bytes = PromisedBytes();
  for (const auto resource : {RLIMIT_AS, RLIMIT_DATA}) {  // both count private mappings
    rlimit limit{};
    if (getrlimit(resource, &limit) == 0) bytes = std::min<size_t>(bytes, limit.rlim_cur);
  }
  return bytes;
}

size_t StackBytesFor(size_t option, size_t runners, size_t address_space) {
  size_t bytes = option;
  if (option == 0) {
    const size_t share = PageSize::OfKernel().RoundDown(address_space / 2 / runners);
    bytes = std::clamp(share, kRunnerStackBytesMin, kRunnerStackBytes);
  }
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
  bytes = std::max(bytes, kSanitizedRunnerStackBytes);  // frames are several times as large
#endif
  return WholePages(bytes);
}

size_t GuardBytes(size_t stack_bytes) { return PageSize::OfKernel().GuardOf(stack_bytes); }

bool FiberStack::HasRoomForSideFiber() { return StacksAreWithin(kPartsOfSideFibers); }

boost::context::stack_context FiberStack::allocate() {
  if (!StacksAreWithin(kPartsOfStacks)) throw std::bad_alloc();
  const size_t guard = GuardBytes(bytes_);
  const size_t size = bytes_ + guard;
  void* const memory = mmap(nullptr, size, PROT_NONE,
                            MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1, 0);
  if (memory == MAP_FAILED) throw std::bad_alloc();
  char* const bottom = static_cast<char*>(memory) + guard;
  if (mprotect(bottom, bytes_, PROT_READ | PROT_WRITE) != 0) {
    munmap(memory, size);
    throw std::bad_alloc();
  }
  if (KernelSetting<HugePagesAlways>() != 0) madvise(bottom, bytes_, MADV_NOHUGEPAGE);
  if (UnderAddressSanitizer()) __asan_unpoison_memory_region(bottom, bytes_);
  boost::context::stack_context stack;
  stack.size = size;
  stack.sp = bottom + bytes_;
  stacks_in_use.fetch_add(1, std::memory_order_relaxed);
  return stack;
}

void FiberStack::deallocate(boost::context::stack_context& stack) noexcept {
  char* const memory = static_cast<char*>(stack.sp) - stack.size;
  // The last frames never return, and their red zones would mark the next mapping at this address.
  if (UnderAddressSanitizer()) __asan_unpoison_memory_region(memory, stack.size);
  munmap(memory, stack.size);
  stacks_in_use.fetch_sub(1, std::memory_order_relaxed);
}

QUERN_UNCHECKED_STACK size_t StackBytesUsed(const void* top, size_t size) {
  const auto* end = static_cast<const uintptr_t*>(__builtin_frame_address(0));
  return BytesAbove(LowestUsed(top, size, end), top);
}

QUERN_UNCHECKED_STACK size_t WipeStack(const void* top, size_t size) {
  const uintptr_t* end =
      static_cast<const uintptr_t*>(__builtin_frame_address(0)) - kBelowThisFrame;
  uintptr_t* lowest = LowestUsed(top, size, end);
  // Volatile: the compiler must not replace the loop by a call of memset.
  for (volatile uintptr_t* word = lowest; word < end; ++word) *word = 0;
  return BytesAbove(lowest, top);
}

void TrimStack(const void* top, size_t size) {
  const uintptr_t bottom = BottomOf(top, size);
  const uintptr_t kept = TopOf(top) - std::min(size, WholePages(kKeptStackBytes));
  if (kept > bottom) madvise(reinterpret_cast<void*>(bottom), kept - bottom, MADV_DONTNEED);
}

// Reports both halves of the switch at once. Boost's own library is not built for the sanitizer,
// and the few frames in between throw nothing.
void NoteSwitch(SanitizedStack* left, const SanitizedStack* entered) {
  static thread_local SanitizedStack own = ReadThreadStack();
  static thread_local void* ended = nullptr;  // the sanitizer's state of a fiber that has ended
  if (left == nullptr) left = &own;
  if (entered == nullptr) entered = &own;
  const void* bottom = static_cast<const char*>(entered->top) - entered->size;
  __sanitizer_start_switch_fiber(&left->frames, bottom, entered->size);
  if (ended != nullptr) {
    __sanitizer_finish_switch_fiber(std::exchange(ended, nullptr), nullptr, nullptr);
    __sanitizer_start_switch_fiber(nullptr, bottom, entered->size);  // frees its state
  }
  __sanitizer_finish_switch_fiber(entered->frames, nullptr, nullptr);
  if (left->ended) ended = left->frames;
}

}  // namespace quern::internal
