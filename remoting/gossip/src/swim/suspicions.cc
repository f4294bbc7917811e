#include "swim/suspicions.h"

#include <algorithm>
#include <cmath>

namespace quern::gossip {
namespace {

// A member that always lags must still reach verdicts.
constexpr int kPostponementsMax = 3;

}  // namespace

Duration SuspicionTimeout(const Timing& timing, size_t members, size_t confirmations) {
  const auto size = static_cast<double>(members);
  double intervals = timing.suspicion_factor * std::max(1.0, std::log10(size));
  // Neither the suspect nor its first accuser can confirm.
  const double expected = std::min<double>(timing.suspicion_confirmations, size - 2);
  if (timing.lifeguard && expected >= 1) {
    const double progress = std::log1p(static_cast<double>(confirmations)) / std::log1p(expected);
    intervals *= 1 + (timing.suspicion_max_factor - 1) * std::max(0.0, 1 - progress);
  }
  return std::chrono::duration_cast<Duration>(timing.probe_interval * intervals);
}

bool Suspicions::Accuse(const MemberId& id, std::span<const uint64_t> accusers) {
  const auto [place, is_new] = suspects_.try_emplace(
      id, context_.executor, [this, id] { OnTimeout(id); }, context_.clock.Now());
  Suspect& suspect = place->second;
  const size_t before = suspect.accusers.size();
  const size_t wanted = context_.timing.lifeguard ? context_.timing.suspicion_confirmations + 1 : 1;
  for (const uint64_t accuser : accusers) {
    if (suspect.accusers.size() >= wanted) break;
    if (std::ranges::count(suspect.accusers, accuser) == 0) suspect.accusers.push_back(accuser);
  }
  const bool counts = suspect.accusers.size() > before;
  if (is_new || counts) Arm(suspect);
  return counts;
}

std::span<const uint64_t> Suspicions::AccusersOf(const MemberId& id) const {
  const auto found = suspects_.find(id);
  if (found == suspects_.end()) return {};
  return found->second.accusers;
}

void Suspicions::Retime() {
  for (auto& [id, suspect] : suspects_) Arm(suspect);
}

void Suspicions::Arm(Suspect& suspect) {
  const size_t confirmations = std::max<size_t>(suspect.accusers.size(), 1) - 1;
  Duration timeout = SuspicionTimeout(context_.timing, table_.live_count(), confirmations);
  const Duration shortest = SuspicionTimeout(context_.timing, table_.live_count(), SIZE_MAX);
  suspect.reminding = !suspect.reminded && timeout > shortest;
  if (suspect.reminding) timeout = shortest / 2;
  const Time now = context_.clock.Now();
  suspect.due = std::max(now, TimeAfter(suspect.start, timeout));
  suspect.alarm.Set(suspect.due - now);
}

void Suspicions::OnTimeout(const MemberId& id) {
  Suspect& suspect = suspects_.at(id);
  if (suspect.reminding) {
    suspect.reminded = true;
    Arm(suspect);
    return actions_.unconfirmed(id);
  }
  const Time now = context_.clock.Now();
  context_.health.CheckLag(suspect.due, now);
  if (context_.health.Recovering(now) && ++suspect.postponements <= kPostponementsMax) {
    const Duration pause = 2 * context_.timing.probe_interval;
    suspect.due = TimeAfter(now, pause);
    suspect.alarm.Set(pause);
    return;
  }
  actions_.expired(id);
}

}  // namespace quern::gossip
