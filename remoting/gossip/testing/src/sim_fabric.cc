#include "quern/testing/sim_fabric.h"

#include <algorithm>

namespace quern::testing {

SimHost& SimFabric::Host(const std::string& address) {
  std::unique_ptr<SimHost>& host = hosts_[address];
  if (host == nullptr) host = std::make_unique<SimHost>();
  return *host;
}

void SimFabric::Block(const std::string& from, const std::string& to) {
  blocked_.emplace(&Host(from), &Host(to));
}

void SimFabric::Heal() {
  blocked_.clear();
  for (auto& [address, host] : hosts_) host->side = 0;
}

bool SimFabric::Passes(const SimHost& from, const SimHost& to) const {
  return !from.down && !to.down && from.side == to.side &&
         (blocked_.empty() || !blocked_.contains(std::pair(&from, &to)));
}

Duration SimFabric::Hold(const SimHost& from, const SimHost& to) const {
  return std::max({from.held_until, to.held_until, time_.Now()}) - time_.Now();
}

bool SimFabric::Chance(double probability) {
  return probability > 0 && static_cast<double>(random_->Next() >> 11) * 0x1p-53 < probability;
}

Duration SimFabric::Delay() {
  if (faults_.jitter <= Duration::zero()) return faults_.delay;
  return faults_.delay + Duration(random_->Below(faults_.jitter.count()));
}

Duration SimFabric::ReliableDelay(Duration first_retry) {
  Duration delay = Delay();
  for (Duration retry = first_retry; retry < std::chrono::minutes(1); retry *= 2) {
    if (!Chance(faults_.loss)) break;
    delay += retry;
  }
  return delay;
}

}  // namespace quern::testing
