#include "membership/peer_lease_switch.h"

#include "view/voters.h"

namespace quern::cluster::internal {

void PeerLeaseSwitch::OnView(const View& view) {
  const Member* const self = view.Find(context_.self());
  const bool is_on = self != nullptr && self->has_peer_lease;
  if (!is_on) state_.on_since_version = 0;
  if (is_on && state_.on_since_version == 0) state_.on_since_version = view.version;
  state_.usable = is_on && self->state != MemberState::kJoining;
  state_.members_digest = DigestOfMembers(view);
}

void PeerLeaseSwitch::OnRenewed(Time sent, uint64_t view_version) {
  const LeaseTimes& times = context_.options.lease;
  const Time now = context_.clock.Now();
  // After an outage the members renew one after the other. The last ones still need the first ones.
  const bool was_away =
      state_.renewed_at != Time::min() && now - state_.renewed_at >= times.fence_at / 2;
  if (was_away) state_.outage_ends = TimeAfter(now, times.length);
  state_.renewed_at = sent;
  state_.renewed_version = view_version;
}

// A renewal after the switch shows that no member has taken the lease under the short length.
bool PeerLeaseSwitch::IsOn() const {
  return state_.usable && !state_.ended && context_.phase == Phase::kMember &&
         state_.renewed_version >= state_.on_since_version && context_.clock.Now() < latest_end();
}

bool PeerLeaseSwitch::SeesOutage() const {
  const LeaseTimes& times = context_.options.lease;
  const Time now = context_.clock.Now();
  return now >= TimeAfter(state_.renewed_at, times.renew_every + times.renew_timeout) ||
         now < state_.outage_ends;
}

}  // namespace quern::cluster::internal
