// A SearchGate refuses asks to grains without a known location while the executor lags. A search passes the
// executor several times, and so does its timer. Its ask would therefore time out with an unknown outcome.
//
// A probe measures the lag; the time until it has run is a round. Once a round is too long, each round admits
// only a window of asks, which shrinks until the lag is a small part of their timeout.
//
// Thread-safe. Create it with std::make_shared, because a probe may outlive its owner.

#ifndef QUERN_CLUSTER_SRC_NODE_SEARCH_GATE_H_
#define QUERN_CLUSTER_SRC_NODE_SEARCH_GATE_H_

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/clock.h"
#include "quern/runtime/executor.h"

namespace quern::cluster {

class SearchGate : public std::enable_shared_from_this<SearchGate> {
 public:
  SearchGate(Executor& executor, Clock& clock) : executor_(executor), clock_(clock) {}

  // Returns false if an ask with this deadline must be refused.
  bool Admits(Time deadline) {
    const absl::MutexLock lock(&mutex_);
    if (probed_ == kNever && (window_ != 0 || ++unprobed_ >= kAsksPerProbe)) Probe();
    if (probed_ == kNever) return true;
    const Time now = clock_.Now();
    const Duration left = deadline - now;
    if (window_ != 0 && now - refused_ > kLimitLasts + lag_ && admitted_ < window_) window_ = 0;
    // Asks with much more time than those that were late are not limited, unless they are late, too.
    const bool is_limited = window_ != 0 && left / 2 <= timeout_;
    const bool is_late = admitted_ >= kLateAsksMin && now - probed_ > left / kLateShare;
    if (is_late && !is_limited) {
      window_ = kWindowMin;
      timeout_ = left;
    }
    if ((is_late || is_limited) && admitted_ >= window_) {
      refused_ = now;
      return false;
    }
    ++admitted_;
    return true;
  }

 private:
  static constexpr int kAsksPerProbe = 64;
  static constexpr int kLateAsksMin = 256;  // in one round; with fewer, the lag has another cause
  static constexpr int kLateShare = 16;     // of the timeout: a longer round begins the limit
  static constexpr int kLagShare = 64;      // of the timeout: the target for a round
  static constexpr int kWindowMin = 4;
  static constexpr Duration kLimitLasts = std::chrono::seconds(1);  // after the last refusal

  void Probe() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    unprobed_ = admitted_ = 0;
    probed_ = clock_.Now();
    executor_.Post([weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->EndRound();
    });
  }

  void EndRound() {
    const absl::MutexLock lock(&mutex_);
    lag_ = clock_.Now() - std::exchange(probed_, kNever);
    if (window_ == 0) return;
    if (lag_ > timeout_ / kLagShare) {
      window_ = std::max(window_ / 2, kWindowMin);
    } else if (admitted_ >= window_) {
      window_ += 1 + window_ / 16;
    }
  }

  Executor& executor_;
  Clock& clock_;
  absl::Mutex mutex_;
  Time probed_ ABSL_GUARDED_BY(mutex_) = kNever;  // kNever between two rounds
  int unprobed_ ABSL_GUARDED_BY(mutex_) = 0;
  int admitted_ ABSL_GUARDED_BY(mutex_) = 0;  // in this round
  int window_ ABSL_GUARDED_BY(mutex_) = 0;    // 0: no limit
  Duration lag_ ABSL_GUARDED_BY(mutex_){};    // of the last round
  Duration timeout_ ABSL_GUARDED_BY(mutex_){};
  Time refused_ ABSL_GUARDED_BY(mutex_){};
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_SEARCH_GATE_H_
