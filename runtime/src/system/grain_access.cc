#include "quern/runtime/internal/grain_access.h"

#include <deque>

#include "grain/grain_proxy.h"
#include "grain/record_write.h"
#include "grain/store_call.h"
#include "grain/store_run.h"
#include "network/router_call.h"
#include "quern/runtime/internal/name_request.h"
#include "quern/runtime/internal/sender_epochs.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/system.h"
#include "system/system_core.h"

namespace quern::internal {
namespace {

// Calls `start` to add a call for each item, and returns their results. At a busy store, the calls wait for
// room in small groups.
template <typename Call, typename Items, typename Start>
auto CallForEach(Activation& activation, Items& items, const Start& start) {
  std::deque<Call> calls;
  std::vector<decltype(calls.front().Await())> results;
  results.reserve(items.size());
  const auto await_all = [&] {
    for (; !calls.empty(); calls.pop_front()) results.push_back(calls.front().Await());
  };
  for (auto& item : items) {
    if (calls.size() >= kStoreCallsPerTurn && activation.store_turn().pacer().busy()) await_all();
    start(calls, item);
  }
  await_all();
  return results;
}

}  // namespace

std::optional<GrainId> GrainIdOf(const Cell& cell) {
  const auto* const proxy = dynamic_cast<const GrainProxyCell*>(&cell);
  if (proxy == nullptr) return std::nullopt;
  return proxy->grain_id();
}

StatusOr<std::string> NameOfActorAt(const System& system, const std::string& address) {
  SystemCore& core = *system.core();
  const Duration timeout = core.options().default_ask_timeout;
  StatusOr<FoundActor> named =
      AwaitRouter<FoundActor>(core, "name " + address + ": ", RouterDeadline(core, timeout),
                              [&](MessageRouter& router, auto done) {
                                router.RequestActor(NameRequest(address), timeout, std::move(done));
                              });
  if (!named.ok()) return named.status();
  return std::move(named->actor);
}

bool HasRouter(const System& system) { return !system.core()->router().empty(); }

// The lease of a node can end, from before it hosts its kinds.
bool IsSteppedAlone(const System& system) {
  return system.core()->options().step_driver != nullptr &&
         system.core()->lease().ValidAt(kNever - Duration(1));
}

bool IsStopping(const System& system) { return system.core()->stopping(); }

void ForgetSenderEpochs(System& system) { system.core()->sender_epochs().Clear(); }

const void* MessageOfCaller(const Signature& signature) {
  const Turn* turn = CurrentTurn();
  if (turn == nullptr) turn = OffloadingTurn();
  Envelope* const envelope = turn == nullptr ? nullptr : turn->envelope;
  if (envelope == nullptr || (envelope->flags & Envelope::kBuilt) == 0) return nullptr;
  return envelope->signature == &signature ? envelope->view() : nullptr;
}

std::optional<OwnActivation> OwnActivation::Get() {
  const Turn* const turn = CurrentTurn();
  auto* const activation = turn == nullptr ? nullptr : dynamic_cast<Activation*>(turn->cell);
  if (activation == nullptr) return std::nullopt;
  return OwnActivation(activation, SystemOf(*activation));
}

const GrainId& OwnActivation::id() const { return activation_->grain_id(); }

const Epoch& OwnActivation::epoch() const { return activation_->epoch(); }

HarmlessCalls::HarmlessCalls() {
  if (Turn* const turn = CurrentTurn()) keys_ = std::exchange(turn->keys, nullptr);
  if (const HandlerEffects* effects = EffectsOfCaller(); effects != nullptr) {
    acted_ = effects->acted();
    asked_ = effects->asked();
  }
}

HarmlessCalls::~HarmlessCalls() {
  if (keys_ != nullptr) CurrentTurn()->keys = keys_;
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
  return CallForEach<StoreCall<ClaimedState>>(
      *activation_, ids, [&](auto& calls, const GrainId& id) {
        const auto claim = [&](auto done) {
          if (!epoch.ok()) return done(epoch.status());
          kind.state_store->Claim(id, *epoch, timeout, std::move(done));
        };
        calls.emplace_back(*activation_, timeout, claim, /*joins=*/!calls.empty());
      });
}

std::vector<StatusOr<StateClaim>> OwnActivation::SaveAll(
    std::vector<std::pair<StateClaim, StateSnapshot>> writes) const {
  return CallForEach<RecordWrite>(*activation_, writes, [&](auto& calls, auto& write) {
    calls.emplace_back(*activation_, write.first, &write.second, /*joins=*/!calls.empty());
  });
}

}  // namespace quern::internal
