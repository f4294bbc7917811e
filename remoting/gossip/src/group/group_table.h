// The members of a Group and their values. It reads a subscription of its own before each query, so
// it is never behind Gossip::Members().
//
// Thread-safe. GroupBase has its methods.

#ifndef QUERN_GOSSIP_SRC_GROUP_GROUP_TABLE_H_
#define QUERN_GOSSIP_SRC_GROUP_GROUP_TABLE_H_

#include <functional>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "messaging/bridge.h"
#include "messaging/roster.h"
#include "quern/gossip/group.h"

namespace quern::gossip {

// The members that a filter selects. It turns events of the cluster into changes of a group.
class Selection {
 public:
  using Changes = std::vector<std::pair<GroupChange, SharedMember>>;

  // `bridge` reports the exceptions of the filter, and must outlive this object.
  Selection(Filter filter, Bridge& bridge) : filter_(std::move(filter)), bridge_(bridge) {}

  Changes Apply(const QueuedEvent& event);
  const std::map<MemberId, SharedMember>& members() const { return members_; }

 private:
  void Consider(const SharedMember& member, Changes& changes);
  // Returns false if the filter throws.
  bool Matches(const Member& member) const;

  const Filter filter_;
  Bridge& bridge_;
  std::map<MemberId, SharedMember> members_;
};

class GroupTable {
 public:
  GroupTable(std::shared_ptr<Bridge> bridge, std::shared_ptr<Roster> roster, Filter filter,
             GroupBase::MakeValue make);

 private:
  friend class GroupBase;

  void CatchUp() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Remove(const SharedMember& member) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const std::shared_ptr<Bridge> bridge_;
  const std::shared_ptr<Roster> roster_;
  const Filter filter_;
  const GroupBase::MakeValue make_;
  const std::shared_ptr<EventQueue> events_;
  absl::Mutex mutex_;
  Selection selection_ ABSL_GUARDED_BY(mutex_);
  std::map<MemberId, std::shared_ptr<void>> values_ ABSL_GUARDED_BY(mutex_);
  std::function<void(const Member&, void*)> on_removal_ ABSL_GUARDED_BY(mutex_);
  Registration follower_;  // catches up without a query; last, so that it ends first
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_GROUP_GROUP_TABLE_H_
