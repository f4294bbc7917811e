#include "messaging/holds.h"

#include <algorithm>

#include "messaging/send_queues.h"
#include "quern/gossip/message_limits.h"

namespace quern::gossip {

void Holds::Set(const MemberId& recipient, const std::string& type, bool is_held) {
  const Time now = clock_.Now();
  const absl::MutexLock lock(&mutex_);
  if (is_held && ends_.size() >= limits::kHoldsMax)
    std::erase_if(ends_, [now](const auto& hold) { return hold.second <= now; });
  ends_.erase({type, recipient});
  if (is_held && ends_.size() < limits::kHoldsMax)
    ends_[{type, recipient}] = TimeAfter(now, limits::kHoldMax);
  is_empty_ = ends_.empty();
}

void Holds::Forget(const MemberId& recipient) {
  const absl::MutexLock lock(&mutex_);
  std::erase_if(ends_, [&](const auto& hold) { return hold.first.second == recipient; });
  is_empty_ = ends_.empty();
}

Status Holds::Check(const MemberId& to, const std::string& type, std::span<const MemberId> except) {
  if (is_empty_) return absl::OkStatus();
  const Time now = clock_.Now();
  const absl::MutexLock lock(&mutex_);
  for (auto hold = ends_.lower_bound({type, to}); hold != ends_.end(); ++hold) {
    const auto& [held_type, recipient] = hold->first;
    if (held_type != type || (to != kEverybody && recipient != to)) break;
    if (hold->second > now && std::ranges::count(except, recipient) == 0) {
      return absl::ResourceExhaustedError("member " + recipient.ToString() +
                                          " has not handled earlier messages yet; back off");
    }
  }
  return absl::OkStatus();
}

}  // namespace quern::gossip
