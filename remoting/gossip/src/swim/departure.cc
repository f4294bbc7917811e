#include "swim/departure.h"

#include <algorithm>
#include <string>
#include <utility>

namespace quern::gossip {

void Departure::Leave(Membership::Done done) {
  callers_.push_back(std::move(done));
  if (view_.active()) {
    view_.Leave();
    for (const MemberEntry* peer : view_.table().peers()) pending_.insert(peer->member.id);
    deadline_ = TimeAfter(context_.clock.Now(), context_.timing.leave_timeout);
  }
  alarm_.SetIfIdle({});
}

void Departure::OnAck(const MemberId& from) {
  if (pending_.erase(from) == 0) return;
  acknowledged_ = true;
  if (pending_.empty()) alarm_.Set({});
}

void Departure::Notify() {
  std::erase_if(pending_, [this](const MemberId& id) {
    const MemberEntry* entry = view_.table().Find(id);
    return entry == nullptr || !entry->usable();
  });
  const Time now = context_.clock.Now();
  if (pending_.empty() || now >= deadline_) {
    Status result;
    if (!acknowledged_ && !pending_.empty()) {
      result = absl::DeadlineExceededError(
          "no member has acknowledged the leave; the others will see this member as failed");
    }
    for (const Membership::Done& done : std::exchange(callers_, {})) done(result);
    return;
  }

  v1::SwimPacket notice;
  notice.mutable_leave();
  view_.Write(view_.self(), notice);
  const std::string bytes = notice.SerializeAsString();
  // The later half of the attempts uses connections, in case datagrams do not get through.
  const bool reliable = deadline_ - now < context_.timing.leave_timeout / 2 &&
                        pending_.size() <= limits::kDirectMembersMax;
  for (size_t i = 0; i < std::min(pending_.size(), limits::kLeaveBurstMax); ++i) {
    const auto next = pending_.upper_bound(cursor_);
    cursor_ = next == pending_.end() ? *pending_.begin() : *next;
    const Peer peer = PeerOf(view_.table().Find(cursor_)->member);
    context_.carrier.Send(peer, Channel::kSwim, bytes);
    if (reliable) context_.carrier.SendReliable(peer, Channel::kSwim, bytes).IgnoreError();
  }
  alarm_.Set(std::min(context_.timing.gossip_interval, deadline_ - now));
}

}  // namespace quern::gossip
