#include "local/waiting_work.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include <absl/strings/str_cat.h>

#include "quern/cluster/internal/blocking_calls.h"
#include "quern/cluster/internal/store_guards.h"
#include "quern/cluster/internal/stored_grains.h"
#include "quern/datacenter/internal/home_lookup.h"
#include "quern/runtime/codec.h"
#include "quern/runtime/internal/encoded_target.h"
#include "quern/runtime/internal/imported_work.h"
#include "quern/runtime/internal/row_store.h"
#include "quern/runtime/internal/schedule_homes.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/network_port.h"
#include "quern/runtime/system.h"
#include "quern/schedule/limits.h"

namespace quern::admin {

// The first field of a page of schedules (docs/internals/durable-work.md).
struct SchedulePageHead {
  std::vector<std::string> entries = {};
};

namespace {

constexpr Duration kWorkSearchEvery = std::chrono::seconds(30);
constexpr Duration kWorkSearchWait = std::chrono::milliseconds(200);
constexpr Duration kWorkReadTimeout = std::chrono::seconds(1);
constexpr std::string_view kScheduleShardKind = "quern.schedules";
constexpr std::string_view kSchedulePageKind = "quern.schedules.page";

using cluster::internal::StoreGuards;

bool HasLostState(const std::shared_ptr<cluster::StoreGuard>& guard) {
  return guard->finding() == cluster::StoreGuard::Finding::kLost;
}

// One search. It reads nothing more after its first error.
class WorkSearch {
 public:
  WorkSearch(System& system, const std::atomic<bool>& ends) : system_(system), ends_(ends) {}

  // Its reads pass no guard, so the stores are audited after a find.
  StatusOr<std::string> Run(const std::vector<datacenter::HomeInfo>& held_homes) {
    const StatusOr<std::string> found = Search(held_homes);
    if (!found.ok() || found->empty()) return found;
    const StoreGuards& guards = system_.Service<StoreGuards>();
    for (const auto& guard : {guards.Own(), has_read_global_ ? guards.Global() : nullptr}) {
      if (guard == nullptr) continue;
      const auto verified = internal::BlockFor<bool>(kWorkReadTimeout, [&](auto done) {
        guard->Verify(kWorkReadTimeout,
                      [done](const Status& verdict) { verdict.ok() ? done(true) : done(verdict); });
      });
      if (!verified.ok()) return verified.status();
    }
    return found;
  }

 private:
  StatusOr<std::string> Search(const std::vector<datacenter::HomeInfo>& held_homes) {
    // A home rule may leave the waking to the shards of another datacenter.
    const bool is_tied =
        system_.Service<internal::ScheduleHomesSlot>().IsTied({kScheduleShardKind, "0"});
    if (!is_tied && (HasWakeUps() || Read(internal::ImportedWorkId(0), 0).exists))
      return "outboxes";
    const auto has_entries = [this](const datacenter::HomeInfo& home) {
      return stores_.has_global() && HasEntries(internal::HomeShardKey(home.name, ""), home.term);
    };
    if (HasEntries("", 0) || std::ranges::any_of(held_homes, has_entries))
      return "schedules or outboxes";
    if (!error_.ok()) return error_;
    return "";
  }

  bool MayRead() const { return error_.ok() && !ends_; }

  // A global store also has the wake-ups of kinds that only other datacenters host. An outbox is
  // due in 1970; later wake-ups remove expired replies, which needs no schedules.
  bool HasWakeUps() {
    std::map<internal::RowStore*, std::set<std::string>> kinds;
    for (const std::string& kind : system_.network_port().HostedKinds()) {
      StateStore* const store = internal::EncodedTarget::StoreOfKind(system_, kind);
      if (store != nullptr && store->row_store() != nullptr) kinds[store->row_store()].insert(kind);
    }
    return std::ranges::any_of(kinds, [this](const auto& store) {
      if (!MayRead()) return false;
      const auto found =
          internal::BlockFor<std::vector<internal::WakeUp>>(kWorkReadTimeout, [&](auto done) {
            store.first->ReadWakeUps({.due_by = WallTime()}, kWorkReadTimeout, done);
          });
      error_ = found.status();
      return found.ok() && std::ranges::any_of(*found, [&](const internal::WakeUp& wake_up) {
               return store.second.contains(wake_up.id.kind);
             });
    });
  }

  // The pages of a shard are numbered without a gap, and stay when they become empty.
  bool HasEntries(const std::string& prefix, uint64_t term) {
    for (size_t shard = 0; shard < kScheduleShards; ++shard) {
      for (size_t number = 0; number < kSchedulesPerShardMax / kSchedulesPerPage; ++number) {
        const StoredState stored =
            Read({kSchedulePageKind, absl::StrCat(prefix, shard, ".", number)}, term);
        if (!stored.exists) break;
        SchedulePageHead page;
        const Status read = DerivedCodec<SchedulePageHead>::Decode(stored.snapshot.data, &page);
        if (!read.ok() || !page.entries.empty()) return true;
      }
    }
    return false;
  }

  // `term` is that of the record's home, or 0. After an error the record does not exist.
  StoredState Read(const GrainId& id, uint64_t term) {
    if (!MayRead()) return {};
    has_read_global_ |= term != 0;
    const datacenter::HomeLookup lookup{
        .own = [this](const GrainId& one) { return ReadOwn(one); },
        .global = [this](const GrainId& one) { return stores_.FindGlobal(one, kWorkReadTimeout); },
        .term = term,
        .scope = GrainScope::kGlobal};
    StatusOr<StoredState> stored = term == 0 ? ReadOwn(id) : lookup.Find(id);
    error_ = stored.status();
    return std::move(stored).value_or(StoredState());
  }

  StatusOr<StoredState> ReadOwn(const GrainId& id) const {
    if (stores_.has_own()) return stores_.FindOwn(id, kWorkReadTimeout);
    auto* const catalog = dynamic_cast<StateCatalog*>(&internal::StateStoreOf(system_));
    if (catalog == nullptr) return StoredState();
    return internal::BlockFor<StoredState>(
        kWorkReadTimeout, [&](auto done) { catalog->Find(id, kWorkReadTimeout, done); });
  }

  System& system_;
  const std::atomic<bool>& ends_;
  const cluster::internal::StoredGrains& stores_ =
      system_.Service<cluster::internal::StoredGrains>();
  Status error_;
  bool has_read_global_ = false;
};

}  // namespace

std::string WaitingWork::Find(const Membership& membership) {
  const auto hosts = [](const cluster::MemberInfo& member) {
    return std::ranges::count(member.kinds, kScheduleShardKind) > 0;
  };
  const absl::MutexLock lock(&mutex_);
  const auto take_result = [this](Duration wait) {
    mutex_.AssertHeld();
    if (search_.valid() && search_.wait_for(wait) == std::future_status::ready)
      found_ = search_.get().value_or(found_);
  };
  take_result(Duration::zero());
  if (membership.view.members.empty() || std::ranges::any_of(membership.view.members, hosts) ||
      std::ranges::any_of(system_.Service<StoreGuards>().All(), HasLostState)) {
    found_.clear();
    search_at_ = Time::min();
  } else if (!search_.valid() && SystemClock().Now() >= search_at_) {
    search_at_ = TimeAfter(SystemClock().Now(), kWorkSearchEvery);
    std::vector<datacenter::HomeInfo> held = membership.homes;
    std::erase_if(held, [this](const auto& home) { return home.holder != facts_.datacenter; });
    const auto result = std::make_shared<std::promise<StatusOr<std::string>>>();
    search_ = result->get_future();
    const auto run = [this, held, result] {
      result->set_value(WorkSearch(system_, ends_).Run(held));
    };
    if (!thread_.Post(run)) search_ = {};
    take_result(kWorkSearchWait);
  }
  return found_;
}

}  // namespace quern::admin
