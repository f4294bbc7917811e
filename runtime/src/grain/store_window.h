// A StoreWindow is the number of calls that may be in flight at a store. It is a delay-based congestion
// window: it grows while it limits the calls and their latency is below a target, and shrinks above it.
// One thread uses it at a time.
//
// A near store has a fixed target, which leaves room for several batches and for a store that
// becomes much slower. A far store has a share of the timeout as its target, because distance is no
// queue. A target relative to the lowest latency would rise without bound when several nodes take
// each other's queue for distance.

#ifndef QUERN_RUNTIME_SRC_GRAIN_STORE_WINDOW_H_
#define QUERN_RUNTIME_SRC_GRAIN_STORE_WINDOW_H_

#include <chrono>
#include <cstddef>

#include "grain/store_limits.h"
#include "quern/runtime/clock.h"

namespace quern::internal {

// A call of a store that has ended.
struct StoreSample {
  Time began;  // to wait for its turn
  Time sent;
  Time ended;
  Duration timeout;
  bool answered;  // false: the store was unavailable or silent

  Duration latency() const { return ended - sent; }
};

class StoreWindow {
 public:
  // A store is near if it has answered within kQuick. Its latency above kNearTarget is then a queue.
  static constexpr Duration kNearTarget = std::chrono::milliseconds(250);
  static constexpr Duration kQuick = kNearTarget / 4;

  size_t size() const { return size_; }
  bool is_near() const { return is_near_; }

  // Notes that work waits because the window is full.
  void NoteFull(Time now) { full_at_ = used_at_ = now; }
  void Add(const StoreSample& sample);

  // A large window that is not used says nothing about the store any more. From this time on,
  // Revalidate() reduces it to what is used, unless a good part of it was in use at `used_at`.
  Time valid_until() const;
  void Revalidate(Time now, size_t in_flight, Time used_at);

 private:
  // The calls that were sent since the last change. A load is a latency divided by its target.
  struct Round {
    Time began = Time::min();
    size_t calls = 0;
    double loads = 0;
    int late_in_a_row = 0;
  };

  Duration FarTarget(Duration timeout) const;
  void Resize(double factor, size_t least, Time now);

  size_t size_ = kStoreWindowFirst;
  Round round_;
  bool is_near_ = false;
  // The latency of a store that misses the far target even with the smallest window; otherwise zero.
  Duration distance_{};
  Time far_until_ = Time::min();
  Time quick_sent_ = Time::min();  // of the last quick call
  Time full_at_ = Time::min();
  Time used_at_{};
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_STORE_WINDOW_H_
