#include "quern/runtime/internal/grain_access.h"

#include <deque>

#include "grain/grain_proxy.h"
#include "grain/record_write.h"
#include "grain/store_call.h"
#include "grain/store_run.h"
#include "quern/runtime/internal/sender_epochs.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/system.h"
#include "system/system_core.h"

namespace quern::internal {
namespace {

template <typename Call>
auto AwaitEachCall(std::deque<Call>& calls) {
  std::vector<decltype(calls.front().Await())> results;
  results.reserve(calls.size());
  for (Call& call : calls) results.push_back(call.Await());
  return results;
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
  std::deque<StoreCall<ClaimedState>> calls;
  for (const GrainId& id : ids) {
    calls.emplace_back(*activation_, timeout, [&](auto done) {
      if (!epoch.ok()) return done(epoch.status());
      kind.state_store->Claim(id, *epoch, timeout, std::move(done));
    });
  }
  return AwaitEachCall(calls);
}

std::vector<StatusOr<StateClaim>> OwnActivation::SaveAll(
    std::vector<std::pair<StateClaim, StateSnapshot>> writes) const {
  std::deque<RecordWrite> calls;
  for (auto& [claim, snapshot] : writes) calls.emplace_back(*activation_, claim, &snapshot);
  return AwaitEachCall(calls);
}

}  // namespace quern::internal
