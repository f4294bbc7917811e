#include "calls/waiting_line.h"

#include <algorithm>
#include <iterator>
#include <string>

#include "quern/runtime/internal/sender_epochs.h"

namespace quern::cluster {
namespace {

bool ShowsEndOf(const StatusOr<Location>& found, const Epoch& activation) {
  return found.ok() ? activation < found->epoch : absl::IsNotFound(found.status());
}

}  // namespace

WaitingLine::WaitingLine(std::optional<Location> told) {
  if (told.has_value()) AddRoute(*told);
}

Status WaitingLine::CheckRoom(const GrainId& id, size_t size_max) const {
  if (lacks_room_) {
    return absl::ResourceExhaustedError(
        "call " + id.ToString() + ": too many earlier messages are not handled yet; slow down");
  }
  if (size_ < size_max) return absl::OkStatus();
  return absl::ResourceExhaustedError("call " + id.ToString() + ": " + std::to_string(size_) +
                                      " messages already wait until it is located; slow down");
}

// Without a route to flush, nothing distinguishes a call from the last one. It then takes that rank,
// so that a marker for the activation that has ended here covers it, too.
void WaitingLine::Add(GrainCallPtr call) {
  if (routes_.empty() && !calls_.empty()) {
    call->rank = std::max(call->rank, {.addressed = calls_.rbegin()->first.addressed});
  }
  known_ = std::max(known_, call->known);
  Calls& calls = calls_[call->rank];
  calls.push_back(std::move(call));
  ++size_;
}

GrainCallPtr WaitingLine::Next() const {
  if (calls_.empty() || calls_.begin()->first.addressed < NewestRoute()) return nullptr;
  return calls_.begin()->second.front();
}

void WaitingLine::PopNext() {
  Calls& first = calls_.begin()->second;
  first.pop_front();
  --size_;
  if (first.empty()) calls_.erase(calls_.begin());
}

WaitingLine::Calls WaitingLine::TakeAll() {
  Calls all;
  for (auto& [rank, calls] : calls_) all.splice(all.end(), calls);
  calls_.clear();
  size_ = 0;
  return all;
}

std::pair<Time, Epoch> WaitingLine::Search() const {
  Time deadline = Time::min();
  Epoch stale;
  for (const auto& [rank, calls] : calls_) {
    for (const GrainCallPtr& call : calls) {
      deadline = std::max(deadline, call->given_up);
      stale = std::max(stale, call->stale);
    }
  }
  return {deadline, stale};
}

std::vector<GrainCallPtr> WaitingLine::TakeForEncoding() {
  std::vector<GrainCallPtr> taken;
  for (const auto& [rank, calls] : calls_) {
    for (const GrainCallPtr& call : calls) {
      if (!std::exchange(call->encoded, true)) taken.push_back(call);
    }
  }
  return taken;
}

std::set<Epoch> WaitingLine::ForwardAllAs(const Epoch& own) {
  std::set<Epoch> addressed;
  std::set<std::pair<GrainId, Epoch>> senders;
  const size_t size = size_;
  for (GrainCallPtr& call : TakeAll()) {
    const SenderStamp& sender = call->message.sender();
    const bool is_new = !HasEnded(sender) || call->rank.addressed.IsZero();
    if (sender.epoch.home_term != 0 && call->IsOwn() && is_new) {
      call->rank = {.addressed = own};
      senders.emplace(sender.grain, sender.epoch);
    }
    if (sender.epoch.home_term != 0 && !call->rank.addressed.IsZero())
      addressed.insert(call->rank.addressed);
    calls_[call->rank].push_back(std::move(call));
  }
  size_ = size;
  ended_.merge(senders);
  NoteFlushed();
  return addressed;
}

void WaitingLine::AddRoute(const Location& location) {
  if (!location.is_local) routes_.try_emplace(location.epoch, Route{location});
}

// A forwarder is flushed only once, or the calls to a grain that moves often would never catch up with it.
void WaitingLine::AddForwarders(const Location& found) {
  const Epoch known = known_.home_term == found.epoch.home_term ? known_ : Epoch();
  Epoch lowest = found.epoch;
  for (const Location* host = found.previous.get(); host != nullptr; host = host->previous.get()) {
    if (host->is_local || host->epoch < known || flushed_.contains(host->epoch)) continue;
    const Location route{.peer = host->peer, .epoch = host->epoch};
    if (routes_.try_emplace(route.epoch, Route{.location = route, .is_named = true}).second)
      lowest = std::min(lowest, route.epoch);
  }
  if (lowest < found.epoch) LowerOwnRanks(lowest);
}

// The calls of this node's senders may have taken a rank that would let them pass `route`. They now get the one that
// Add() would give them, unless a flush of their sender has ended behind them.
void WaitingLine::LowerOwnRanks(const Epoch& route) {
  const auto is_own = [this](const GrainCallPtr& call) {
    return call->IsOwn() && !HasEnded(call->message.sender());
  };
  const auto would_pass = [&](const auto& ranked) {
    return ranked.first.addressed >= route && std::ranges::any_of(ranked.second, is_own);
  };
  if (std::ranges::none_of(calls_, would_pass)) return;
  for (GrainCallPtr& call : TakeAll()) {
    if (is_own(call)) call->rank = {};
    Add(std::move(call));
  }
}

void WaitingLine::SetLocation(Location location) {
  AddForwarders(location);
  location.previous = nullptr;
  if (reached_.has_value() && reached_->epoch > location.epoch) location = *reached_;
  reached_.reset();
  told_ = routes_.contains(location.epoch);
  routes_.erase(routes_.lower_bound(location.epoch), routes_.end());
  location_ = std::move(location);
}

void WaitingLine::Dislocate() {
  if (std::exchange(told_, false) && location_.has_value()) AddRoute(*location_);
  location_.reset();
  is_paused_ = false;
}

std::vector<Location> WaitingLine::BeginFlushes() {
  std::vector<Location> begun;
  for (auto& [epoch, route] : routes_) {
    if (!std::exchange(route.is_flushing, true)) begun.push_back(route.location);
  }
  return begun;
}

void WaitingLine::OnFlushed(const Epoch& route, const Location& reached) {
  const auto found = routes_.find(route);
  if (found == routes_.end() || !found->second.is_flushing) return;
  routes_.erase(found);
  flushed_.insert(route);
  if (!location_.has_value()) {
    if (!reached_.has_value() || reached.epoch > reached_->epoch) reached_ = reached;
  } else if (reached.epoch > location_->epoch) {
    Dislocate();
    SetLocation(reached);
  }
  if (routes_.empty()) RaiseRanks();
}

void WaitingLine::OnNotFlushed(const Epoch& route) {
  if (const auto found = routes_.find(route); found != routes_.end())
    found->second.is_flushing = false;
}

// The calls that have waited for a flush now take the rank that Add() would give them. Otherwise tells
// that arrive later for an activation that has ended here would overtake them.
void WaitingLine::RaiseRanks() {
  if (calls_.size() < 2) return;
  const GrainCall::Rank rank{.addressed = calls_.begin()->first.addressed};
  Calls& raised = calls_[rank];
  for (auto lower = calls_.upper_bound(rank); lower != calls_.end(); lower = calls_.erase(lower)) {
    for (const GrainCallPtr& call : lower->second) call->rank = rank;
    raised.splice(raised.end(), lower->second);
  }
}

const Location* WaitingLine::OldestRoute() const {
  for (const auto& [epoch, route] : routes_) {
    if (!route.is_named) return &route.location;
  }
  return routes_.empty() ? nullptr : &routes_.begin()->second.location;
}

const GrainCaller::Inspect* WaitingLine::BeginInspection(Time* until) {
  const GrainCaller::Inspect* inspect = nullptr;
  if (calls_.empty()) return inspect;
  for (const GrainCallPtr& call : calls_.begin()->second) {
    if (call->if_active == nullptr) break;
    *until = inspect == nullptr ? call->given_up : std::max(*until, call->given_up);
    inspect = call->if_active;
    call->inspected = true;
  }
  return inspect;
}

bool WaitingLine::IsConfirmedBy(const StatusOr<Location>& found) const {
  return found.ok() && !calls_.empty() && calls_.begin()->second.front()->asked == found->epoch &&
         Search().second < found->epoch;
}

std::vector<Location> WaitingLine::BeginFlushesBefore(const StatusOr<Location>& found) {
  if (found.ok()) AddForwarders(*found);
  std::vector<Location> begun;
  for (auto& [epoch, route] : routes_) {
    if (!ShowsEndOf(found, epoch)) break;
    if (!std::exchange(route.is_flushing, true)) begun.push_back(route.location);
  }
  return begun;
}

// The messages on an old route may activate the grain, so NOT_FOUND waits for their flush, too. No
// failure applies to a call that is younger than the inspection.
WaitingLine::Calls WaitingLine::TakeInspected(const StatusOr<Location>& found) {
  Calls taken;
  for (; !calls_.empty(); PopNext()) {
    const GrainCallPtr& call = calls_.begin()->second.front();
    if (call->if_active == nullptr || (!found.ok() && !call->inspected)) break;
    const auto route = routes_.upper_bound(call->rank.addressed);
    is_paused_ = route != routes_.end() && ShowsEndOf(found, route->first);
    if (is_paused_) break;
    taken.push_back(call);
  }
  return taken;
}

std::vector<WaitingLine::Marker> WaitingLine::TakeMarkers(const Epoch& hosted) {
  std::vector<Marker> due;
  for (Marker& marker : std::exchange(markers_, {})) {
    const auto behind = calls_.upper_bound({.addressed = marker.addressed});
    marker.passes_on = behind == calls_.begin();
    const bool is_parked =
        !marker.passes_on && !hosted.IsZero() && std::prev(behind)->first.addressed >= hosted;
    const bool is_due = (marker.passes_on || is_parked) && NewestRoute() <= marker.addressed;
    if (is_due && is_parked) NoteFlushed();
    (is_due ? due : markers_).push_back(std::move(marker));
  }
  return due;
}

// The sender of the flush may now begin elsewhere. Its node flushes this one before it sends more.
void WaitingLine::NoteFlushed() {
  for (const auto& [rank, calls] : calls_) {
    for (const GrainCallPtr& call : calls) {
      if (call->forwarded && !call->flushed)
        call->flushed = !quern::internal::HasHeardFromSuccessor(call->message);
    }
  }
}

void FailAll(const WaitingLine::Calls& calls, const Status& status) {
  for (const GrainCallPtr& call : calls) std::move(call->message).Fail(status);
}

}  // namespace quern::cluster
