#include "schedule/wake_up.h"

#include <atomic>
#include <memory>
#include <optional>
#include <string>

#include "quern/runtime/future.h"
#include "quern/runtime/internal/event_log.h"
#include "quern/runtime/internal/grain_access.h"
#include "quern/runtime/internal/owed_wake_ups.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/schedule/internal/wake_ups.h"
#include "schedule/clock_sweeps.h"
#include "schedule/shard_protocol.h"

namespace quern::schedule {
namespace {

// Whether a System has found that the shard with the WakeUpPoller is hosted.
struct PollerContact final : SystemService {
  explicit PollerContact(System& /*system*/) {}
  void Stop() override {}

  std::atomic<bool> made{false};
  std::atomic<WallTime> reported{WallTime::min()};
};

// In a cluster the shard may run on a node that knows only the common store, and a home rule may tie it
// to another datacenter, or to one that is lost.
bool SeesStoreOf(System& system, const Ref<ShardApi>& shard, const GrainId& grain) {
  if (!internal::HasRouter(system)) return true;
  const StateStore& common = internal::StateStoreOf(system);
  return internal::HostedStoreOf(*shard.cell(), grain.kind) == &common &&
         (common.seen_by_other_processes() ||
          internal::PlacementOf(system, kShardKind) != nullptr) &&
         !system.Service<internal::ScheduleHomesSlot>().IsTied(
             {kShardKind, std::to_string(kWakingShard)});
}

bool IsPolled(System& system, const GrainId& grain) {
  return SeesStoreOf(system, ShardAt(system, kWakingShard), grain) && ContactShards(system).ok();
}

// Returns null unless a mirror sees to the wake-up of the calling grain. Its lists need the first shard.
std::shared_ptr<internal::OwedWakeUps> MirrorOf(System& system, const GrainId& grain) {
  const GrainPlacement* const placement = internal::PlacementOf(system, grain.kind);
  if (placement == nullptr || placement->home_state != HomeState::kMirrored) return nullptr;
  const std::optional<internal::OwnActivation> own = internal::OwnActivation::Get();
  if (!own.has_value() || own->epoch().home_term == 0 || !IsPolled(system, grain)) return nullptr;
  return system.Service<internal::OwedWakeUpsSlot>().Get();
}

}  // namespace

Status ContactShards(System& system) {
  std::atomic<bool>& made = system.Service<PollerContact>().made;
  if (made) return absl::OkStatus();
  const AskOptions in_a_save{.reentrancy = Reentrancy::kStash, .uninterruptible = true};
  Status polled = ShardAt(system, kWakingShard).Ask(Poll{}, in_a_save);
  if (polled.ok()) made = true;
  return polled;
}

// A failure only delays workflows after a wrong clock, so it fails no save.
void ReportClock(System& system) {
  std::atomic<WallTime>& reported = system.Service<PollerContact>().reported;
  const WallTime now = system.clock().WallNow();
  WallTime last = reported;
  const bool is_recent = last <= now && now - kClockReportEvery < last;
  if (is_recent || !reported.compare_exchange_strong(last, now)) return;
  const internal::HarmlessCalls harmless;
  AskThen(ShardAt(system, kWakingShard), Poll{Nanoseconds(now)}, kScheduleShardCallEvery,
          [](const Status&) {});
}

StatusOr<bool> ArrangeWakeUp(System& system, const GrainId& grain, bool in_commit) {
  if (in_commit && IsPolled(system, grain)) return true;
  if (const auto owed = MirrorOf(system, grain)) {
    const uint64_t debt = owed->Add(grain);
    SetWakeUpThen(system, grain, kScheduleShardCallEvery,
                  [owed, grain, debt](const Status& set) { owed->Settle(grain, debt, set.ok()); });
    return false;
  }
  if (Status set = SetWakeUp(system, grain); !set.ok()) return set;
  return false;
}

}  // namespace quern::schedule
