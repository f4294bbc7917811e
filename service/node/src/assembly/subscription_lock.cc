#include "assembly/subscription_lock.h"

#include <atomic>
#include <chrono>
#include <optional>
#include <stop_token>
#include <utility>

#include "quern/locks.h"
#include "quern/runtime/internal/helper_actor.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/system.h"

// Listings take the actors of this namespace for Quern's own.
namespace quern::channel {
namespace {

constexpr Duration kLockRetryPause = std::chrono::milliseconds(500);

// The claim shares it with the actor that waits for the lock. The lock ends with it.
struct NameLock {
  std::string name;
  std::function<void()> wake;
  std::stop_source withdrawn;
  std::atomic<bool> granted{false};  // from then on `guard` is constant
  LockGuard guard;
  std::optional<std::stop_callback<std::function<void()>>> on_loss;
};

struct AcquireName {};

// An actor that lives until the lock is granted or withdrawn.
class SubscriptionStandby : public Actor<Protocol<void(AcquireName)>> {
 public:
  explicit SubscriptionStandby(std::weak_ptr<NameLock> lock) : lock_(std::move(lock)) {}

  void OnStart(Context& context) {
    context.PausePassivation();
    After(Duration::zero(), AcquireName{});
  }

  void On(const AcquireName&, Context& context) {
    const std::shared_ptr<NameLock> lock = lock_.lock();
    if (lock == nullptr) return context.Stop();
    StatusOr<LockGuard> guard =
        ClusterLock(context.system(), "quern.subscription." + lock->name, LockScope::kDatacenter)
            .Acquire({.timeout = has_logged_ ? Duration::max() : kLockTimeoutDefault,
                      .stop = lock->withdrawn.get_token()});
    if (guard.ok()) {
      lock->guard = *std::move(guard);
      lock->granted = true;
      lock->on_loss.emplace(lock->guard.lost(), lock->wake);
      lock->wake();
      return context.Stop();
    }
    const bool is_damaged = absl::IsDataLoss(guard.status());
    if ((is_damaged || absl::IsDeadlineExceeded(guard.status())) &&
        !std::exchange(has_logged_, true)) {
      context.system().logger().Log(is_damaged ? LogLevel::kError : LogLevel::kInfo,
                                    "a durable subscription waits for its name as a standby",
                                    {{"name", lock->name}, {"why", guard.status()}});
    }
    After(kLockRetryPause, AcquireName{});
  }

 private:
  const std::weak_ptr<NameLock> lock_;
  bool has_logged_ = false;
};

class LockClaim final : public topic::NameClaim {
 public:
  // The spawn fails only while the System stops, which also ends the subscription.
  LockClaim(System& system, const std::string& name, std::function<void()> wake) {
    lock_->name = name;
    lock_->wake = std::move(wake);
    system.SpawnUnnamed<SubscriptionStandby>(internal::HelperOptions(), std::weak_ptr(lock_))
        .IgnoreError();
  }
  ~LockClaim() override {
    if (!lock_->granted) lock_->withdrawn.request_stop();
  }

  Phase phase() const override {
    if (!lock_->granted) return Phase::kWaiting;
    return lock_->guard.held() ? Phase::kHeld : Phase::kLost;
  }

 private:
  const std::shared_ptr<NameLock> lock_ = std::make_shared<NameLock>();
};

}  // namespace
}  // namespace quern::channel

namespace quern::internal {

topic::ClaimName SubscriptionLocks(System& system) {
  return [&system](const std::string& name, std::function<void()> wake) {
    return std::make_unique<channel::LockClaim>(system, name, std::move(wake));
  };
}

}  // namespace quern::internal
