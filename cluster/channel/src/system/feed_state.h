// The state that a Feed shares with the actors that do its work. Thread-safe.

#ifndef QUERN_CHANNEL_SRC_SYSTEM_FEED_STATE_H_
#define QUERN_CHANNEL_SRC_SYSTEM_FEED_STATE_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/channel/feed.h"
#include "system/feed_phase.h"
#include "wait/event_count.h"

namespace quern::channel {

struct FeedState {
  void Stop(internal::Cell& feed) {
    if (phase.Stop()) feed.RequestStop();
  }

  // Withdraws `handle`. Returns false if a restart has taken over the buffer, and with it the close.
  bool WithdrawHandle() {
    const absl::MutexLock lock(&mutex);
    handle = nullptr;
    return !passed_on;
  }

  static bool IsDelivery(uint64_t step) { return step % 2 != 0; }

  internal::CellPtr<internal::Cell> actor;
  std::string channel;
  std::string target;  // its path
  // The feed raises `step` before and after each delivery, and then starts the timer of the watch
  // unless `timed` is set. The watch clears `timed` and then loads `step`. Both use seq_cst, so a
  // delivery that begins while the timer ends is seen by at least one of them.
  std::atomic<uint64_t> step{0};
  std::atomic<bool> timed{false};
  FeedPhase phase;
  std::atomic<bool> ended{false};
  bool completed = false;  // read after `ended`
  EventCount on_end;

  // These are for a restart of the actor that has the Feed (feed_restart.h).
  std::vector<std::weak_ptr<FeedState>> predecessors;  // constant once the feed has started
  absl::Mutex mutex;
  const ReceiveHandle* handle ABSL_GUARDED_BY(mutex) = nullptr;  // until the feed ends
  bool passed_on ABSL_GUARDED_BY(mutex) = false;
};

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_SYSTEM_FEED_STATE_H_
