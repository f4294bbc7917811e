// Follows the view record. It learns newer views from reads, from the watch, from other members and
// from the writes of this process, and sends the views that this process has written to the
// members.
//
// A view that does not descend from the known one shows that the control plane has lost writes.
// From then on this member is frozen. With MembershipOptions::ends_with_store, a sealed view shows that
// as well, and so does an older or missing one that a compare-and-set confirms.

#ifndef QUERN_CLUSTER_SRC_MEMBERSHIP_VIEW_TRACKER_H_
#define QUERN_CLUSTER_SRC_MEMBERSHIP_VIEW_TRACKER_H_

#include <functional>
#include <memory>
#include <utility>

#include "membership/context.h"
#include "quern/cluster/v1/cluster.pb.h"

namespace quern::cluster::internal {

class ViewTracker {
 public:
  struct Callbacks {
    // Called with each newer view, which is in context.view by then. `continuous`: it directly
    // follows the one before.
    std::function<void(bool continuous)> changed;
    // Called once, when the store is known to have lost writes.
    std::function<void(const Status& why)> frozen;
  };

  ViewTracker(MembershipContext& context, Callbacks callbacks)
      : context_(context), callbacks_(std::move(callbacks)) {}

  // Watches the record until StopWatching().
  void Watch();
  void StopWatching();

  // Takes a view that was read, pushed or written. Returns false if it does not descend from ours.
  bool Learn(const v1::View& record, bool written_here);

  // Tests a record that was read: it has `version` at `revision`, or both are 0 if it is missing. If it
  // is older than the known view, the read was stale or the store has lost writes. A write of the sealed
  // view at that revision decides, because it succeeds only in the second case.
  void Challenge(uint64_t version, uint64_t revision);

  // Reports that the store has lost writes.
  void Freeze(const Status& why);

  // Reads the view until that version is here.
  void OnHigherVersion(uint64_t version);

  // Reads the view.
  void Fetch();

  // Sends the known view to a process that has an older one.
  void SendTo(const remoting::PeerAddress& peer);

  bool frozen() const { return frozen_; }

 private:
  bool Descends(const v1::View& record) const;
  void Push();

  MembershipContext& context_;
  const Callbacks callbacks_;
  std::unique_ptr<WatchHandle> watch_;
  v1::ViewPushed known_;  // context.view as it is stored
  ViewPtr view_before_;   // the previous view; its removed members are notified as well
  uint64_t wanted_version_ = 0;
  int fetches_ = 0;  // since a version was wanted
  bool fetching_ = false;
  bool challenging_ = false;
  bool frozen_ = false;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_MEMBERSHIP_VIEW_TRACKER_H_
