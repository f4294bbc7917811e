// An EventCount lets fibers and plain threads wait until a condition holds. The code that changes
// the condition calls NotifyAll() afterwards, which costs one atomic instruction while nothing waits.
//
// Thread-safe. It must outlive the calls of both functions.

#ifndef QUERN_CHANNEL_SRC_WAIT_EVENT_COUNT_H_
#define QUERN_CHANNEL_SRC_WAIT_EVENT_COUNT_H_

#include <atomic>
#include <cstdint>

#include <absl/functional/function_ref.h>

#include "wait/intrusive_list.h"
#include "wait/parker.h"
#include "wait/spin_lock.h"

namespace quern::channel {

class EventCount {
 public:
  // Waits until `ready()`, which is tried at once and after each notification. It takes the locks
  // that it needs itself; the caller holds none.
  WaitEnd Await(const WaitContext& context, Time deadline, absl::FunctionRef<bool()> ready,
                bool cancellable = true);

  // Makes all waiting callers try their condition again. Never waits.
  void NotifyAll();

 private:
  struct Sleeper : ListNode {
    explicit Sleeper(const WaitContext& context) : parker(context) {}
    Parker parker;
    bool notified = false;
  };

  void Leave(Sleeper& sleeper);

  std::atomic<uint32_t> count_{0};  // of sleepers_
  SpinLock lock_;
  IntrusiveList<Sleeper> sleepers_ ABSL_GUARDED_BY(lock_);
};

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_WAIT_EVENT_COUNT_H_
