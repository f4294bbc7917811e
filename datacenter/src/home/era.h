// An era is the time between two losses of writes in the global control plane (docs/internals/datacenters.md). It
// begins closed, and opens when no lease of the former one can be valid. Executor only.

#ifndef QUERN_DATACENTER_SRC_HOME_ERA_H_
#define QUERN_DATACENTER_SRC_HOME_ERA_H_

#include <algorithm>
#include <compare>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/cluster/control_plane.h"
#include "quern/datacenter/v1/home.pb.h"

namespace quern::datacenter {

struct Era {
  // Terms are stored with the state of grains, so this number must never fall.
  static constexpr uint64_t kGenerations = 1'000'000;

  static Era Of(const v1::GlobalEra& record) { return {record.number(), !record.closed()}; }

  v1::GlobalEra ToProto() const {
    v1::GlobalEra record;
    record.set_number(number);
    record.set_closed(!open);
    return record;
  }

  // Returns the era that begins if writes of this one are lost.
  Era Next() const { return {number + 1, false}; }

  // Returns the generation with which each home begins. It is above all those of earlier eras, including
  // the ones that no running node knows.
  uint64_t first_generation() const { return number * kGenerations + 1; }

  auto operator<=>(const Era&) const = default;

  uint64_t number = 0;
  bool open = true;
};

// Returns the key of the record in Table::kControl of the global control plane.
inline std::string EraKey(std::string_view cluster) {
  return cluster::EscapeKeyToken(cluster) + ".global_era";
}

// The latest era that a node has heard of. It only advances, so any source and any order is safe.
class KnownEra {
 public:
  const Era& get() const { return era_; }

  // Returns true once a keeper has compared the global control plane with what the datacenter remembers.
  bool confirmed() const { return confirmed_; }
  bool usable() const { return confirmed_ && era_.open; }

  void Merge(const Era& era) { Set(era, confirmed_); }
  void Confirm(const Era& era) { Set(era, true); }

  // Adds a function that is called after each change, with the era before it. That is the present one
  // if it has only been confirmed. Observers must not change the era.
  void Observe(std::function<void(const Era& before)> observer) {
    observers_.push_back(std::move(observer));
  }

 private:
  void Set(const Era& era, bool confirmed) {
    if (era <= era_ && confirmed == confirmed_) return;
    confirmed_ = confirmed;
    const Era before = std::exchange(era_, std::max(era_, era));
    for (const auto& observer : observers_) observer(before);
  }

  Era era_;
  bool confirmed_ = false;
  std::vector<std::function<void(const Era&)>> observers_;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_HOME_ERA_H_
