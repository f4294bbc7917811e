// A TimelineKeeper writes the news of one node into the stored timeline, and reads that. It uses the store
// on a thread of its own, and only when there is news or a request. News that the store has not taken is
// kept and tried again. Thread-safe. The destructor waits for one last write, unless the store fails.

#ifndef QUERN_ADMIN_SRC_TIMELINE_TIMELINE_KEEPER_H_
#define QUERN_ADMIN_SRC_TIMELINE_TIMELINE_KEEPER_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/admin/internal/timeline_sources.h"
#include "quern/cluster/wake_event.h"
#include "server/thread_pool.h"
#include "timeline/timeline_record.h"

namespace quern::admin {

class TimelineKeeper {
 public:
  // Says when news is written. Each write takes all news along.
  enum class Pace : uint8_t {
    kAtOnce,
    kAfterOthers,  // another node is expected to write it first
    kEachSecond,
    kEachMinute,
  };

  TimelineKeeper(System& system, const std::string& cluster);
  ~TimelineKeeper();

  // These never wait. Nothing is written before the first roster, so a node that is refused writes nothing.
  void Add(News news, Pace pace);
  void SetRoster(Roster roster, Pace pace);

  // Returns the record with the news of this node. Blocks the thread for at most `patience`, and then
  // uses the last read. It does not wait for a store whose last call has failed.
  v1::StoredTimeline Read(Duration patience);

  // Ends the report of a lost node, whose full name `choose` takes from the record. Blocks the thread.
  // Fails as `choose` or the store does.
  Status Dismiss(const std::function<StatusOr<std::string>(const v1::StoredTimeline&)>& choose);

 private:
  using Edit = std::function<Status(v1::StoredTimeline&)>;
  struct Pending {
    uint64_t number;
    News news;
  };

  void WriteBy(Pace pace) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Wake() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Run();
  // Reads the record. With an `edit`, it then adds the news, calls that, and writes what has changed.
  Status Visit(const Edit& edit);
  v1::StoredTimeline WithNews(v1::StoredTimeline record) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  StatusOr<cluster::Record> Load();
  Status Store(const cluster::Record& record);

  System& system_;
  const TimelinePlace& place_;
  const std::string key_;
  absl::Mutex visiting_ ABSL_ACQUIRED_BEFORE(mutex_);
  std::string in_memory_;  // the record of a node without a store; `visiting_` guards it

  mutable absl::Mutex mutex_;
  cluster::WakeEvent has_work_;
  std::vector<cluster::WakeEvent*> readers_ ABSL_GUARDED_BY(mutex_);  // in Read()
  v1::StoredTimeline record_ ABSL_GUARDED_BY(mutex_);
  Roster roster_ ABSL_GUARDED_BY(mutex_);
  std::deque<Pending> pending_ ABSL_GUARDED_BY(mutex_);
  uint64_t last_number_ ABSL_GUARDED_BY(mutex_) = 0;
  Time write_at_ ABSL_GUARDED_BY(mutex_) = kNever;
  Time written_at_ ABSL_GUARDED_BY(mutex_) = Time::min();
  int64_t failed_writes_ ABSL_GUARDED_BY(mutex_) = 0;  // in a row
  uint64_t reads_wanted_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t reads_done_ ABSL_GUARDED_BY(mutex_) = 0;
  bool answers_ ABSL_GUARDED_BY(mutex_) = true;  // the last read has succeeded
  bool runs_ ABSL_GUARDED_BY(mutex_) = false;
  bool ends_ ABSL_GUARDED_BY(mutex_) = false;
  http::ThreadPool thread_{{.name = "quern-timeline", .waiting_max = 1}};
};

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_TIMELINE_TIMELINE_KEEPER_H_
