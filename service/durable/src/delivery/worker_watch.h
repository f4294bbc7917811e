// The children of a work pool that follow the lives of its workers.

#ifndef QUERN_DURABLE_SRC_DELIVERY_WORKER_WATCH_H_
#define QUERN_DURABLE_SRC_DELIVERY_WORKER_WATCH_H_

#include <chrono>
#include <utility>

#include "delivery/retry.h"
#include "quern/delivery/internal/work_pool_core.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/system.h"
#include "quern/support/backoff.h"

namespace quern::delivery {

// The pause before each search for a lost worker doubles between these two. The first is longer than
// kLastAnswersWait, so that a node that has left is not found again.
inline constexpr Duration kSearchPauseMin = std::chrono::seconds(2);
inline constexpr Duration kSearchPauseMax = std::chrono::seconds(16);
inline constexpr int kSearchesMax = 12;
// The watch of a process that is gone begins, and ends at once. One that lasts this long proves life.
inline constexpr Duration kProofOfLife = std::chrono::milliseconds(500);

struct WorkerEnded {
  AnyWorker worker;
  bool node_lost = false;
};
struct SearchEnded {
  AnyWorker worker;
  bool found = false;
};
struct WatchLasted {};
struct WatchAgain {};

// Returns true if a watch was refused because this node is in no cluster, as after an eviction.
inline bool IsOutOfCluster(const Status& watched) {
  return absl::IsUnavailable(watched) ||
         internal::HasCause(watched, internal::ErrorCause::kNoNetwork);
}

// Watches one worker. A watch of another node waits for that node, and the pool must not.
class WorkerWatch : public Actor<Protocol<>, void(WatchAgain)> {
 public:
  WorkerWatch(AnyWorker worker, Ref<Protocol<void(WorkerEnded)>> pool)
      : worker_(std::move(worker)), pool_(std::move(pool)) {}

  void OnStart(Context& context) {
    context.PausePassivation();
    Self().Tell(WatchAgain{});
  }

  void On(const WatchAgain&, Context& context) {
    const Status watched = context.Watch(*this, worker_);
    if (watched.ok()) return;
    // A grain cannot be watched, and never ends.
    if (!MayPass(watched) && !IsOutOfCluster(watched)) return context.Stop();
    After(kResendPauseMax, WatchAgain{});
  }

  void On(const Terminated& ended) { pool_.Tell(WorkerEnded{worker_, ended.node_lost}); }

 private:
  const AnyWorker worker_;
  const Ref<Protocol<void(WorkerEnded)>> pool_;
};

// Searches for a worker whose node was reported as lost, by watching it again. The worker may well be
// alive: a node that is evicted or cut off gets that report for all actors of other nodes.
class WorkerSearch : public Actor<Protocol<>, void(WatchAgain), void(WatchLasted)> {
 public:
  WorkerSearch(AnyWorker worker, Ref<Protocol<void(SearchEnded)>> pool)
      : worker_(std::move(worker)), pool_(std::move(pool)) {}

  void OnStart(Context& context) {
    context.PausePassivation();
    After(backoff_.Next(), WatchAgain{});
  }

  void On(const WatchAgain&, Context& context) {
    const Status watched = context.Watch(*this, worker_);
    watching_ = watched.ok();
    if (watching_) {
      After(kProofOfLife, WatchLasted{});
    } else if (IsOutOfCluster(watched)) {
      After(kSearchPauseMin,
            WatchAgain{});  // this says nothing about the worker, and does not count
    } else {
      OnMiss();
    }
  }

  void On(const WatchLasted&) {
    if (watching_) Report(/*found=*/true);
  }

  void On(const Terminated& ended) {
    watching_ = false;
    ended.node_lost ? OnMiss() : Report(/*found=*/false);
  }

 private:
  void OnMiss() {
    if (++misses_ >= kSearchesMax) return Report(/*found=*/false);
    After(backoff_.Next(), WatchAgain{});
  }

  void Report(bool found) { pool_.Tell(SearchEnded{worker_, found}); }

  const AnyWorker worker_;
  const Ref<Protocol<void(SearchEnded)>> pool_;
  support::Backoff backoff_{kSearchPauseMin, kSearchPauseMax};
  int misses_ = 0;
  bool watching_ = false;
};

}  // namespace quern::delivery

#endif  // QUERN_DURABLE_SRC_DELIVERY_WORKER_WATCH_H_
