#include "grain/mass_end.h"

namespace quern::internal {

struct MassEnd::Order {
  StorePacer::Place End(Activation& activation, StorePacer::Place place) {
    if (!activation.closed()) place = activation.store_turn().SwapPlace(place);
    activation.RequestEnd(why, cause);
    // GrainHost::CancelAll() sets the flag and then looks for the request, so one of the two cancels.
    if (state != nullptr && state->cancels) activation.RequestStop();
    CountDown();
    return place;
  }

  void CountDown() {
    if (state != nullptr) --state->waiting;
    --left;
  }

  Status why;
  Deactivation::Cause cause = Deactivation::Cause::kRequest;
  MassEndState* state = nullptr;
  std::atomic<size_t> left{0};
};

MassEnd::MassEnd(std::vector<CellPtr<Activation>> activations, Status why,
                 Deactivation::Cause cause, MassEndState* state)
    : order_(std::make_shared<Order>()) {
  order_->why = std::move(why);
  order_->cause = cause;
  order_->state = state;
  order_->left = activations.size();
  if (state != nullptr) {
    state->cancels = false;
    state->waiting += activations.size();
  }
  for (CellPtr<Activation>& activation : activations) {
    const StoreTurn& turn = activation->store_turn();
    const StorePacer::Ticket ticket = turn.pacer().Enqueue(
        turn.KindUsesStore() ? StorePacer::Lane::kEnd : StorePacer::Lane::kPlainEnd,
        [order = order_, activation](StorePacer::Place place) {
          return order->End(*activation, place);
        });
    tickets_.emplace_back(std::move(activation), ticket);
  }
}

MassEnd::~MassEnd() {
  for (const auto& [activation, ticket] : tickets_) {
    if (left() != 0 && activation->store_turn().pacer().Withdraw(ticket)) order_->CountDown();
  }
}

size_t MassEnd::left() const { return order_->left; }

}  // namespace quern::internal
