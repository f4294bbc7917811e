#include "relocation/eager_heir.h"

#include <algorithm>
#include <chrono>
#include <string>

#include "quern/cluster/v1/cluster.pb.h"
#include "quern/runtime/internal/named_kind.h"

namespace quern::cluster {
namespace {

// A shorter list is restored with a few writes anyway.
constexpr size_t kReservedGrainsMin = 256;
// Activations wait for the read, so it has little time.
constexpr Duration kHeirReadTimeout = std::chrono::seconds(1);

}  // namespace

void EagerHeir::OnView(const View& before, const View& view) {
  const Member* const self = view.Find(self_);
  if (self == nullptr || self->state != MemberState::kActive) return;
  std::vector<std::string> kinds;
  for (const KindPlacement& placement : self->placements) {
    if (placement.eager && quern::internal::IsProgramKind(placement.kind))
      kinds.push_back(placement.kind);
  }
  if (kinds.empty()) return;
  for (const Member& member : before.members) {
    if (view.Find(member.process_id) != nullptr) continue;
    ++reading_;
    const auto listed = [this, kinds](const StatusOr<std::vector<Record>>& parts) {
      if (parts.ok()) Reserve(*parts, kinds);
      if (--reading_ > 0) return;
      for (const auto& then : std::exchange(waiting_, {})) then();
    };
    records_.plane().List(Table::kControl,
                          records_.PartsPrefix(records_.HostKey(member.process_id)),
                          kHeirReadTimeout, records_.Posted(listed));
  }
}

void EagerHeir::WhenReady(std::function<void()> then) {
  reading_ == 0 ? then() : waiting_.push_back(std::move(then));
}

void EagerHeir::Reserve(const std::vector<Record>& parts, const std::vector<std::string>& kinds) {
  std::vector<GrainId> grains;
  for (const Record& part : parts) {
    v1::EagerGrains list;
    if (!list.ParseFromString(part.value)) continue;
    for (const v1::EagerGrains::Grain& grain : list.grains()) {
      GrainId id(grain.kind(), grain.key());
      if (std::ranges::count(kinds, id.kind) > 0 && id.Validate().ok())
        grains.push_back(std::move(id));
    }
  }
  if (grains.size() < kReservedGrainsMin) return;
  if (EagerList* const list = lists_.Of(0)) list->Reserve(std::move(grains));
}

}  // namespace quern::cluster
