#include "quern/runtime/internal/grain_access.h"

#include <absl/synchronization/mutex.h>

#include "grain/grain_proxy.h"
#include "grain/store_call.h"
#include "grain/store_run.h"
#include "quern/runtime/internal/sender_epochs.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/system.h"
#include "system/system_core.h"

namespace quern::internal {
namespace {

// Calls `start(index, callback)` for each of `count` calls of a store, and waits for all of them.
template <typename T, typename Start>
std::vector<StatusOr<T>> AwaitStoreCalls(Activation& activation, size_t count, Start start) {
  // Shared, because a store may answer after the wait has ended.
  struct Answers {
    absl::Mutex mutex;
    std::vector<StatusOr<T>> results;
    size_t open = 0;
  };
  if (count == 0) return {};
  const auto answers = std::make_shared<Answers>();
  answers->results.assign(count, absl::DeadlineExceededError("the state store has not answered"));
  answers->open = count;
  const auto start_all = [&](auto done) {
    for (size_t i = 0; i < count; ++i) {
      start(i, [answers, done, i](StatusOr<T> result) {
        absl::ReleasableMutexLock lock(&answers->mutex);
        answers->results[i] = std::move(result);
        if (--answers->open != 0) return;
        lock.Release();
        done(true);
      });
    }
  };
  AwaitStore<bool>(activation, activation.kind().options.state_timeout, start_all).IgnoreError();
  const absl::MutexLock lock(&answers->mutex);
  return answers->results;
}

}  // namespace

std::optional<GrainId> GrainIdOf(const Cell& cell) {
  const auto* const proxy = dynamic_cast<const GrainProxyCell*>(&cell);
  if (proxy == nullptr) return std::nullopt;
  return proxy->grain_id();
}

bool HasRouter(const System& system) { return !system.core()->router().empty(); }

// The lease of a node can end, from before it hosts its kinds.
bool IsSteppedAlone(const System& system) {
  return system.core()->options().step_driver != nullptr &&
         system.core()->lease().ValidAt(kNever - Duration(1));
}

bool IsStopping(const System& system) { return system.core()->stopping(); }

void ForgetSenderEpochs(System& system) { system.core()->sender_epochs().Clear(); }

std::optional<OwnActivation> OwnActivation::Get() {
  const Turn* const turn = CurrentTurn();
  auto* const activation = turn == nullptr ? nullptr : dynamic_cast<Activation*>(turn->cell);
  if (activation == nullptr) return std::nullopt;
  return OwnActivation(activation, SystemOf(*activation));
}

const GrainId& OwnActivation::id() const { return activation_->grain_id(); }

const Epoch& OwnActivation::epoch() const { return activation_->epoch(); }

HarmlessCalls::HarmlessCalls() {
  if (const HandlerEffects* effects = EffectsOfCaller(); effects != nullptr) {
    acted_ = effects->acted();
    asked_ = effects->asked();
  }
}

HarmlessCalls::~HarmlessCalls() {
  if (HandlerEffects* effects = EffectsOfCaller(); effects != nullptr)
    effects->Restore(acted_, asked_);
}

void OwnActivation::LoseState(const Status& why) const { activation_->object().LoseState(why); }

const Status& OwnActivation::state_lost() const { return activation_->object().state_lost(); }

std::shared_ptr<void> OwnActivation::KeepActive() const {
  activation_->open_work()->Begin(kNever);
  return {activation_,
          [cell = CellPtr<Activation>::Share(activation_)](void*) { cell->open_work()->End(); }};
}

std::vector<StatusOr<ClaimedState>> OwnActivation::ClaimAll(const std::vector<GrainId>& ids) const {
  const GrainKind& kind = activation_->kind();
  const Duration timeout = kind.options.state_timeout;
  const StatusOr<Epoch> epoch = kind.store_run->ClaimEpoch(*activation_, timeout);
  return AwaitStoreCalls<ClaimedState>(*activation_, ids.size(), [&](size_t i, auto done) {
    if (!epoch.ok()) return done(epoch.status());
    kind.state_store->Claim(ids[i], *epoch, timeout, std::move(done));
  });
}

std::vector<StatusOr<StateClaim>> OwnActivation::SaveAll(
    std::vector<std::pair<StateClaim, StateSnapshot>> writes) const {
  const GrainKind& kind = activation_->kind();
  return AwaitStoreCalls<StateClaim>(*activation_, writes.size(), [&](size_t i, auto done) {
    kind.state_store->Save(writes[i].first, std::move(writes[i].second), kind.options.state_timeout,
                           std::move(done));
  });
}

}  // namespace quern::internal
