// A RateLimiter bounds the rate of calls with a token bucket. The bucket gains `permits` in each
// `per` and holds at most `burst`; every call takes one or more out.
//
//   auto limiter = quern::RateLimiter::New(context.clock(), {.permits = 100, .per = 1s}).value();
//   if (!limiter->TryAcquire()) return absl::ResourceExhaustedError("too many, back off");
//   if (quern::Status s = limiter->Acquire(200ms); !s.ok()) return s;  // waits for its turn
//
// Thread-safe. Callers that wait get their permits in order of arrival; if one is cancelled, those
// behind it move up. A limiter has no timer of its own, and costs nothing while it is not called.

#ifndef QUERN_RUNTIME_RATE_LIMITER_H_
#define QUERN_RUNTIME_RATE_LIMITER_H_

#include <cstdint>
#include <list>
#include <memory>

#include <absl/base/thread_annotations.h>

#include "quern/runtime/clock.h"
#include "quern/runtime/fiber_sync.h"
#include "quern/runtime/status.h"

namespace quern {

namespace internal {
class Waiter;
}

struct RateLimiterOptions {
  int64_t permits = 1;
  Duration per = std::chrono::seconds(1);
  int64_t burst = 0;  // permits that may be taken at once; 0: `permits`
};

class RateLimiter {
 public:
  // Makes a limiter with a full bucket. `clock` must outlive it.
  //   INVALID_ARGUMENT  A count or time is below one, or the burst is too large for an exact count
  //                     at this rate; the message names the largest.
  static StatusOr<std::unique_ptr<RateLimiter>> New(Clock& clock, RateLimiterOptions options);
  RateLimiter(const RateLimiter&) = delete;
  RateLimiter& operator=(const RateLimiter&) = delete;

  // Takes `count` permits and returns true. Returns false, and takes none, if they are not there,
  // others wait for them, or `count` is below one or above the burst. Thread-safe. Never suspends.
  bool TryAcquire(int64_t count = 1);

  // Waits for `count` permits, at most for `timeout`, or until the deadline of the ask that is
  // being handled. Takes none if it fails. Suspends.
  //   RESOURCE_EXHAUSTED   The permits will not be there in time; returned at once.
  //   CANCELLED            The actor is being stopped.
  //   INVALID_ARGUMENT     `count` is below one or above the burst.
  //   FAILED_PRECONDITION  A plain thread would have to wait, but has no clock to sleep by.
  Status Acquire(Duration timeout, int64_t count = 1);

 private:
  // The callers that wait, in order of arrival. Each is woken when the one in front of it leaves as the first.
  using Queue = std::list<internal::Waiter*>;

  // Levels are permits times `per` in nanoseconds, so that nothing is ever rounded.
  RateLimiter(Clock& clock, const RateLimiterOptions& options);

  void Refill(Time now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(lock_);
  // Returns the time in which the level rises by `missing`.
  Duration TimeFor(int64_t missing) const;
  // Returns when the first caller in the queue gets its permits, which cost `cost`.
  Time DueOfFirst(int64_t cost);
  // Removes a caller from the queue, and returns its permits to the bucket unless they are `taken`.
  // Returns true if it was the first.
  bool Leave(Queue::iterator place, int64_t cost, bool taken);

  Clock& clock_;
  const int64_t permits_;  // the level rises by this much per nanosecond
  const int64_t per_;      // the cost of one permit
  const int64_t full_;

  internal::TinyLock lock_;
  int64_t level_ ABSL_GUARDED_BY(lock_);  // negative: promised to callers that wait
  Time filled_at_ ABSL_GUARDED_BY(lock_);
  Queue queue_ ABSL_GUARDED_BY(lock_);
  int64_t promised_ ABSL_GUARDED_BY(lock_) = 0;  // the costs of all callers in queue_
};

}  // namespace quern

#endif  // QUERN_RUNTIME_RATE_LIMITER_H_
