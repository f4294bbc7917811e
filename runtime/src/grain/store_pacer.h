// A store that gets more calls than it can serve answers most of them after their timeout. A StorePacer
// limits what one System has in flight at a store, and gives turns to the work that waits for room:
// calls, messages whose handlers call the store, activations and ends (docs/internals/stores.md).
//
//   if (pacer.busy()) pacer.Enqueue(Lane::kMessage, grant);   // before the work begins
//   if (pacer.Enter(..).ok()) { Call(); pacer.Leave(sample); }
//
// Leases, producers, queries and projections call their stores directly. Grains whose home can fail
// over have a second pacer, so that an outage of the global store holds up no others.
//
// Thread-safe. While nothing waits, a call at a near store takes no lock.

#ifndef QUERN_RUNTIME_SRC_GRAIN_STORE_PACER_H_
#define QUERN_RUNTIME_SRC_GRAIN_STORE_PACER_H_

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/functional/any_invocable.h>
#include <absl/synchronization/mutex.h>

#include "grain/store_window.h"
#include "quern/runtime/status.h"

namespace quern::internal {

class Environment;
class WorkerTimer;

class StorePacer {
 public:
  // Each lane is a FIFO queue. Work that has begun comes first; the other lanes get equal shares.
  enum class Lane : uint8_t {
    kCall,      // a suspended fiber
    kFollowUp,  // the first message of an activation, or an ask of another grain
    kMessage,
    kActivation,
    kEnd,
    kPlainEnd,  // of a grain without a State, which does not wait for the calls of others
  };

  // Room in the window that is reserved from a turn until its first call. It expires soon, so that work
  // which waits for something else holds up no other.
  enum class Place : uint64_t { kNone = 0 };

  // Starts the work whose turn has come, and returns a place that is not needed. It runs on any thread,
  // also within Enqueue(), and must not suspend.
  using Grant = absl::AnyInvocable<Place(Place)>;

  struct Ticket {
    uint64_t number = 0;  // 0: none
    Lane lane = Lane::kCall;
  };

  explicit StorePacer(Environment& environment) : environment_(environment) {}

  // ---- Work that has not begun

  // Returns true if such work needs a turn.
  bool busy() const {
    return has_waiting_.load(std::memory_order_relaxed) ||
           in_flight_.load(std::memory_order_relaxed) >= limit_.load(std::memory_order_relaxed);
  }
  Ticket Enqueue(Lane lane, Grant grant);
  // Returns false if the Grant has run or is about to.
  bool Withdraw(Ticket ticket);
  void Return(Place place);

  // Returns how long new work would wait in the lane, or zero if that is not known.
  Duration ExpectedWait(Lane lane) const;
  // Returns how long a call takes while the store is busy.
  Duration latency() const { return latency_.load(std::memory_order_relaxed); }
  // Returns the UNAVAILABLE for work that gets no turn. While the store answers, it has kStoreBusy.
  Status Refusal(const std::string& what) const;

  // ---- Calls

  // Counts a call as in flight, and returns when it may be sent. Suspends until there is room.
  //   UNAVAILABLE  the store has answered no call for the time of `patience`
  StatusOr<Time> Enter(Place place, Time now, Duration patience);
  // Counts a further call of a fiber. It must not wait, because only that fiber ends its earlier ones.
  void Join() { in_flight_.fetch_add(1); }
  void Leave(const StoreSample& sample);

  // From now on only calls wait, and no timer is used. The workers must still be running.
  void Stop();

 private:
  static constexpr size_t kLanes = static_cast<size_t>(Lane::kPlainEnd) + 1;

  struct Queue {
    std::map<uint64_t, Grant> waiting;
    std::array<size_t, 2> places = {};  // of this period and the one before
    // The time per turn in the last two measurements, and the present measurement.
    std::array<Duration, 2> gaps = {};
    Time measured_from;
    int64_t turns = 0;
  };
  using Grants = std::vector<std::pair<Grant, Place>>;

  Queue& QueueOf(Lane lane) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    return queues_[static_cast<size_t>(lane)];
  }
  // Gives turns while there is room.
  void Pump() ABSL_LOCKS_EXCLUDED(mutex_);
  Grants TakeGrants(Time now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool HasRoom(Lane lane) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool GrantNext(Lane lane, Time now, Grants& grants) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void ExpirePlaces(Time now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Free(Place place) ABSL_LOCKS_EXCLUDED(mutex_);
  // Updates the atomics and the timer.
  void Publish(Time now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void OnTimer();

  Environment& environment_;

  // Leave() lowers the first and then reads the second, and Enqueue() sets the second and then reads the
  // first. Both are sequentially consistent, so one of them gives the turn. The other atomics are hints.
  std::atomic<size_t> in_flight_{0};
  std::atomic<bool> has_waiting_{false};
  std::atomic<bool> is_near_{false};
  std::atomic<bool> answers_{true};  // the last call was answered
  std::atomic<size_t> limit_{kStoreWindowFirst};
  std::atomic<Time> limit_valid_until_{kNever};
  std::atomic<Time> limit_used_at_{Time::min()};
  std::atomic<Duration> latency_{Duration::zero()};
  std::atomic<Time> answered_at_{Time::min()};  // exact while anything waits

  mutable absl::Mutex mutex_;
  StoreWindow window_ ABSL_GUARDED_BY(mutex_);
  std::array<Queue, kLanes> queues_ ABSL_GUARDED_BY(mutex_);
  uint64_t tickets_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t follow_ups_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t period_ ABSL_GUARDED_BY(mutex_) = 0;
  WorkerTimer* timer_ ABSL_GUARDED_BY(mutex_) = nullptr;
  bool is_stopped_ ABSL_GUARDED_BY(mutex_) = false;
};

// The pacers of one StateStore. Grains whose home can fail over keep their state at a further server,
// whose outage must not hold up the others.
struct StorePacers {
  explicit StorePacers(Environment& environment) : local(environment), global(environment) {}

  StorePacer local;
  StorePacer global;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_STORE_PACER_H_
