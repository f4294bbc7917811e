// Keeps a System in its cluster: joins, joins again as a new member after an eviction, and leaves.
//
//   MembershipKeeper keeper(system, wire, {.node = options}, std::move(thread));
//   Status joined = keeper.Join();
//   ..
//   keeper.BeginLeave(deadline);         // does not join again
//
// Joining and leaving block, so a separate thread performs them, one at a time. Thread-safe.

#ifndef QUERN_NODE_SRC_MEMBERSHIP_MEMBERSHIP_KEEPER_H_
#define QUERN_NODE_SRC_MEMBERSHIP_MEMBERSHIP_KEEPER_H_

#include <atomic>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "control_plane/members_file.h"
#include "quern/admin/server.h"
#include "quern/cluster/node.h"
#include "quern/cluster/store_recovery.h"
#include "quern/cluster/wake_event.h"
#include "quern/cluster_node.h"
#include "quern/datacenter/node.h"
#include "quern/remoting/asio_io.h"
#include "wire/node_wire.h"

namespace quern::internal {

class MembershipKeeper {
 public:
  struct Options {
    datacenter::NodeOptions node;  // `global` is null if there are no datacenters
    AfterEviction after_eviction = AfterEviction::kRejoin;
    // For AfterEviction::kExit: ends the process after this time if the program does not stop.
    Duration exit_after = Duration::max();
    bool recovers = false;  // as ClusterNodeOptions::recover_control_plane
    // These keep the members, and the gateways of the other datacenters. They may be null.
    NoteWriter* members_file = nullptr;
    NoteWriter* gateways_file = nullptr;
  };

  // The system, the wire and the objects that the options refer to must outlive the keeper.
  MembershipKeeper(System& system, NodeWire& wire, Options options,
                   std::unique_ptr<remoting::AsioIo> thread);
  ~MembershipKeeper();
  MembershipKeeper(const MembershipKeeper&) = delete;
  MembershipKeeper& operator=(const MembershipKeeper&) = delete;

  // Joins the cluster. Fails as cluster::Node::Start().
  Status Join();

  // Begins to leave the cluster, which may take until `deadline`. Only the first call has an effect.
  void BeginLeave(Time deadline);

  // Returns the result of the leave, or nothing if that is still under way after `timeout`. The result is
  // OK if there was nothing to leave.
  std::optional<Status> AwaitLeave(Duration timeout) const;

  // Returns true if the view shows that this node is leaving.
  bool Departs() const;
  // Returns true if another member is leaving, or has left within the time that AwaitOtherLeaves() keeps it.
  bool OthersLeave() const;

  // Gives the other members a moment to begin their leave, and then blocks until none is leaving, or
  // until the deadline. Call it after the leave.
  void AwaitOtherLeaves(Time deadline) const;

  // Returns why the process has to end, with AfterEviction::kExit; OK if it does not.
  Status eviction() const;

  // These are as in ClusterNode.
  Status Drain(Duration timeout);
  Status Undrain();

  // These are as Down() and AwaitView() of admin::Host.
  Status Down(const std::string& node_id, bool exited);
  void WaitForView(const std::function<bool(const cluster::ViewInfo&)>& is_awaited,
                   Duration timeout) const;

  std::shared_ptr<gossip::Gossip> gossip() const;  // of the last node that has joined
  std::vector<ClusterMember> Members() const;
  std::vector<cluster::MemberInfo> ActiveMembers() const;
  uint64_t departures() const;  // the members that it has seen vanish from the view
  Status WaitForMembers(size_t count, Duration timeout) const;

  // Calls `use` with the present node, unless that is evicted or of no datacenter. `use` must not block.
  void WithDatacenter(const std::function<void(datacenter::Node&)>& use) const;

  bool leaving() const { return leaving_; }  // since BeginLeave()

  // Returns the state of the node for its admin port. Never waits.
  admin::Membership Describe() const;

 private:
  // The current node. If `datacenter` is set, `cluster` is not: it is part of it.
  struct Joined {
    std::unique_ptr<datacenter::Node> datacenter;
    std::unique_ptr<cluster::Node> cluster;
  };

  // These methods run on the thread.
  Status Start(Duration timeout);
  void OnEvicted(const Status& why);
  void DestroyNode();
  // Posts `done` when the store can be joined, after a recovery if it needs one.
  void Recover(std::function<void()> done, std::function<void()> on_closed = nullptr);
  void Rejoin();
  void JoinAgain();
  void Exit(const Status& why);

  // Calls `call` with the present node, on the thread. `what` begins the error if there is none.
  Status WithNode(const std::string& what, const std::function<Status(cluster::Node&)>& call);
  void OnView(const cluster::ViewInfo& view);
  // Blocks until `done` is true, which is asked after each view, or until the timeout.
  void AwaitView(const std::function<bool()>& done, Duration timeout) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  System& system_;
  NodeWire& wire_;  // attached to the current node
  const Options options_;
  Logger& logger_;
  std::atomic<bool> leaving_{false};
  std::atomic<uint64_t> drains_ended_{0};  // by Undrain() or an eviction
  mutable absl::Mutex mutex_;
  std::vector<cluster::MemberInfo> members_ ABSL_GUARDED_BY(mutex_);
  mutable std::vector<cluster::WakeEvent*> waiting_ ABSL_GUARDED_BY(mutex_);  // in AwaitView
  Time other_left_at_ ABSL_GUARDED_BY(mutex_) = Time::min();
  bool others_leave_ ABSL_GUARDED_BY(mutex_) = false;
  bool departs_ ABSL_GUARDED_BY(mutex_) = false;
  std::optional<Status> left_ ABSL_GUARDED_BY(mutex_);
  Status eviction_ ABSL_GUARDED_BY(mutex_);
  std::shared_ptr<gossip::Gossip> gossip_ ABSL_GUARDED_BY(mutex_);
  cluster::ViewInfo view_ ABSL_GUARDED_BY(mutex_);
  datacenter::Node* datacenter_ ABSL_GUARDED_BY(mutex_) = nullptr;  // of `joined_`
  const cluster::Node* cluster_ ABSL_GUARDED_BY(mutex_) = nullptr;  // likewise
  Time first_joined_at_ ABSL_GUARDED_BY(mutex_) = kNever;
  size_t most_members_ ABSL_GUARDED_BY(mutex_) = 0;  // that have been active at a time
  uint64_t departures_ ABSL_GUARDED_BY(mutex_) = 0;

  // Used by the thread only.
  Joined joined_;
  cluster::FormerStore former_store_;
  cluster::StoreIdentity recovered_store_;
  std::unique_ptr<cluster::StoreRecovery> recovery_;
  Time joined_at_;
  int64_t rejoins_ = 0;  // attempts since the node was last a member for long

  const std::unique_ptr<remoting::AsioIo> thread_;  // last: it uses all members above
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_MEMBERSHIP_MEMBERSHIP_KEEPER_H_
