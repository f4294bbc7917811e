// The recent events of one node. Like events that follow each other closely are kept as one, and those about
// members are kept apart, so that a burst of failures does not displace them. Events are also passed on to
// the stored timeline, which outlasts the process. Thread-safe.

#ifndef QUERN_ADMIN_SRC_LOCAL_TIMELINE_H_
#define QUERN_ADMIN_SRC_LOCAL_TIMELINE_H_

#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/admin/server.h"
#include "quern/cluster/internal/member_changed.h"
#include "quern/runtime/event_stream.h"
#include "timeline/timeline_keeper.h"

namespace quern::admin {

class Timeline {
 public:
  struct Event {
    std::string_view type;  // as in admin.proto
    std::string subject;
    std::string text;
    std::string group{};  // if it is not empty, later events with this type and group may be added
    // Takes the place of `text` in the store. The message of an error may have users' data.
    std::string stored_text{};
    uint32_t count = 1;
    WallTime time{};
    std::string id{};
  };

  // Subscribes to the events of the system.
  Timeline(System& system, const NodeFacts& facts);

  // Records a request that has changed something.
  void AddChange(const std::string& subject, const std::string& text);

  // Returns the events of this process, in no order. Only the stored timeline has those of datacenters.
  std::vector<Event> Events() const;

  TimelineKeeper& stored() { return stored_; }

 private:
  using MemberChanged = cluster::internal::MemberChanged;
  using Pace = TimelineKeeper::Pace;

  template <typename E, typename Callback>
  void On(Callback callback);
  void SubscribeToFailures();
  void OnMember(const MemberChanged& changed);
  void OnEviction(const MemberChanged& changed, const Roster& roster)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void OnCoordinator();
  void OnDatacenters(const DatacentersChanged& changed);
  void AddFailure(std::string_view type, std::string subject, const Status& why, std::string group);
  void AddFrequent(Event event, Pace pace = Pace::kEachMinute);
  // Sets the time and the id, and cuts the texts.
  Event Stamped(Event event) const;
  News NewsOf(const Event& event, bool of_members) const;

  System& system_;
  const std::string datacenter_;
  const std::string name_;
  TimelineKeeper stored_;
  mutable absl::Mutex mutex_;
  std::deque<Event> of_members_ ABSL_GUARDED_BY(mutex_);
  std::deque<Event> frequent_ ABSL_GUARDED_BY(mutex_);
  // The members of the first view that are still there, by process. They may have ended long before.
  std::set<std::string> found_ ABSL_GUARDED_BY(mutex_);
  WallTime found_at_ ABSL_GUARDED_BY(mutex_){};
  std::map<std::string, bool> is_unreachable_ ABSL_GUARDED_BY(mutex_);  // by datacenter
  bool has_joined_ ABSL_GUARDED_BY(mutex_) = false;
  bool departs_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_coordinator_ ABSL_GUARDED_BY(mutex_) = false;
  std::vector<EventSubscription> subscriptions_;  // last: they use all members above
};

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_LOCAL_TIMELINE_H_
