#include "relocation/eager_lists.h"

#include <utility>

namespace quern::cluster {

EagerLists::EagerLists(const EagerRecords& records, const remoting::ProcessId& self, Clock& clock,
                       EagerRestorer::Port port, std::function<bool()> has_lease)
    : self_(self), clock_(clock), port_(std::move(port)), has_lease_(std::move(has_lease)) {
  terms_.try_emplace(0, records, self_, port_).first->second.serving_until = kNever;
}

void EagerLists::OnView(const ViewPtr& view) {
  view_ = view;
  for (auto& [number, term] : terms_) term.restorer.OnView(view);
}

// The restorer may be dropped before an activation ends. Posted() drops the answer then.
void EagerLists::Hold(uint64_t term, const EagerRecords& records) {
  EagerRestorer::Port port = port_;
  port.activate = [this, records](const GrainId& id, std::function<void(const Status&)> done) {
    port_.activate(id, records.Posted(std::move(done)));
  };
  port.may_restore = [this, term] { return Serves(term); };
  Term& held = terms_.try_emplace(term, records, self_, std::move(port)).first->second;
  if (view_ != nullptr) held.restorer.OnView(view_);
}

// The second search finds a list that the former holder was still writing, or that a stale read has
// missed.
void EagerLists::SetServingUntil(uint64_t term, Time until) {
  const auto found = terms_.find(term);
  if (found == terms_.end()) return;
  const bool served = Serves(term);
  found->second.serving_until = until;
  if (served || !Serves(term) || view_ == nullptr) return;
  found->second.restorer.Search();
  found->second.restorer.SearchLater();
}

void EagerLists::SetMoving(uint64_t term) {
  const auto found = terms_.find(term);
  if (found == terms_.end()) return;
  found->second.moving = true;
  if (found->second.list) found->second.list->Flush();
}

bool EagerLists::Stays(uint64_t term) const {
  const auto found = terms_.find(term);
  return found != terms_.end() && !found->second.moving;
}

bool EagerLists::Serves(uint64_t term) const {
  return Stays(term) && clock_.Now() < *ServingUntil(term);
}

std::optional<Time> EagerLists::ServingUntil(uint64_t term) const {
  const auto found = terms_.find(term);
  return found == terms_.end() ? std::nullopt : std::optional(found->second.serving_until);
}

EagerList* EagerLists::Of(uint64_t term) {
  const auto found = terms_.find(term);
  const Member* const self = view_ == nullptr ? nullptr : view_->Find(self_);
  if (found == terms_.end() || self == nullptr) return nullptr;
  Term& held = found->second;
  if (!held.list) {
    held.list.emplace(held.records, self_, self->incarnation,
                      [this, &held] { return has_lease_() && MayWrite(held); });
  }
  return &*held.list;
}

bool EagerLists::Contains(uint64_t term, const GrainId& id) const {
  const auto found = terms_.find(term);
  return found != terms_.end() && found->second.list && found->second.list->Contains(id);
}

void EagerLists::Remove(uint64_t term, const GrainId& id) {
  if (Contains(term, id)) terms_.find(term)->second.list->Remove(id);
}

bool EagerLists::Flush() {
  bool done = true;
  for (auto& [number, term] : terms_) {
    if (term.list && MayWrite(term) && !term.list->Flush()) done = false;
  }
  return done;
}

}  // namespace quern::cluster
