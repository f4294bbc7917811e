#include "coordination/lock_callers.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "quern/runtime/check.h"

namespace quern::cluster {

uint64_t LockCallers::Add(std::shared_ptr<LockRequest> request) {
  const uint64_t number = ++context_.last_number;
  const LockRequest::Terms& terms = request->terms();
  LockWish& wish = wishes_[number];
  wish.queues = terms.queues;
  wish.grant.set_node(context_.node.name);
  wish.grant.set_datacenter(context_.node.datacenter);
  wish.grant.set_value(terms.value);
  v1::LockClaim& claim = *wish.grant.mutable_claim();
  claim.set_process_id(context_.process);
  claim.set_number(number);
  claim.set_incarnation(context_.incarnation);
  claim.set_permits(terms.permits);
  claim.set_capacity(terms.capacity);

  if (!terms.queues) tries_.insert(number);
  ++context_.counts->waiting;
  request->Accept(obstacle_);
  numbers_[request.get()] = number;
  requests_[number] = std::move(request);
  return number;
}

uint64_t LockCallers::Add(const std::shared_ptr<LockReading>& reading) {
  reading->Accept(obstacle_);
  readings_[++context_.last_number] = reading;
  return context_.last_number;
}

void LockCallers::EndWish(uint64_t number) {
  if (wishes_.erase(number) != 0) --context_.counts->waiting;
  tries_.erase(number);
}

void LockCallers::EndHold(uint64_t number) {
  if (held_.erase(number) != 0) --context_.counts->held;
}

void LockCallers::Remove(uint64_t number, const Dismissal& dismissal) {
  EndWish(number);
  EndHold(number);
  releasing_.erase(number);
  const std::shared_ptr<LockRequest> request = std::move(requests_.extract(number).mapped());
  numbers_.erase(request.get());
  request->Dismiss(dismissal);
}

void LockCallers::Withdraw(const LockRequest& request) {
  const auto found = numbers_.find(&request);
  if (found == numbers_.end()) return;
  const uint64_t number = found->second;
  if (wishes_.contains(number)) return Remove(number, {});
  EndHold(number);
  releasing_.insert(number);
}

void LockCallers::Reconcile(const v1::LockRecord& lock, uint64_t revision, bool may_grant) {
  // Each request waits, holds or releases.
  QUERN_DCHECK(requests_.size() == wishes_.size() + held_.size() + releasing_.size());
  std::set<uint64_t> recorded;
  for (const v1::LockGrant& grant : lock.grants()) {
    if (grant.claim().process_id() != context_.process) continue;
    const uint64_t number = grant.claim().number();
    recorded.insert(number);
    if (!may_grant || !wishes_.contains(number)) continue;
    // Other processes ignore the grants of a session that has ended.
    QUERN_DCHECK(!context_.is_global() ||
                 wishes_.at(number).grant.claim().incarnation() == context_.incarnation);
    const FencingToken token = TokenOf(grant, context_.node.store.number, revision);
    // The counters change first, so that a caller finds its own grant in them.
    EndWish(number);
    held_.insert(number);
    ++context_.counts->held;
    ++context_.counts->granted;
    if (!requests_.at(number)->Grant(token)) Remove(number, {});
  }
  std::vector<uint64_t> missing;
  std::ranges::set_difference(held_, recorded, std::back_inserter(missing));
  context_.counts->lost += std::ssize(missing);
  std::ranges::set_difference(releasing_, recorded, std::back_inserter(missing));
  for (const uint64_t number : missing) {
    Remove(number, {absl::AbortedError("its record in the control plane was overwritten")});
  }
}

void LockCallers::Refuse(const Dismissal& dismissal, uint64_t through) {
  while (!wishes_.empty() && wishes_.begin()->first <= through) {
    Remove(wishes_.begin()->first, dismissal);
  }
  while (!readings_.empty() && readings_.begin()->first <= through) {
    const auto reading = readings_.extract(readings_.begin()).mapped().lock();
    if (reading != nullptr) reading->Dismiss(dismissal);
  }
}

void LockCallers::RefuseTries(const Status& why, uint64_t through,
                              const std::set<uint64_t>& granted) {
  for (const uint64_t number : std::vector(tries_.begin(), tries_.upper_bound(through))) {
    if (!granted.contains(number)) Remove(number, {why});
  }
}

void LockCallers::DropExpiring(Time time, uint64_t through) {
  // A single caller keeps its chance, because it delays no other one.
  while (wishes_.size() > 1) {
    const auto& [number, wish] = *wishes_.begin();
    if (number > through || !wish.queues || requests_.at(number)->terms().deadline >= time) return;
    const auto lasting = std::make_shared<Obstacle>();
    lasting->Set(absl::DeadlineExceededError("other callers were ahead for the whole time"));
    requests_.at(number)->Accept(lasting);
    Remove(uint64_t{number}, {});
  }
}

void LockCallers::Publish(const LockState& state, uint64_t through) {
  std::erase_if(readings_, [&](const auto& entry) {
    const std::shared_ptr<LockReading> reading = entry.second.lock();
    if (reading == nullptr) return true;
    if (entry.first > through) return false;
    reading->Publish(state);
    return !reading->follows();
  });
}

void LockCallers::Lose(const Status& why, bool lapse, uint64_t through) {
  for (const uint64_t number : held_) {
    if (number > through) break;
    if (requests_.at(number)->Lose(why) && lapse) ++context_.counts->lost;
  }
}

void LockCallers::DismissAll(const Dismissal& dismissal) {
  Refuse(dismissal);
  while (!requests_.empty()) Remove(requests_.begin()->first, dismissal);
}

void LockCallers::Review() {
  std::erase_if(readings_, [](const auto& entry) { return entry.second.expired(); });
  if (requests_.empty() || !requests_.begin()->second->terms().name.is_election) return;
  const Status why = absl::CancelledError("the candidate is no longer eligible");
  for (const auto& [number, request] : std::map(requests_)) {
    if (request->IsEligible()) continue;
    if (wishes_.contains(number)) {
      Remove(number, {why, /*may_rejoin=*/true});
    } else {
      request->Lose(why);
    }
  }
}

bool LockCallers::Holds(uint64_t number) const {
  return held_.contains(number) && requests_.at(number)->status().ok();
}

bool LockCallers::has_followers() const {
  return std::ranges::any_of(readings_, [](const auto& entry) {
    const std::shared_ptr<LockReading> reading = entry.second.lock();
    return reading != nullptr && reading->follows();
  });
}

uint64_t LockCallers::NewestUnanswered(const std::set<uint64_t>& granted) const {
  const uint64_t reading = readings_.empty() ? 0 : readings_.rbegin()->first;
  for (auto wish = wishes_.rbegin(); wish != wishes_.rend(); ++wish) {
    if (!granted.contains(wish->first)) return std::max(wish->first, reading);
  }
  return reading;
}

}  // namespace quern::cluster
