#include "messaging/route_load.h"

#include "messaging/envelope_extra.h"

namespace quern::internal {

void RouteLoad::Begin(const std::shared_ptr<RouteLoad>& load, Envelope& envelope) {
  if (RouteLoad* earlier = Of(envelope); earlier != nullptr) earlier->End(envelope);
  ExtraOf(envelope).load = load;
  load->fetch_add(1, std::memory_order_relaxed);
  if (!envelope.is_ask()) return;
  TinyLockHolder lock(load->lock_);
  load->last_ask_ = &envelope;
}

RouteLoad* RouteLoad::Of(const Envelope& envelope) {
  const EnvelopeExtra* extra = FindExtra(envelope);
  return extra == nullptr ? nullptr : static_cast<RouteLoad*>(extra->load.get());
}

void RouteLoad::End(const Envelope& envelope) {
  if (!envelope.is_ask()) {
    fetch_sub(1, std::memory_order_relaxed);
    return;
  }
  TinyLockHolder lock(lock_);
  if (last_ask_ == &envelope) last_ask_ = nullptr;
  fetch_sub(1, std::memory_order_relaxed);
}

void RouteLoad::TimedOut(Time now) {
  busy_until_.store(TimeAfter(now, kBusyAfterTimeout), std::memory_order_relaxed);
}

int64_t RouteLoad::Unhandled(const Clock& clock) {
  const int64_t unanswered = Unanswered();
  Time until = busy_until_.load(std::memory_order_relaxed);
  if (until == Time::min()) return unanswered;
  if (clock.Now() < until) return unanswered + 1;
  busy_until_.compare_exchange_strong(until, Time::min(), std::memory_order_relaxed);
  return unanswered;
}

// An ask ends a little after its answer. An asker that sends again at once would see a tie between
// the routee that has just answered and one that is busy. So a single ask does not count once it is
// answered; with more messages the routee is busy anyway.
int64_t RouteLoad::Unanswered() {
  const int64_t count = load(std::memory_order_relaxed);
  if (count != 1) return count;
  TinyLockHolder lock(lock_);
  const uint32_t state =
      last_ask_ == nullptr ? 0 : last_ask_->ask_state.load(std::memory_order_relaxed);
  const bool answered = (state & (Envelope::kClaimed | Envelope::kGivenUp)) == Envelope::kClaimed;
  return load(std::memory_order_relaxed) - (answered ? 1 : 0);
}

}  // namespace quern::internal
