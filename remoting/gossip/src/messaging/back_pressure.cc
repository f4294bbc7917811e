#include "messaging/back_pressure.h"

#include <chrono>

#include "quern/gossip/message_limits.h"
#include "quern/gossip/v1/messaging.pb.h"

namespace quern::gossip {
namespace {

constexpr Duration kHoldReviewPause = std::chrono::milliseconds(5);
constexpr Duration kHoldRenewalPause = limits::kHoldMax / 10;

}  // namespace

void BackPressure::Hold(const Peer& sender, const std::string& type) {
  if (told_.size() >= limits::kHoldsMax) return;
  const auto [hold, is_new] = told_.try_emplace({sender, type}, Time::min());
  if (is_new && Tell(hold->first, /*is_held=*/true).ok()) hold->second = parts_.clock.Now();
  review_.SetIfIdle(kHoldReviewPause);
}

void BackPressure::Review() {
  const Time now = parts_.clock.Now();
  for (auto next = told_.begin(); next != told_.end();) {
    const auto hold = next++;
    auto& [key, told] = *hold;
    if (parts_.has_room(MemberId{key.first.process_id}, key.second)) {
      if (Tell(key, /*is_held=*/false).ok() || TimeAfter(told, limits::kHoldMax) <= now)
        told_.erase(hold);
    } else if (TimeAfter(told, kHoldRenewalPause) <= now && Tell(key, /*is_held=*/true).ok()) {
      told = now;
    }
  }
  if (!told_.empty()) review_.Set(kHoldReviewPause);
}

Status BackPressure::Tell(const Key& key, bool is_held) {
  const auto& [sender, type] = key;
  const MemberId id{sender.process_id};
  if (sender.process_id == parts_.carrier.self().process_id) {
    parts_.own_holds.Set(id, type, is_held);
    return absl::OkStatus();
  }
  v1::Letter letter;
  letter.set_type(type);
  letter.add_except(std::string(id.view()));
  letter.set_hold(is_held);
  const std::string bytes = letter.SerializeAsString();
  Status sent = parts_.carrier.SendReliable(sender, Channel::kMessaging, bytes);
  // The connection is full of this member's own messages, which a datagram overtakes.
  if (!sent.ok() && is_held) parts_.carrier.Send(sender, Channel::kMessaging, bytes);
  return sent;
}

}  // namespace quern::gossip
