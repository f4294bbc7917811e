#include "membership/peer_lease_switch.h"

#include "view/voters.h"

namespace quern::cluster::internal {

void PeerLeaseSwitch::OnView(const View& view) {
  const Member* const self = view.Find(context_.self());
  const bool is_on = self != nullptr && self->has_peer_lease;
  if (!is_on) on_since_version_ = 0;
  if (is_on && on_since_version_ == 0) on_since_version_ = view.version;
  usable_ = is_on && self->state != MemberState::kJoining;
  members_digest_ = DigestOfMembers(view);
}

void PeerLeaseSwitch::OnRenewed(Time sent, uint64_t view_version) {
  const LeaseTimes& times = context_.options.lease;
  const Time now = context_.clock.Now();
  // After an outage the members renew one after the other. The last ones still need the first ones.
  const bool was_away = renewed_at_ != Time::min() && now - renewed_at_ >= times.fence_at / 2;
  if (was_away) outage_ends_ = TimeAfter(now, times.length);
  renewed_at_ = sent;
  renewed_version_ = view_version;
}

// A renewal after the switch shows that no member has taken the lease under the short length.
bool PeerLeaseSwitch::IsOn() const {
  return usable_ && !ended_ && context_.phase == Phase::kMember &&
         renewed_version_ >= on_since_version_ && context_.clock.Now() < latest_end();
}

bool PeerLeaseSwitch::SeesOutage() const {
  const LeaseTimes& times = context_.options.lease;
  const Time now = context_.clock.Now();
  return now >= TimeAfter(renewed_at_, times.renew_every + times.renew_timeout) ||
         now < outage_ends_;
}

}  // namespace quern::cluster::internal
