#include "scheduler/idle_stack.h"

#include <memory>
#include <new>

#include "memory/fiber_stack.h"
#include "quern/runtime/check.h"
#include "quern/runtime/limits.h"
#include "scheduler/exception_state.h"
#include "scheduler/idle_loop.h"

namespace quern::internal {

IdleStack::IdleStack(IdleLoop& loop) : loop_(loop) {
  for (size_t bytes = kRunnerStackBytes; bytes >= kRunnerStackBytesMin; bytes /= 2) {
    if (Allocate(bytes)) return;
  }
  CheckFailed(__FILE__, __LINE__,
              "no memory for the stack of a worker: raise ulimit -v or vm.max_map_count");
}

IdleStack::~IdleStack() {
  limit_ = nullptr;
  fiber_ = std::move(fiber_).resume();
}

bool IdleStack::Allocate(size_t bytes) {
  try {
    fiber_ = boost::context::fiber(
        std::allocator_arg, FiberStack(bytes),
        [this, bytes](boost::context::fiber&& caller) { return Serve(std::move(caller), bytes); });
  } catch (const std::bad_alloc&) {
    return false;
  }
  return true;
}

boost::context::fiber IdleStack::Serve(boost::context::fiber caller, size_t bytes) {
  ClearInheritedExceptionState();
  SanitizedStack sanitized = SanitizedStackBelow(__builtin_frame_address(0), bytes);
  for (;;) {
    sanitized.ended = limit_ == nullptr;
    if (UnderAddressSanitizer()) NoteSwitch(nullptr, &sanitized);
    if (!sanitized.ended) loop_.Run(*limit_);
    if (UnderAddressSanitizer()) NoteSwitch(&sanitized, nullptr);
    if (sanitized.ended) return caller;
    caller = std::move(caller).resume();
  }
}

}  // namespace quern::internal
