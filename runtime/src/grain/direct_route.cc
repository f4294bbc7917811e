#include "grain/direct_route.h"

#include <typeinfo>

#include "grain/activation.h"
#include "grain/grain_host.h"
#include "grain/hazard_pointers.h"
#include "grain/services.h"
#include "scheduler/worker.h"

namespace quern::internal {

DirectRoute::~DirectRoute() {
  if (Activation* activation = to_.load(std::memory_order_acquire); activation != nullptr) {
    activation->Release();  // no other thread uses it: it would hold the Ref
  }
}

bool DirectRoute::open() const {
  if (!has_target()) return false;
  if (services_.router().number() == 0) return true;
  const Worker* worker = Worker::Current();
  return worker != nullptr && !NeedsStamp(*worker);
}

Worker* DirectRoute::Visitor() const {
  Worker* worker = Worker::Current();
  if (worker == nullptr || &worker->scheduler() != &services_.scheduler()) return nullptr;
  return services_.stopping() ? nullptr : worker;
}

bool DirectRoute::NeedsStamp(const Worker& worker) const {
  if (services_.router().number() == 0) [[likely]]
    return false;
  const ScheduledTurn* turn = worker.turn();
  return turn != nullptr && typeid(*turn->runnable) == typeid(Activation);
}

bool DirectRoute::Passes(Activation& activation, const Worker& worker) const {
  const uint32_t router = services_.router().number();
  if (router == 0) [[likely]]
    return true;
  return activation.acceptance().direct_router() == router &&
         services_.lease().ValidAt(worker.now());
}

bool DirectRoute::Post(Envelope* envelope) {
  if (!has_target()) return false;
  Worker* worker = Visitor();
  if (worker == nullptr || (envelope->flags & Envelope::kExtra) != 0) return false;
  if (NeedsStamp(*worker)) return false;
  if (const ScheduledTurn* turn = worker->turn(); turn != nullptr)
    envelope->sender_id = turn->cell_id;
  return Put(*worker, envelope);
}

bool DirectRoute::PostStamped(Envelope* envelope) {
  if (!has_target()) return false;
  Worker* worker = Visitor();
  return worker != nullptr && Put(*worker, envelope);
}

bool DirectRoute::Put(Worker& worker, Envelope* envelope) {
  if (envelope->is_ask()) worker.tells().End();  // sends batched tells first, to keep the order
  Activation* closed = nullptr;
  {
    const HazardGuard guard(services_.grain_host().hazard_pointers(), worker, to_);
    if (!guard || !Passes(*guard.get(), worker)) return false;
    if (guard->Admit(envelope)) [[likely]]
      return true;
    if (!guard->acceptance().closed()) return false;
    closed = guard.get();
  }
  if (to_.compare_exchange_strong(closed, nullptr, std::memory_order_seq_cst)) LetGo(closed);
  return false;
}

bool DirectRoute::PostChain(MailboxNode* first, MailboxNode* last) {
  Worker* worker = Visitor();
  if (worker == nullptr) return false;
  const HazardGuard guard(services_.grain_host().hazard_pointers(), *worker, to_);
  return guard && Passes(*guard.get(), *worker) && guard->AdmitChain(first, last);
}

void DirectRoute::Set(CellPtr<Activation> activation) {
  if (Visitor() == nullptr || !activation->kind().TakesDirect()) return;
  if (!services_.options().grain_filters.empty()) return;  // these filters must see every call
  if (to_.load(std::memory_order_relaxed) == activation.get()) return;
  // Sequentially consistent, as HazardGuard requires: either another worker sees the new target, or
  // LetGo() sees its guard.
  LetGo(to_.exchange(activation.release(), std::memory_order_seq_cst));
}

void DirectRoute::LetGo(Activation* activation) {
  if (activation == nullptr) return;
  services_.grain_host().hazard_pointers().AwaitNone(activation);
  activation->Release();
}

}  // namespace quern::internal
