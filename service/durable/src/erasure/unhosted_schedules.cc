#include "erasure/unhosted_schedules.h"

#include <algorithm>

#include <absl/strings/str_cat.h>

#include "quern/runtime/internal/await_result.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/state_catalog.h"
#include "schedule/page_store.h"
#include "schedule/shard_protocol.h"

namespace quern {
namespace {

Status SchedulesNeedAHost() {
  return absl::FailedPreconditionError(
      "the store may have schedules of it, and no node hosts schedules; call "
      "quern::HostSchedules(), or add quern::SchedulesKind() to the kinds of a node");
}

// The lowest epoch fences no shard. It is refused if one has ever claimed the page.
StatusOr<StoredState> ReadUnhostedPage(System& system, const GrainId& id, Time deadline) {
  StateStore& store = internal::StateStoreOf(system);
  const Duration timeout = deadline - system.clock().Now();
  if (auto* const catalog = dynamic_cast<StateCatalog*>(&store)) {
    return internal::AwaitResult<StatusOr<StoredState>>(
        system, deadline, [&](auto done) { catalog->Find(id, timeout, done); });
  }
  auto claimed = internal::AwaitResult<StatusOr<ClaimedState>>(
      system, deadline, [&](auto done) { store.Claim(id, Epoch(), timeout, done); });
  if (!claimed.ok())
    return absl::IsAborted(claimed.status()) ? SchedulesNeedAHost() : claimed.status();
  return StoredState{.id = id, .exists = claimed->exists, .snapshot = std::move(claimed->snapshot)};
}

}  // namespace

// The pages of a shard are numbered without a gap, and stay when they become empty.
Status CheckNoUnhostedSchedules(System& system, const GrainId& grain, Time deadline) {
  const auto is_of_grain = [&grain](const schedule::Entry& entry) {
    return !entry.id.is_wake_up() && entry.id.receiver() == grain;
  };
  for (uint32_t number = 0; number < schedule::kPagesMax; ++number) {
    const GrainId id(schedule::kPageKind,
                     absl::StrCat(schedule::ShardNumberOf(grain), ".", number));
    const StatusOr<StoredState> stored = ReadUnhostedPage(system, id, deadline);
    if (!stored.ok() || !stored->exists) return stored.status();
    const StatusOr<schedule::Page> page = schedule::DecodePage(stored->snapshot);
    if (!page.ok()) return page.status();
    if (std::ranges::any_of(page->entries, is_of_grain)) return SchedulesNeedAHost();
  }
  return absl::OkStatus();
}

}  // namespace quern
