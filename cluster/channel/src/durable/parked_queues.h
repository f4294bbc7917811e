// ParkedQueues are the side of Parking that faces the store: the queues that a System knows, the number
// of their dead letters, and the writes that add one. Callbacks of the store share this object, and may
// run after the System has ended.
//
// Thread-safe.

#ifndef QUERN_CHANNEL_SRC_DURABLE_PARKED_QUEUES_H_
#define QUERN_CHANNEL_SRC_DURABLE_PARKED_QUEUES_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/channel/durable_queue.h"
#include "quern/channel/internal/parking.h"
#include "quern/runtime/logger.h"
#include "wait/event_count.h"

namespace quern::durable {

inline constexpr char kDefaultLog[] = "topics";  // that of Topics::SetDurableStore()
// The type with which HubHooks::on_queue names another log of topics.
inline constexpr std::string_view kLogType = "quern.LogOfTopics";

class ParkedQueues : public std::enable_shared_from_this<ParkedQueues> {
 public:
  // The clock and the logger are used until Stop().
  ParkedQueues(Clock& clock, Logger& logger) : context_{.clock = &clock}, logger_(logger) {}

  void SetStore(const std::shared_ptr<DurableStore>& store);
  void Stop();
  // Returns true if a store was set, even after Stop().
  bool has_store() const;

  // Includes a queue in Count(), which then creates it. Listings count kParkedQueue until it is used, because a
  // node that is still joining does not know its subjects. With kLogType, it includes a log in NamesWithUnread().
  void Watch(std::string_view name, std::string_view type);

  // These are as in Parking.
  std::vector<std::string> Names() const;
  std::map<std::string, QueueDepth> Count(Duration patience);
  Status Discover(Duration timeout);
  StatusOr<std::map<std::string, QueueDepth>> CountNow(Duration patience);
  std::vector<std::string> NamesWithUnread() const;
  void Add(const ParkedLetter& letter, int tries, const Status& why, const Route::Done& done);

  // Returns a view of one of Names().
  //   NOT_FOUND            There is no such queue.
  //   FAILED_PRECONDITION  There is no store.
  StatusOr<QueueView> Open(const std::string& name, Duration timeout);

  void NoteRemoval(const std::string& name);

  void NoteStalled(std::string_view name, Duration lasting);
  int64_t CountStalled() const;

 private:
  struct Queue {
    std::string type;
    QueueDepth depth;
    // False if only a listing has shown it. Only listings count it then, since Depth() would create it again.
    bool is_open = false;
    Time stalled_until = Time::min();
  };
  // Limits the rate of one kind of log line.
  struct Throttle {
    Time next = Time::min();
    uint64_t events = 0;  // since the last line
  };

  std::shared_ptr<DurableStore> store() const;
  // Returns false if the last count is recent, or has not ended.
  bool BeginCount();
  void OnCounted(const std::string& name, const StatusOr<QueueDepth>& depth);
  void EndCall(const Status& result);
  void AwaitCount(Duration patience);
  std::map<std::string, QueueDepth> Depths() const;
  // Replaces the queues that are not open by those of the store that are not empty.
  void List(DurableStore& store, Duration timeout, const Route::Done& done);
  void OnListed(const std::vector<ListedQueue>& listed);
  // Looks for unread messages in a log, as one call of a count.
  void FindUnread(DurableStore& store, const std::string& log);
  void OnLogListed(const std::string& log, const StatusOr<StoreListing>& listing);
  void OnAdded(const std::string& source, const std::string& why, const Status& added);

  const channel::WaitContext context_;
  Logger& logger_;
  channel::EventCount counted_;

  mutable absl::Mutex mutex_;
  std::weak_ptr<DurableStore> store_ ABSL_GUARDED_BY(mutex_);  // the hub of channels owns it
  std::map<std::string, Queue> queues_ ABSL_GUARDED_BY(mutex_);
  size_t counting_ ABSL_GUARDED_BY(mutex_) = 0;  // calls of the store
  Time next_count_ ABSL_GUARDED_BY(mutex_) = Time::min();
  Status counting_status_ ABSL_GUARDED_BY(mutex_);         // of the count under way
  Status counted_status_ ABSL_GUARDED_BY(mutex_);          // of the last one that has ended
  Time counted_at_ ABSL_GUARDED_BY(mutex_) = Time::min();  // its end
  bool wants_unread_ ABSL_GUARDED_BY(mutex_) = false;      // from the next count
  bool finds_unread_ ABSL_GUARDED_BY(mutex_) = false;      // the count under way
  // Per log, the names of the subscriptions with unread messages.
  std::map<std::string, std::vector<std::string>> unread_ ABSL_GUARDED_BY(mutex_) = {
      {kDefaultLog, {}}};
  Time unread_at_ ABSL_GUARDED_BY(mutex_) = Time::min();
  Throttle successes_ ABSL_GUARDED_BY(mutex_);
  Throttle failures_ ABSL_GUARDED_BY(mutex_);
  bool has_store_ ABSL_GUARDED_BY(mutex_) = false;
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace quern::durable

#endif  // QUERN_CHANNEL_SRC_DURABLE_PARKED_QUEUES_H_
