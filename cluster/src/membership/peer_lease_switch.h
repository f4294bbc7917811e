// Decides whether this process takes part in peer leases. A peer lease counts only after the view names a
// length that covers it (Member::has_peer_lease).

#ifndef QUERN_CLUSTER_SRC_MEMBERSHIP_PEER_LEASE_SWITCH_H_
#define QUERN_CLUSTER_SRC_MEMBERSHIP_PEER_LEASE_SWITCH_H_

#include <cstdint>

#include "membership/context.h"

namespace quern::cluster::internal {

class PeerLeaseSwitch {
 public:
  explicit PeerLeaseSwitch(MembershipContext& context) : context_(context) {}

  void OnView(const View& view);

  // Records a successful renewal, which was sent at `sent` under that version of the view.
  void OnRenewed(Time sent, uint64_t view_version);

  // Ends the participation of this incarnation.
  void End() { ended_ = true; }

  // Returns true if this process may ask for acknowledgements and give them now.
  bool IsOn() const;

  // Returns the end of that, unless a renewal succeeds before.
  Time latest_end() const { return TimeAfter(renewed_at_, context_.options.lease.outage_max); }

  // Returns true if the renewals of this process fail, or did so a short time ago.
  bool SeesOutage() const;

  uint64_t members_digest() const { return members_digest_; }

 private:
  MembershipContext& context_;
  Time renewed_at_ = Time::min();  // when the last successful renewal was sent
  uint64_t renewed_version_ = 0;   // of the view at that time
  uint64_t on_since_version_ = 0;  // the first known view with the peer lease; 0: it is off
  bool usable_ = false;            // in the present view
  uint64_t members_digest_ = 0;
  Time outage_ends_ = Time::min();
  bool ended_ = false;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_MEMBERSHIP_PEER_LEASE_SWITCH_H_
