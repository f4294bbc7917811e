// Decides which thread watches the sockets of a LaneLoop. At any time one of these holds:
//
//   a thread reads them
//   the attendant waits for them       the attendant is the worker that has used the loop last
//   the loop's own thread waits        wants_thread()
//   the attendant is trusted           it is busy, but has so far come back soon
//
// To hand the sockets to the thread and back costs two system calls, and a wake-up for each packet
// meanwhile. Trust saves that, but needs a timer that notices an attendant that stays away. So it is
// given only while the loop is busy, and a calm loop has no timer.
//
// No I/O and no clock. Used by one thread at a time.

#ifndef QUERN_REMOTING_SRC_LANES_LANE_WATCH_H_
#define QUERN_REMOTING_SRC_LANES_LANE_WATCH_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "quern/runtime/clock.h"

namespace quern::remoting {

class LaneWatch {
 public:
  static constexpr Duration kTick = std::chrono::milliseconds(1);
  static constexpr size_t kBusyEvents = 16;  // messages sent and reads, within one tick
  static constexpr size_t kCalmEvents = 8;
  // If sockets were left alone for longer while a worker was idle, trust ends for so many visits.
  static constexpr Duration kAwayLong = std::chrono::microseconds(300);
  static constexpr int kDistrustedVisits = 16;
  static constexpr size_t kBulkBytes = 8 << 10;

  // A worker that comes to look at the sockets.
  struct Visit {
    const void* worker = nullptr;
    bool has_sent = false;  // since its last visit
    bool others_idle = false;
    Time now{};
  };

  enum class Wait : uint8_t {
    kRefused,
    kBegun,  // the worker waits for the sockets, until EndWait()
    kNext,   // the loop's thread reads; the worker is to be woken after that, and to come again
  };

  Wait BeginWait(const Visit& visit) {
    if (reading_ && thread_reads_ && (visit.has_sent || attendant_ == visit.worker)) {
      attendant_ = visit.worker;
      return Wait::kNext;
    }
    if (!Arrive(visit)) return Wait::kRefused;
    waiting_ = true;
    return Wait::kBegun;
  }

  // Returns true if the worker reads the sockets from now on, until EndRead().
  bool EndWait(const void* worker, bool readable, Time now) {
    if (attendant_ != worker) return false;
    waiting_ = false;
    reading_ = readable;
    left_at_ = now;
    if (!readable) attendant_ = nullptr;
    return readable;
  }

  // As EndWait(), for a worker between two turns, and for the loop's thread.
  bool BeginReadBetweenTurns(const Visit& visit) {
    if (waiting_ || !Arrive(visit)) return false;
    reading_ = true;
    return true;
  }
  bool BeginReadOnThread() {
    if (waiting_ || reading_) return false;
    reading_ = thread_reads_ = true;
    return true;
  }

  // Many `bytes` bring much work, so the time for that is no sign of a slow handler.
  void EndRead(size_t bytes, Time now) {
    reading_ = thread_reads_ = false;
    visited_ = true;
    left_at_ = TimeAfter(now, bytes >= kBulkBytes ? kTick : Duration::zero());
  }

  // Called by a worker that will not come back.
  void Leave(const void* worker) {
    if (attendant_ == worker) attendant_ = nullptr;
  }

  // Counts traffic, which may make the loop busy. OnTick() is then due every kTick, until it is calm.
  void Count(size_t events, Time now) {
    if (!busy_ && now - counted_since_ > kTick) {
      counted_since_ = now;
      events_ = 0;
    }
    events_ += events;
    busy_ = busy_ || events_ >= kBusyEvents;
  }

  void OnTick() {
    busy_ = std::exchange(events_, 0) >= kCalmEvents;
    if (!std::exchange(visited_, false) && !waiting_ && !reading_) attendant_ = nullptr;
  }

  bool busy() const { return busy_; }
  bool wants_thread() const {
    const bool is_trusted = busy_ && attendant_ != nullptr && distrust_ == 0;
    return !waiting_ && !reading_ && !is_trusted;
  }

 private:
  // Returns true if the worker is the attendant, and no thread reads.
  bool Arrive(const Visit& visit) {
    if (reading_) {
      Leave(visit.worker);
      return false;
    }
    if (visit.has_sent && std::exchange(attendant_, visit.worker) != visit.worker) waiting_ = false;
    if (attendant_ != visit.worker) return false;
    visited_ = true;
    if (visit.others_idle && visit.now - left_at_ > kAwayLong) {
      distrust_ = kDistrustedVisits;
    } else if (distrust_ > 0) {
      --distrust_;
    }
    return true;
  }

  const void* attendant_ = nullptr;
  bool waiting_ = false;  // the attendant does; never together with reading_
  bool reading_ = false;
  bool thread_reads_ = false;
  bool visited_ = false;  // since the last tick
  bool busy_ = false;
  int distrust_ = 0;
  Time left_at_{};
  size_t events_ = 0;
  Time counted_since_{};
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_LANES_LANE_WATCH_H_
