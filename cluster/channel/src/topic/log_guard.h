// The LogGuard lets the publishers of a hub wait before the store has to refuse them for unread
// messages (docs/internals/durable-work.md). A survey of the named subscriptions gives the highest sequence that may
// be written, so most publishes need no further call of the store.
//
// Thread-safe. Callbacks of the store share it.

#ifndef QUERN_CHANNEL_SRC_TOPIC_LOG_GUARD_H_
#define QUERN_CHANNEL_SRC_TOPIC_LOG_GUARD_H_

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "durable/store_link.h"
#include "quern/channel/topic_stats.h"
#include "wait/event_count.h"

namespace quern::topic {

class LogGuard : public std::enable_shared_from_this<LogGuard> {
 public:
  LogGuard(std::shared_ptr<durable::StoreLink> link, LogSpec log, channel::WaitContext context)
      : link_(std::move(link)), log_(std::move(log)), context_(std::move(context)) {}

  // Waits until one more record fits, and returns the time that is left for its write. Leave() must
  // follow a success.
  //   RESOURCE_EXHAUSTED  A name has not read on within the timeout.
  //   CANCELLED           The calling actor was asked to stop.
  StatusOr<Duration> Enter(Duration timeout);
  void Leave(const StatusOr<DurableWrite>& written);

  // Makes the next publish wait for a survey, because a name has been dropped, or may have begun anywhere.
  void NoteSubscription();

  // Adds the findings of the last survey, and starts the next one if it is due. Never waits.
  void AddTo(TopicStats* stats);

 private:
  struct Findings {
    uint64_t sequence_max = 0;
    std::string holder{};  // the name that determines it; empty if the end of the log does
    Time held_until{};
    std::vector<std::string> overtaken{};
    std::vector<std::string> unused{};
  };

  // Starts a survey, unless one runs or has begun within `interval`.
  void Survey(Duration interval);
  void OnListed(const StatusOr<StoreListing>& listing, WallTime now);
  Findings Evaluate(const StoreListing& listing, WallTime now, Time began) const;
  bool TryEnter();
  bool HasRoom() const ABSL_SHARED_LOCKS_REQUIRED(mutex_) {
    return last_ + writing_ < findings_.sequence_max;
  }

  const std::shared_ptr<durable::StoreLink> link_;
  const LogSpec log_;
  const channel::WaitContext context_;
  channel::EventCount surveyed_;

  absl::Mutex mutex_;
  Findings findings_ ABSL_GUARDED_BY(mutex_);
  uint64_t last_ ABSL_GUARDED_BY(mutex_) = 0;  // the highest sequence that is known to be written
  uint64_t last_in_survey_ ABSL_GUARDED_BY(mutex_) = 0;  // of the writes since a survey began
  uint64_t writing_ ABSL_GUARDED_BY(mutex_) = 0;
  Time began_ ABSL_GUARDED_BY(mutex_) = Time::min();  // the last survey
  bool surveying_ ABSL_GUARDED_BY(mutex_) = false;
  bool stale_ ABSL_GUARDED_BY(mutex_) = false;    // a subscription has opened since it began
  bool current_ ABSL_GUARDED_BY(mutex_) = false;  // findings_ cover the subscriptions of this hub
  bool failed_ ABSL_GUARDED_BY(mutex_) = false;   // the last survey, with a transient error
  bool full_ ABSL_GUARDED_BY(mutex_) = false;     // it has found no room
  bool used_ ABSL_GUARDED_BY(mutex_) = false;     // a survey would create the log
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_LOG_GUARD_H_
