// A stack allocator for Boost.Context that keeps the stacks of a few ended fibers for the next ones.
// Mapping and unmapping a stack takes tens of microseconds, which matters to a fiber per save.
//
// Copies share the kept stacks, because Boost may free a fiber after its worker is gone. For one thread.

#ifndef QUERN_RUNTIME_SRC_MEMORY_REUSED_STACK_H_
#define QUERN_RUNTIME_SRC_MEMORY_REUSED_STACK_H_

#include <array>
#include <cstddef>
#include <memory>

#include "memory/fiber_stack.h"

namespace quern::internal {

class ReusedStack {
 public:
  explicit ReusedStack(size_t bytes) : kept_(std::make_shared<Kept>(bytes)) {}

  boost::context::stack_context allocate() {
    return kept_->count == 0 ? FiberStack(kept_->bytes).allocate() : kept_->stacks[--kept_->count];
  }

  // AddressSanitizer has marked the last frames of a stack, so it gets new ones.
  void deallocate(boost::context::stack_context& stack) noexcept {
    if (kept_->count == kept_->stacks.size() || UnderAddressSanitizer()) {
      return FiberStack(kept_->bytes).deallocate(stack);
    }
    TrimStack(stack.sp, kept_->bytes);
    kept_->stacks[kept_->count++] = stack;
  }

 private:
  struct Kept {
    explicit Kept(size_t stack_bytes) : bytes(stack_bytes) {}
    ~Kept() {
      while (count > 0) FiberStack(bytes).deallocate(stacks[--count]);
    }
    Kept(const Kept&) = delete;
    Kept& operator=(const Kept&) = delete;

    const size_t bytes;
    std::array<boost::context::stack_context, 32> stacks;
    size_t count = 0;
  };

  std::shared_ptr<Kept> kept_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_MEMORY_REUSED_STACK_H_
