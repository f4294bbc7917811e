#include "node/upgrade_step.h"

#include <utility>

#include "quern/cluster/limits.h"
#include "quern/runtime/internal/row_store.h"

namespace quern::cluster {
namespace {

constexpr uint32_t kStepLevel = quern::internal::kRowsLevel;
static_assert(kImplicitFinalLevelMax < kStepLevel && kStepLevel <= kProtocolLevelMin);

}  // namespace

void UpgradeStep::OnView() {
  seat_.SetKnowsDerivedKeys(node_.view != nullptr, !awaits_datacenters_);
  if (is_taken_ || node_.options.final_level < kStepLevel) return;
  if (node_.view == nullptr || node_.view->Find(node_.process_id) == nullptr) return;
  if (awaits_datacenters_) return;
  is_taken_ = true;
  seat_.UpgradeStores();
}

// The own store waits as well, because its records reach other datacenters when a grain becomes global.
void UpgradeStep::OnFinalLevel(uint32_t level) {
  if (level >= kStepLevel && std::exchange(awaits_datacenters_, false)) OnView();
}

}  // namespace quern::cluster
