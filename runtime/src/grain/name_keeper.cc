#include "grain/name_keeper.h"

#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "grain/activation.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/system.h"
#include "quern/runtime/system_service.h"
#include "scheduler/callback_wait.h"

namespace quern::internal {
namespace {

class NameKeeperSlot final : public SystemService {
 public:
  explicit NameKeeperSlot(System& /*system*/) {}

  void Set(std::shared_ptr<NameKeeper> keeper) {
    absl::MutexLock lock(&mutex_);
    keeper_.swap(keeper);
  }
  std::shared_ptr<NameKeeper> Get() const {
    absl::MutexLock lock(&mutex_);
    return keeper_;
  }
  void Stop() override { Set(nullptr); }

 private:
  mutable absl::Mutex mutex_;
  std::shared_ptr<NameKeeper> keeper_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace

void SetNameKeeper(System& system, std::shared_ptr<NameKeeper> keeper) {
  system.Service<NameKeeperSlot>().Set(std::move(keeper));
}

std::shared_ptr<NameKeeper> KeeperOf(const Activation& activation) {
  System* const system = SystemOf(activation);
  return system == nullptr ? nullptr : system->Service<NameKeeperSlot>().Get();
}

StatusOr<bool> KeepOwnName(const std::string& title, bool is_new) {
  const auto& activation = static_cast<const Activation&>(*CurrentTurn()->cell);
  const std::shared_ptr<NameKeeper> keeper = KeeperOf(activation);
  if (keeper == nullptr) return true;
  CallbackWait<bool> kept(&activation.services());
  keeper->Keep(activation.grain_id(), activation.epoch(), is_new, kept.callback());
  const Time deadline =
      TimeAfter(activation.services().clock().Now(), activation.kind().options.state_timeout);
  if (kept.Wait(deadline, /*cancellable=*/true) == Waiter::Outcome::kWoken) return kept.Take();
  return WithReason(
      absl::UnavailableError("start " + title + ": the control plane has not stored its name"),
      Reason::kStorageUnavailable);
}

void ReleaseOwnName() {
  const auto& activation = static_cast<const Activation&>(*CurrentTurn()->cell);
  if (const auto keeper = KeeperOf(activation)) keeper->Release(activation.grain_id());
}

}  // namespace quern::internal
