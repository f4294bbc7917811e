// Implements AskBatch of quern/ask_many.h.

#include <utility>
#include <vector>

#include "cell/turn.h"
#include "grain/grain_proxy.h"
#include "quern/ask_many.h"
#include "quern/runtime/batch_router.h"

namespace quern::internal {

struct AskBatch::Asks {
  GrainServices* services = nullptr;  // of the first grain; the messages keep it alive
  std::vector<GrainAsk> gathered;
};

AskBatch::AskBatch() : asks_(std::make_unique<Asks>()) {}
AskBatch::~AskBatch() = default;

CellPtr<Cell> AskBatch::Through(const CellPtr<Cell>& target) {
  auto* const grain = dynamic_cast<GrainProxyCell*>(target.get());
  if (grain == nullptr) return target;
  // The asks of a batch share their headers, but each needs a derived key of its own.
  const Turn* const turn = CurrentTurn() != nullptr ? CurrentTurn() : OffloadingTurn();
  if (turn != nullptr && turn->keys != nullptr) return target;
  auto& services = static_cast<GrainServices&>(grain->services());
  if (asks_->services == nullptr) asks_->services = &services;
  if (asks_->services != &services || services.stopping() ||
      services.grain_kinds().FindStateless(grain->kind()) != nullptr) {
    return target;
  }
  const RouterSlot::Use router = services.router().Enter();
  return router ? grain->Gathering(&asks_->gathered) : target;
}

void AskBatch::Send() {
  if (asks_->gathered.empty()) return;
  std::vector<GrainAsk> asks = std::move(asks_->gathered);
  const RouterSlot::Use router = asks_->services->router().Enter();
  if (auto* batches = router ? dynamic_cast<BatchRouter*>(router.operator->()) : nullptr) {
    return batches->RouteBatch(std::move(asks));
  }
  for (GrainAsk& ask : asks) {
    if (router) {
      router->RouteGrain(ask.target, std::move(ask.message));
    } else {
      std::move(ask.message)
          .Fail(absl::UnavailableError(ask.target.ToString() + ": the network was removed"));
    }
  }
}

}  // namespace quern::internal
