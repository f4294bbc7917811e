#include "messaging/ask_outcome.h"

#include <array>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/container/flat_hash_map.h>
#include <absl/hash/hash.h>
#include <absl/synchronization/mutex.h>

namespace quern::internal {
namespace {

struct alignas(64) WatcherShard {
  absl::Mutex mutex;
  absl::flat_hash_map<const Envelope*, LateReplyWatcher> watchers ABSL_GUARDED_BY(mutex);
};

// The table belongs to the process, because an envelope has no room for a watcher and does not know its
// system. It is never destroyed, like SystemClock().
WatcherShard& WatcherShardOf(const Envelope& ask) {
  static auto& shards = *new std::array<WatcherShard, 32>;
  return shards[(absl::Hash<const Envelope*>()(&ask) >> 48) % shards.size()];
}

}  // namespace

// The mutex makes the bit and the entry appear together.
void WatchLateReply(Envelope& ask, LateReplyWatcher watcher) {
  WatcherShard& shard = WatcherShardOf(ask);
  absl::ReleasableMutexLock lock(&shard.mutex);
  uint32_t state = ask.ask_state.load(std::memory_order_relaxed);
  while ((state & (Envelope::kDeferred | kAskFailed)) == Envelope::kDeferred) {
    if (ask.ask_state.compare_exchange_weak(state, state | kAskWatched,
                                            std::memory_order_relaxed)) {
      shard.watchers[&ask] = std::move(watcher);
      return;
    }
  }
  lock.Release();
  watcher(AskHasFailed(state));
}

void CallLateReplyWatcher(Envelope& ask) {
  WatcherShard& shard = WatcherShardOf(ask);
  absl::ReleasableMutexLock lock(&shard.mutex);
  auto entry = shard.watchers.extract(&ask);
  const uint32_t state = ask.ask_state.fetch_and(~kAskWatched, std::memory_order_relaxed);
  lock.Release();
  if (entry) entry.mapped()(AskHasFailed(state));
}

}  // namespace quern::internal
