// The runtime's waiting primitive as a table of functions, for libraries that also work without the
// runtime and cannot afford the allocations of AwaitCall(). Users never include this header.
//
// The contract is that of scheduler/waiter.h.

#ifndef QUERN_RUNTIME_INTERNAL_RUNTIME_WAITS_H_
#define QUERN_RUNTIME_INTERNAL_RUNTIME_WAITS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>

#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern::internal {

// Room for one waiter on the stack of its fiber.
struct WaiterMemory {
  alignas(void*) std::byte bytes[128];
};

// An object that lives until its handler has ended.
struct HandlerLocal {
  virtual ~HandlerLocal() = default;

  Status failure;  // the error or the exception of the handler, for the destructor
};

struct RuntimeWaits {
  enum class End : uint8_t { kWoken, kTimedOut, kCancelled };

  bool on_fiber;  // false on the thread that drives a StepSystem
  Time (*now)();  // reads the clock of the caller's System, which `wait` follows
  void (*construct)(WaiterMemory& waiter);
  // `slack` is the number of short steps that the waker can take before it needs the caller again. A
  // caller that spins continues about that much later, so that both work in batches.
  End (*wait)(WaiterMemory& waiter, Time deadline, bool cancellable, size_t slack);
  void (*wake)(WaiterMemory& waiter);
  void (*destroy)(WaiterMemory& waiter);
  // Notes that the calling handler sends something, so its caller no longer gets UNAVAILABLE.
  // Then does what `await_saves` does.
  Status (*begin_effect)();
  // Waits for the saves that the calling grain has begun (State::SaveSoon), and returns their failure.
  Status (*await_saves)();
  // Returns true if such a wait would store the changes of a call with an idempotency key without its
  // reply. `after_saves` then runs an effect when those saves are confirmed, and drops it if they fail.
  bool (*awaits_reply)();
  void (*after_saves)(std::function<void()> effect);
  // Returns the place of the calling handler's HandlerLocal, or null outside of a handler.
  std::unique_ptr<HandlerLocal>* (*handler_local)();
};

// Returns the table on a worker and on the thread that drives a StepSystem, and null elsewhere.
const RuntimeWaits* WaitsOfCaller();

// Notes the result of an operation that has an effect only if it succeeds, such as a request for a lock.
// After an effect, the caller of the running handler no longer gets UNAVAILABLE. It needs the runtime.
void NoteEffectIfOk(const Status& result);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_RUNTIME_WAITS_H_
