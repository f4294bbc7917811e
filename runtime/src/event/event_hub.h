// The subscribers of an event stream, with the event types erased. The stream and all subscriptions
// share the hub, so they may be destroyed in any order. Thread-safe. A publisher takes the lock once, and
// holds none while a subscriber takes an event.

#ifndef QUERN_RUNTIME_SRC_EVENT_EVENT_HUB_H_
#define QUERN_RUNTIME_SRC_EVENT_EVENT_HUB_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "event/audience.h"
#include "event/event_sinks.h"
#include "event/fan_out.h"
#include "event/sink_list.h"
#include "quern/runtime/event_stream.h"
#include "quern/runtime/status.h"

namespace quern::internal {

class EventHub : public EventHubFlags {
 public:
  explicit EventHub(size_t subscriptions_max) : subscriptions_max_(subscriptions_max) {}

  // Adds a subscription, which End() must end.
  //   RESOURCE_EXHAUSTED  there are `subscriptions_max`
  //   UNAVAILABLE         the system has stopped
  Status Add(const EventType& type, EventSink& sink);
  // Ends a subscription. Blocks the thread while a publisher is in it. Its filter and callback do not run
  // afterwards, even for a publisher that has begun already. Its actor gets only what an Audience holds.
  void End(std::shared_ptr<EventSink> sink);
  // Passes the event to all subscribers of its type. Returns false if there are also subscriptions to
  // a different type with the same name (type_twin.h).
  bool Deliver(const EventType& type, FanOut& out);
  // Returns the subscribers of a type as an Audience, or null if they cannot be one.
  CellPtr<Audience> AudienceOf(const EventType& type);
  void Close();

 private:
  struct Entry {
    const EventType* type;
    SinkList sinks = {};
    size_t taking_chains = 0;         // the sinks with takes_chains()
    CellPtr<Audience> audience = {};  // made when first needed; any change of `sinks` drops it
  };

  // Returns a reader that has begun with `sinks`.
  SinkReader* BeginReading(const SinkList& sinks) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Keeps further publishers out of a sink. Returns the readers that may still be in it. Idempotent.
  std::vector<const SinkReader*> Remove(EventSink& sink);
  void NoteWanted() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const size_t subscriptions_max_;
  absl::Mutex mutex_;
  std::vector<Entry> entries_ ABSL_GUARDED_BY(mutex_);  // there are few types
  // As many as have ever been busy at once. None is freed, because End() reads them without the lock.
  std::vector<std::unique_ptr<SinkReader>> readers_ ABSL_GUARDED_BY(mutex_);
  // The sinks for whose publishers End() could not wait.
  std::vector<std::shared_ptr<EventSink>> left_at_exit_ ABSL_GUARDED_BY(mutex_);
  size_t count_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t last_serial_ ABSL_GUARDED_BY(mutex_) = 0;
  bool closed_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_EVENT_EVENT_HUB_H_
