// Finds the tables of a kind, and waits for their answers. Thread-safe.

#ifndef QUERN_DURABLE_SRC_PROJECTION_HISTORY_CALLS_H_
#define QUERN_DURABLE_SRC_PROJECTION_HISTORY_CALLS_H_

#include <chrono>
#include <functional>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include <absl/synchronization/mutex.h>

#include "quern/runtime/internal/await_call.h"
#include "quern/runtime/internal/history_tables.h"
#include "quern/runtime/system.h"

namespace quern::projection {

using Sources = std::vector<internal::HistoryTables*>;

// Returns the tables of `store`. If that is null, it takes the store with which the kind is hosted, or
// else that of the System.
//   FAILED_PRECONDITION  It has none. The message names the setting to change.
StatusOr<Sources> SourcesOf(System& system, std::string_view kind, StateStore* store);

// Calls `start` with a callback, and returns what that gets. Suspends a handler, or blocks a plain thread.
//   CANCELLED          The handler is being stopped.
//   DEADLINE_EXCEEDED  The store has not answered, a second after its `timeout`.
template <typename T, typename Start>
StatusOr<T> AwaitTables(System& system, Duration timeout, const Start& start) {
  struct Slot {
    absl::Mutex mutex;
    StatusOr<T> result = absl::DeadlineExceededError("the state store has not answered");
  };
  const auto slot = std::make_shared<Slot>();  // the callback may come after the wait
  const Time deadline =
      TimeAfter(TimeAfter(system.clock().Now(), timeout), std::chrono::seconds(1));
  const bool has_waited =
      internal::AwaitCallIn(system, deadline, [&](const std::function<void()>& wake) {
        start([slot, wake](StatusOr<T> result) {
          {
            const absl::MutexLock lock(&slot->mutex);
            slot->result = std::move(result);
          }
          wake();
        });
      });
  if (!has_waited) return absl::CancelledError("the wait for the state store was cancelled");
  const absl::MutexLock lock(&slot->mutex);
  return std::move(slot->result);
}

}  // namespace quern::projection

#endif  // QUERN_DURABLE_SRC_PROJECTION_HISTORY_CALLS_H_
