// An Executor runs protocol logic: it is a serial queue of closures with timers. Its closures run
// one at a time, in order of posting (timers in order of their due time, then of arming). The
// production form is the I/O thread of `remoting`; the simulated one runs a thousand nodes in one
// thread and virtual time.
//
//   executor.Post([this] { Tick(); });
//   quern::Executor::TimerId id = executor.PostAfter(2s, [this] { RenewLease(); });
//   executor.Cancel(id);
//
// Thread-safe. A closure must not block.

#ifndef QUERN_RUNTIME_EXECUTOR_H_
#define QUERN_RUNTIME_EXECUTOR_H_

#include <cstdint>
#include <functional>

#include "quern/runtime/clock.h"

namespace quern {

class Executor {
 public:
  using Closure = std::function<void()>;
  using TimerId = uint64_t;  // never 0, never reused

  virtual ~Executor() = default;

  // Runs `closure` behind those that were posted before. After the executor has stopped, the
  // closure is destroyed without running. Thread-safe.
  virtual void Post(Closure closure) = 0;

  // Runs `closure` once, no earlier than `delay` from now. Thread-safe.
  virtual TimerId PostAfter(Duration delay, Closure closure) = 0;

  // Cancels a timer. Returns true if the closure will not run; false if it has run, is running or
  // is unknown. Thread-safe.
  virtual bool Cancel(TimerId id) = 0;

  // Returns false if the caller is known to run beside this executor's closures, which code that is
  // "executor only" must not. Only assertions use it. Thread-safe.
  virtual bool IsCallerSerialized() const { return true; }
};

}  // namespace quern

#endif  // QUERN_RUNTIME_EXECUTOR_H_
