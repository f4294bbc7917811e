#include "quern/channel/receipt.h"

#include <ostream>

#include "local/channel_core.h"

namespace quern {

std::string_view SendOutcomeName(SendOutcome outcome) {
  static constexpr std::string_view kNames[] = {"accepted", "rejected", "expired", "unknown",
                                                "pending"};
  return kNames[static_cast<size_t>(outcome)];
}

std::ostream& operator<<(std::ostream& out, SendOutcome outcome) {
  return out << SendOutcomeName(outcome);
}

const channel::Verdict& Receipt::Latest() const {
  if (!parcel_->settled.load(std::memory_order_acquire)) {
    channel::ChannelCore& core = *parcel_->sender->core;
    if (core.identity().context.Now() < parcel_->deadline) return verdict_;
    channel::Locked locked(core);
    core.queue().Expire(locked);
  }
  return parcel_->settled.load(std::memory_order_acquire) ? parcel_->verdict : verdict_;
}

Receipt Receipt::Wait(Duration timeout) const {
  if (parcel_ == nullptr) return *this;
  const auto settled = [this] { return parcel_->settled.load(std::memory_order_acquire); };
  if (!settled()) {
    channel::ChannelCore& core = *parcel_->sender->core;
    core.Await(parcel_->watchers, core.identity().context.DeadlineAfter(timeout), settled);
  }
  return channel::ChannelCore::ReceiptOf(parcel_);
}

}  // namespace quern
