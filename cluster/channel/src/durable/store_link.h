// The ways to a DurableStore from code that may outlive it, and from code that waits.

#ifndef QUERN_CHANNEL_SRC_DURABLE_STORE_LINK_H_
#define QUERN_CHANNEL_SRC_DURABLE_STORE_LINK_H_

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/functional/function_ref.h>
#include <absl/synchronization/mutex.h>

#include "quern/channel/durable_store.h"
#include "quern/runtime/internal/cause.h"
#include "wait/event_count.h"

namespace quern::durable {

// A reference to a store that its hub gives up when it stops. Callbacks share the link and never the
// store, so none of them can destroy the store on the store's own thread. Thread-safe.
class StoreLink {
 public:
  explicit StoreLink(std::shared_ptr<DurableStore> store)
      : clock_(store->clock()), store_(std::move(store)) {}

  // Calls `use` with the store, unless the link is closed.
  void With(absl::FunctionRef<void(DurableStore&)> use) {
    const absl::MutexLock lock(&mutex_);
    if (store_ != nullptr) use(*store_);
  }

  // Runs `closure` on the store's thread, unless the link is closed.
  void After(Duration delay, std::function<void()> closure) {
    With([&](DurableStore& store) { store.After(delay, std::move(closure)); });
  }

  // Return the store's time. They are for the store's thread.
  Time Now() const { return clock_.Now(); }
  WallTime WallNow() const { return clock_.WallNow(); }

  // Gives up the store. Blocks the thread if that destroys it.
  void Close() {
    std::shared_ptr<DurableStore> store;
    const absl::MutexLock lock(&mutex_);
    store.swap(store_);
  }

 private:
  const Clock& clock_;
  absl::Mutex mutex_;
  std::shared_ptr<DurableStore> store_ ABSL_GUARDED_BY(mutex_);
};

// Passes a callback to `start`, and waits for its result, or returns CANCELLED. If the callback is
// destroyed without a call, the result is UNAVAILABLE; after `timeout` it is DEADLINE_EXCEEDED.
template <typename Result, typename Start>
Result AwaitStore(const channel::WaitContext& context, Start start,
                  Duration timeout = Duration::max()) {
  struct Slot {
    void Fill(Result value) {
      if (filled) return;
      result = std::move(value);
      filled = true;  // publishes `result`
      changes.NotifyAll();
    }
    std::optional<Result> result;
    std::atomic<bool> filled{false};
    channel::EventCount changes;
  };
  const auto slot = std::make_shared<Slot>();
  {
    const std::shared_ptr<Slot> filler(slot.get(), [slot](Slot*) {
      slot->Fill(internal::StopError("the hub of the durable store has stopped"));
    });
    start([filler](Result result) { filler->Fill(std::move(result)); });
  }
  const auto end = slot->changes.Await(context, context.DeadlineAfter(timeout),
                                       [&] { return slot->filled.load(); });
  if (end == channel::WaitEnd::kTimedOut) {
    return absl::DeadlineExceededError("there was no answer in time, so the outcome is unknown");
  }
  if (end != channel::WaitEnd::kWoken) return channel::CancelledWait();
  return *std::move(slot->result);
}

}  // namespace quern::durable

#endif  // QUERN_CHANNEL_SRC_DURABLE_STORE_LINK_H_
