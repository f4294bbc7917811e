#include "registry/final_level.h"

#include <algorithm>

namespace quern::datacenter {
namespace {

// The record of a retired datacenter stays for ever, and no node upgrades it.
bool IsRetired(const DatacenterInfo& info) {
  return info.drained && (info.stale || info.state == DatacenterState::kInactive);
}

}  // namespace

void FinalLevel::Remember(const DatacenterInfo& own) {
  had_record_ = true;
  accepted_ = std::max(accepted_, own.accepted_level);
  final_ = std::max(final_, own.final_level);
}

// A new datacenter accepts what all others have accepted. Retired ones count for that, because a
// rollback may return to one that the new datacenter has replaced.
void FinalLevel::Apply(const Authorship& author, const std::vector<DatacenterInfo>& known,
                       bool is_complete, v1::Datacenter& record) {
  uint32_t by_all_others = is_complete ? author.level : 0;
  uint32_t by_those_in_use = by_all_others;
  for (const DatacenterInfo& other : known) {
    final_ = std::max(final_, other.final_level);
    if (other.id == author.info.id) continue;
    by_all_others = std::min(by_all_others, other.accepted_level);
    if (!IsRetired(other)) by_those_in_use = std::min(by_those_in_use, other.accepted_level);
  }
  const uint32_t accepted =
      std::max({accepted_, author.info.accepted_level, std::min(final_, author.level),
                had_record_ ? 0 : by_all_others});
  record.set_accepted_level(accepted);
  record.set_final_level(std::max(final_, std::min(accepted, by_those_in_use)));
}

}  // namespace quern::datacenter
