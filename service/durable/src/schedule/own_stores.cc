// Implements WatchOwnStores(). Only the hosts of a kind know its store, and they need not host a shard.

#include <algorithm>
#include <atomic>
#include <list>
#include <optional>
#include <string>
#include <vector>

#include "quern/runtime/internal/encoded_target.h"
#include "quern/runtime/internal/grain_access.h"
#include "quern/runtime/internal/helper_actor.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/network_port.h"
#include "quern/schedule/internal/wake_ups.h"
#include "schedule/import_reader.h"
#include "schedule/wake_up_poller.h"

namespace quern::schedule {
namespace {

struct OwnStoresWatched final : SystemService {
  explicit OwnStoresWatched(System& /*system*/) {}
  void Stop() override {}

  std::atomic<bool> begun{false};
};

// A database with rows may still have the lists of its older format; a store in memory has none.
std::vector<StateStore*> OwnStoresOf(System& system) {
  std::vector<StateStore*> stores;
  for (const std::string& kind : system.network_port().HostedKinds()) {
    StateStore* const store = internal::EncodedTarget::StoreOfKind(system, kind);
    if (store == nullptr || store == &internal::StateStoreOf(system)) continue;
    if (store->row_store() == nullptr || dynamic_cast<StateCatalog*>(store) != nullptr)
      stores.push_back(store);
  }
  return stores;
}

struct LookForImports {};

class OwnStoresWatch : public Actor<PolledApi, void(LookForImports)> {
 public:
  explicit OwnStoresWatch(bool in_cluster) : in_cluster_(in_cluster) {}

  void OnStart(Context& context) {
    context.PausePassivation();
    Self().Tell(LookForImports{});
  }

  void On(const LookForImports&, Context& context) {
    System& system = context.system();
    if (internal::IsStopping(system)) return;
    if (in_cluster_ && !internal::HasRouter(system)) {
      After(kScheduleShardCallEvery, LookForImports{});
      return;
    }
    // The stores of a program without schedules get no call.
    if (!readers_.empty() || ShardAt(system, kWakingShard).Ask(Poll{}).ok()) {
      if (in_cluster_ && !poller_.has_value()) poller_.emplace(system, Self());
      for (StateStore* store : OwnStoresOf(system)) {
        if (poller_.has_value()) poller_->Add(*store);
        if (std::ranges::count(readers_, store, &ImportReader::store) == 0)
          readers_.emplace_back(system, *store, Self());
      }
      On(Poll{}, context);
    }
    After(kImportCheckEvery, LookForImports{});
  }

  void On(const Poll&, Context& context) {
    for (ImportReader& reader : readers_) reader.Advance();
    if (!poller_.has_value() || internal::IsStopping(context.system())) return;
    Cancel(timer_);
    const Time next = poller_->Advance();
    if (next != kNever) timer_ = After(next - context.system().clock().Now(), Poll{});
  }

 private:
  const bool in_cluster_;
  std::list<ImportReader> readers_;
  // For the wake-ups that an import or a single process has left. Grains of a cluster write none here.
  std::optional<WakeUpPoller> poller_;
  TimerId timer_ = 0;
};

}  // namespace

void WatchOwnStores(System& system, bool in_cluster) {
  if (OwnStoresOf(system).empty() || system.Service<OwnStoresWatched>().begun.exchange(true))
    return;
  // It fails only if the system stops.
  system.SpawnUnnamed<OwnStoresWatch>(internal::HelperOptions(), in_cluster).IgnoreError();
}

}  // namespace quern::schedule
