// Puts a worker's thread to sleep without losing a wake-up.
//
// A worker that finds no work wants to sleep at the moment at which another thread may bring some.
// Dekker's idea (E. W. Dijkstra, "Cooperating sequential processes", 1965) is that each side first
// announces itself and then looks for the other:
//
//   worker   parker.Announce(); if (!HasWork()) parker.Sleep(limit); parker.Withdraw();
//   other    Publish(work); if (parker.Claim()) parker.Wake();
//
// Announce(), Claim() and all accesses to work are seq_cst. So either the worker sees the work or
// the other thread sees that the worker is parked. Weaker orders would allow both loads to come
// before the other side's store, and the worker would sleep with work waiting.
//
// Only one of several threads gets true from Claim(), so one wake-up causes one system call.

#ifndef QUERN_RUNTIME_SRC_SCHEDULER_PARKER_H_
#define QUERN_RUNTIME_SRC_SCHEDULER_PARKER_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "quern/runtime/poller.h"

namespace quern::internal {

class Parker {
 public:
  explicit Parker(std::unique_ptr<Poller> poller) : poller_(std::move(poller)) {}

  // Owner only. This sleep uses `other`, unless that is null. It lives as long as this object.
  void Announce(Poller* other = nullptr) {
    current_.store(other != nullptr ? other : poller_.get(), std::memory_order_release);
    parked_.store(true, std::memory_order_seq_cst);
  }
  // Blocks the thread until Wake() or until `limit` has passed. May return early.
  void Sleep(std::optional<Duration> limit) {
    sleeps_.fetch_add(1, std::memory_order_seq_cst);
    current_.load(std::memory_order_relaxed)->Wait(limit);
  }
  // Returns whether another thread has claimed the wake-up since Announce().
  bool Withdraw() { return !parked_.exchange(false, std::memory_order_seq_cst); }

  // Thread-safe.
  // Returns true if the worker is parked and no other thread wakes it. The caller must call Wake().
  bool Claim() {
    // The load keeps this cheap while the worker runs.
    return parked() && parked_.exchange(false, std::memory_order_seq_cst);
  }
  // If the claimed sleep has ended already, this reaches either poller, whose next wait returns early.
  void Wake() { current_.load(std::memory_order_acquire)->Wake(); }
  bool parked() const { return parked_.load(std::memory_order_seq_cst); }
  // Returns how often the worker has slept.
  uint64_t sleeps() const { return sleeps_.load(std::memory_order_seq_cst); }

 private:
  const std::unique_ptr<Poller> poller_;
  std::atomic<Poller*> current_{poller_.get()};
  std::atomic<uint64_t> sleeps_{0};
  std::atomic<bool> parked_{false};
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SCHEDULER_PARKER_H_
