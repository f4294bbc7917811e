// The size of the kernel's pages, and the sizes that follow from it. It is 4 KiB on x86-64, and 4, 16
// or 64 KiB on AArch64. A value.

#ifndef QUERN_RUNTIME_SRC_MEMORY_PAGE_SIZE_H_
#define QUERN_RUNTIME_SRC_MEMORY_PAGE_SIZE_H_

#include <unistd.h>

#include <algorithm>
#include <cstddef>

namespace quern::internal {

struct PageSize {
  static PageSize OfKernel() { return {static_cast<size_t>(getpagesize())}; }

  constexpr size_t RoundDown(size_t size) const { return size & ~(bytes - 1); }
  constexpr size_t RoundUp(size_t size) const { return RoundDown(size + bytes - 1); }

  // Returns the size of the guard below a stack of whole pages. Both together have an odd number of
  // pages, so the tops of neighbouring stacks do not compete for the same set of the processor's TLB.
  constexpr size_t GuardOf(size_t stack_bytes) const {
    const size_t guard = std::max(RoundDown(stack_bytes / 16), RoundUp(kProbeDistance));
    return (stack_bytes + guard) / bytes % 2 == 0 ? guard + bytes : guard;
  }

  // The size of the guard that -fstack-clash-protection assumes (GCC's parameter
  // stack-clash-protection-guard-size).
#ifdef __aarch64__
  static constexpr size_t kProbeDistance = 64 * 1024;
#else
  static constexpr size_t kProbeDistance = 4 * 1024;
#endif

  size_t bytes;  // a power of two
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_MEMORY_PAGE_SIZE_H_
