// The stacks of runner fibers. A stack is a fixed range of address space above a guard. The kernel
// backs only the pages that a handler touches, and gets them back once the runner is idle.
//
// Under AddressSanitizer a new stack may reuse memory that still carries the marks of an ended
// fiber's last frames. They are cleared here.

#ifndef QUERN_RUNTIME_SRC_MEMORY_FIBER_STACK_H_
#define QUERN_RUNTIME_SRC_MEMORY_FIBER_STACK_H_

#include <boost/context/stack_context.hpp>

#include <cstddef>

#include "quern/runtime/limits.h"

extern "C" [[gnu::weak]] void __sanitizer_start_switch_fiber(void** frames, const void* bottom,
                                                             size_t size);

namespace quern::internal {

// A stack allocator for Boost.Context (its StackAllocator concept).
class FiberStack {
 public:
  // `bytes`: whole pages, without the guard.
  explicit FiberStack(size_t bytes) : bytes_(bytes) {}

  // Throws std::bad_alloc, as Boost.Context requires, if there is no address space or if the
  // process has too many mappings.
  boost::context::stack_context allocate();
  void deallocate(boost::context::stack_context& stack) noexcept;

  // Returns whether the process has room for another fiber that is not a runner. As mappings run
  // out, such fibers are refused first and then all fibers, because malloc() and new threads need
  // mappings too.
  static bool HasRoomForSideFiber();

 private:
  size_t bytes_;
};

// Returns the size of the guard below each stack. It is larger than most frames, so that a handler
// that overflows its stack does not step across the guard into another stack.
size_t GuardBytes(size_t stack_bytes);

// Returns how many mappings this process may have: vm.max_map_count.
size_t MappingsMax();
// Returns how much address space the process may use, or how much memory it may commit at this
// moment if that is less; SIZE_MAX: there is no limit.
size_t MappedBytesMax();

// Returns how many runners each of `workers` may have if the process may have `mappings_max`
// mappings (vm.max_map_count). A stack and its guard are two mappings, and half of all is left for
// everything else. At most kRunnersMax.
constexpr size_t RunnersWithin(size_t mappings_max, size_t workers) {
  const size_t share = mappings_max / 4 / workers;
  return share < kRunnersIdleMax ? kRunnersIdleMax : share < kRunnersMax ? share : kRunnersMax;
}

// Returns the bytes of each stack, in whole pages. `option` is SystemOptions::handler_stack_bytes.
// With 0, the default, `runners` stacks may use half of the address space, and each has at most
// kRunnerStackBytes.
size_t StackBytesFor(size_t option, size_t runners, size_t address_space);

// Returns how many bytes of a runner's stack have been used since it was created or wiped, judged
// by the lowest word that is not zero. `top` is an address in the first frame, `size` the size of
// the stack. Only pages that have memory are read, so the cost depends on what was used. Must run
// on that stack.
size_t StackBytesUsed(const void* top, size_t size);
// The same, and overwrites with zeros what ended frames have left there.
size_t WipeStack(const void* top, size_t size);

// Returns the memory of a suspended fiber's stack to the kernel, except the kKeptStackBytes next to
// its top. All of its frames must lie within these.
void TrimStack(const void* top, size_t size);
inline constexpr size_t kKeptStackBytes = 64 * 1024;

// A fiber's stack, as AddressSanitizer needs to know it.
struct SanitizedStack {
  const void* top = nullptr;  // an address in the first frame
  size_t size = 0;
  bool ended = false;      // it will not be in use again
  void* frames = nullptr;  // the sanitizer's state while another stack is in use
};

// Returns the bounds of a stack of `bytes` whose first frame is at `frame`. That frame may begin in
// the second page of the stack, so the size leaves one page out.
inline SanitizedStack SanitizedStackBelow(const void* frame, size_t bytes) {
  return {.top = static_cast<const char*>(frame) + sizeof(void*), .size = bytes - 4096};
}

// Returns whether the program runs under AddressSanitizer. It is enough that the program is
// compiled for it; Quern need not be.
inline bool UnderAddressSanitizer() { return &__sanitizer_start_switch_fiber != nullptr; }

// Tells AddressSanitizer that this thread switches from one stack to another; null stands for the
// thread's own stack. Without the bounds of the stack in use, an exception there leads to a false
// report. Call it only under the sanitizer.
void NoteSwitch(SanitizedStack* left, const SanitizedStack* entered);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_MEMORY_FIBER_STACK_H_
