#include "cell/caller_shares.h"

#include <algorithm>
#include <bit>
#include <chrono>
#include <cmath>
#include <functional>
#include <string>
#include <utility>

#include "messaging/envelope_extra.h"

namespace quern::internal {
namespace {

constexpr size_t kCallersMax = 4096;
constexpr Duration kHalfLife = std::chrono::seconds(1);
constexpr Duration kForgottenAfter = std::chrono::seconds(10);
constexpr double kUsualOverAsks = 64;

double Seconds(Duration time) { return std::chrono::duration<double>(time).count(); }

// Two callers with one key only share an account.
uint64_t KeyOf(const Envelope& ask, Duration left) {
  constexpr uint64_t kFromPeer = uint64_t{1} << 63;
  constexpr uint64_t kFromThread = uint64_t{1} << 62;
  const EnvelopeExtra* const extra = FindExtra(ask);
  const uint64_t origin = extra != nullptr && extra->receiver() != nullptr ? kFromPeer : 0;
  const uint64_t id = SenderIdOf(ask);
  if (origin != 0 && !extra->sender.grain.kind.empty()) {
    return origin | (id ^ std::hash<std::string>()(extra->sender.grain.key));
  }
  if (id != 0) return origin | id;
  const auto millis = static_cast<uint64_t>(left / std::chrono::milliseconds(1));
  return origin | kFromThread | static_cast<uint64_t>(std::bit_width(millis));
}

}  // namespace

CallerShares::Caller CallerShares::Identify(const Envelope& ask, Duration left, Time now) {
  const uint64_t key = KeyOf(ask, left);
  if (const auto known = accounts_.find(key); known != accounts_.end()) {
    known->second.has_returned = true;
    return {.key = key};
  }
  if (accounts_.size() >= kCallersMax) MakeRoom(now);
  accounts_[key].updated = now;
  return {.key = key, .is_new = true};
}

void CallerShares::MakeRoom(Time now) {
  absl::erase_if(accounts_, [now](const auto& entry) {
    return !entry.second.has_returned || now - entry.second.updated > kForgottenAfter;
  });
  if (accounts_.size() > kCallersMax - kCallersMax / 4) accounts_.clear();
}

CallerShares::Account& CallerShares::AccountOf(Caller caller, Time now) {
  const auto known = caller.is_new ? accounts_.end() : accounts_.find(caller.key);
  Account& account = known == accounts_.end() ? newcomers_ : known->second;
  if (now > account.updated) {
    account.used *= std::exp2(-Seconds(now - account.updated) / Seconds(kHalfLife));
    account.updated = now;
  }
  return account;
}

double CallerShares::Rank(Caller caller, Duration cost, Time now) {
  Account& account = AccountOf(caller, now);
  if (std::exchange(account.batch, batch_) != batch_) account.ranked = 0;
  account.ranked += Seconds(cost);
  return account.used + account.ranked;
}

double CallerShares::Modesty(Caller caller, Time now) {
  const double used = AccountOf(caller, now).used;
  usual_ += (used - usual_) / kUsualOverAsks;
  return usual_ + used > 0 ? usual_ / (usual_ + used) : 0.5;
}

void CallerShares::Charge(Caller caller, Duration cost, Time now) {
  AccountOf(caller, now).used += Seconds(cost);
  if (caller.is_new && accounts_.contains(caller.key)) {
    AccountOf({.key = caller.key}, now).used += Seconds(cost);
  }
}

}  // namespace quern::internal
