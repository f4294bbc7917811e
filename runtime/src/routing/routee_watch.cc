#include "routing/routee_watch.h"

#include "quern/runtime/internal/name_request.h"
#include "quern/runtime/network_port.h"

namespace quern::internal {

std::shared_ptr<RouteeWatch> RouteeWatch::Start(CellPtr<RemoteActorCell> actor, std::string name) {
  auto self = std::make_shared<RouteeWatch>(std::move(actor), std::move(name));
  const auto enter = [weak = self->weak_from_this()](State state) {
    if (const auto alive = weak.lock()) alive->state_.store(state, std::memory_order_relaxed);
  };
  self->watch_->on_begun = [enter, weak = self->weak_from_this()](const Status& begun) {
    // The name of a node in another datacenter is known only once there is a connection to it.
    if (const auto alive = weak.lock(); alive && begun.ok()) alive->LearnName();
    if (absl::IsUnavailable(begun)) enter(State::kLost);  // this node is between two memberships
  };
  self->watch_->on_ended = [enter](bool lost) { enter(lost ? State::kLost : State::kEnded); };
  self->Watch();
  return self;
}

RouteeWatch::~RouteeWatch() {
  if (const RouterSlot::Use router = network().router().Enter()) {
    router->UnwatchActor(actor_->Path(), watch_);
  }
}

void RouteeWatch::Watch() {
  LearnName();
  const RouterSlot::Use router = network().router().Enter();
  if (!router) return state_.store(State::kLost, std::memory_order_relaxed);
  router->WatchActor(actor_->Path(), watch_);
}

void RouteeWatch::LearnName() {
  const RouterSlot::Use router = network().router().Enter();
  if (!router || !name().empty()) return;
  router->RequestActor(NameRequest(actor_->Path()), kLookUpEvery,
                       [weak = weak_from_this()](const StatusOr<FoundActor>& named) {
                         if (const auto self = weak.lock(); self && named.ok())
                           self->OnName(named->actor);
                       });
}

std::string RouteeWatch::name() {
  const TinyLockHolder lock(lock_);
  return name_;
}

void RouteeWatch::OnName(std::string name) {
  const TinyLockHolder lock(lock_);
  name_ = std::move(name);
}

bool RouteeWatch::TakeLookUp() {
  const Time now = network().clock().Now();
  Time due = next_look_up_.load(std::memory_order_relaxed);
  return now >= due && next_look_up_.compare_exchange_strong(due, TimeAfter(now, kLookUpEvery),
                                                             std::memory_order_relaxed);
}

// A new watch would not do as the question: one of an unknown node begins before it ends, and in
// between the router would use the routee.
void RouteeWatch::LookUp(OnSuccessor on_successor) {
  const RouterSlot::Use router = network().router().Enter();
  if (!router) return;
  ActorRequest request{.actor = name(), .messages = actor_->MessageNames()};
  if (request.actor.empty()) request.actor = actor_->Path();
  router->RequestActor(std::move(request), kLookUpEvery,
                       [weak = weak_from_this(),
                        on_successor = std::move(on_successor)](const StatusOr<FoundActor>& found) {
                         if (const auto self = weak.lock(); self && found.ok())
                           self->OnFound(*found, on_successor);
                       });
}

void RouteeWatch::OnFound(const FoundActor& found, const OnSuccessor& on_successor) {
  if (found.actor != actor_->Path()) return on_successor(actor_->ProxyOf(found));
  State lost = State::kLost;
  if (state_.compare_exchange_strong(lost, State::kRunning, std::memory_order_relaxed)) Watch();
}

}  // namespace quern::internal
