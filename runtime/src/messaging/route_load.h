// A RouteLoad counts the messages that a router has sent to one routee and that have not ended, for
// Routing::kLeastMailbox. Their envelopes share it. Thread-safe.

#ifndef QUERN_RUNTIME_SRC_MESSAGING_ROUTE_LOAD_H_
#define QUERN_RUNTIME_SRC_MESSAGING_ROUTE_LOAD_H_

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>

#include <absl/base/thread_annotations.h>

#include "quern/runtime/clock.h"
#include "quern/runtime/fiber_sync.h"
#include "quern/runtime/internal/envelope.h"

namespace quern::internal {

// The base class is the count, which is all that EnvelopeExtra::load declares.
class RouteLoad : public std::atomic<int64_t> {
 public:
  // How long a routee on another node counts as busy after an ask has timed out there.
  static constexpr Duration kBusyAfterTimeout = std::chrono::seconds(1);

  // Counts the message in `load`, and no longer in that of an earlier router.
  static void Begin(const std::shared_ptr<RouteLoad>& load, Envelope& envelope);
  // Returns the load in which the message counts, or null.
  static RouteLoad* Of(const Envelope& envelope);

  // Stops counting the message. Call it before the envelope is freed.
  void End(const Envelope& envelope);
  // Notes that an ask has timed out at another node. It ends here, but the routee is still busy.
  void TimedOut(Time now);

  // Returns the number of messages that the routee has yet to handle, as far as this node knows.
  int64_t Unhandled(const Clock& clock);

 private:
  int64_t Unanswered();

  std::atomic<Time> busy_until_{Time::min()};
  TinyLock lock_;
  const Envelope* last_ask_ ABSL_GUARDED_BY(lock_) = nullptr;  // null once it has ended
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_MESSAGING_ROUTE_LOAD_H_
