// A copy of the membership's view that any thread can read, and the source of events. The executor
// applies each change to it, so a snapshot and the changes after it always fit together.
//
// Thread-safe. Filters run outside its lock.

#ifndef QUERN_GOSSIP_SRC_MESSAGING_ROSTER_H_
#define QUERN_GOSSIP_SRC_MESSAGING_ROSTER_H_

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "messaging/bridge.h"
#include "messaging/event_queue.h"
#include "quern/gossip/filter.h"
#include "quern/gossip/registration.h"
#include "quern/runtime/random.h"

namespace quern::gossip {

class Roster {
 public:
  enum class Scope : uint8_t { kPeers, kLive, kAll };

  Roster(std::shared_ptr<Bridge> bridge, const MemberId& self, size_t expected,
         std::unique_ptr<Random> random);

  // Replaces this member's record without an event. It must be set before anything is read.
  void SetSelf(const Member& self);
  void Apply(MemberChange change, const Member& member);
  void SetExpected(size_t expected);
  void SetIsolated(bool isolated);  // then only this member counts for the quorum
  // Forgets all peers, and ends subscriptions and waits.
  void Close();

  const MemberId& self_id() const { return self_id_; }
  SharedMember Find(const MemberId& id) const;  // or null
  std::vector<SharedMember> Select(Scope scope, const Filter& filter = {}) const;
  std::vector<SharedMember> RandomPeers(size_t count, const Filter& filter = {});
  Duration RandomPause(Duration bound);  // below `bound`, which is positive

  size_t live() const;
  size_t expected() const;
  size_t quorum_size() const { return (expected() / 2) + 1; }
  bool HasQuorum() const;

  // Waits until `ready()`, which is tried after each change. Fails as Bridge::Await(), and with
  // CANCELLED after Close().
  Status Await(Time deadline, absl::FunctionRef<bool()> ready, std::string_view what);

  // Returns a new queue that begins with a snapshot. It is filled for as long as it exists.
  std::shared_ptr<EventQueue> Subscribe();
  // Calls `callback` as a handler with the events of a new queue.
  Registration OnEvent(std::function<void(const QueuedEvent&)> callback);

 private:
  bool QuorumHolds() const ABSL_SHARED_LOCKS_REQUIRED(mutex_) {
    return (isolated_ && !closed_ ? 1 : live_) > expected_ / 2;
  }
  QueuedEvent Snapshot() const ABSL_SHARED_LOCKS_REQUIRED(mutex_);
  // Runs `change`, which returns its event if it has one, and publishes that and a change of quorum.
  void Change(absl::FunctionRef<std::optional<QueuedEvent>()> change);

  const std::shared_ptr<Bridge> bridge_;
  const MemberId self_id_;
  mutable absl::Mutex mutex_;
  std::map<MemberId, SharedMember> members_ ABSL_GUARDED_BY(mutex_);
  std::vector<std::weak_ptr<EventQueue>> queues_ ABSL_GUARDED_BY(mutex_);
  const std::unique_ptr<Random> random_ ABSL_PT_GUARDED_BY(mutex_);
  size_t live_ ABSL_GUARDED_BY(mutex_) = 1;
  size_t expected_ ABSL_GUARDED_BY(mutex_);
  bool isolated_ ABSL_GUARDED_BY(mutex_) = false;
  bool closed_ ABSL_GUARDED_BY(mutex_) = false;
  Wakeups changed_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_MESSAGING_ROSTER_H_
