#include "membership/serving_time.h"

#include <algorithm>

#include "quern/runtime/check.h"

namespace quern::cluster::internal {

// A renewal that was confirmed late may grant less than the peers have.
void ServingTime::OnRenewed(Time until) {
  if (until <= until_) return;
  EndPeerLease("the lease is renewed");
  if (std::exchange(told_fenced_, false)) {
    context_.logger.Log(LogLevel::kInfo, "the lease is renewed: this node serves again",
                        {{"incarnation", context_.options.self.incarnation}});
  }
  Extend(until);
}

void ServingTime::OnAcknowledged(Time until, Time latest_end) {
  QUERN_DCHECK(until <= latest_end);
  if (until <= until_ || until <= context_.clock.Now()) return;
  peers_until_ = until;
  told_fenced_ = false;
  const Time before = std::exchange(latest_end_, latest_end);
  if (before == Time::min()) {
    context_.logger.Log(
        LogLevel::kWarn, "the lease cannot be renewed: this node serves on its peers' word",
        {{"at_most_s", (latest_end - context_.clock.Now()) / std::chrono::seconds(1)},
         {"why", Why()}});
  }
  if (before != latest_end) observer_.OnPeerLease(latest_end);
  Extend(until);
}

// The warning comes a little after the lease has run out. A process that resumes after its eviction
// learns of the eviction first and then logs only that.
void ServingTime::Extend(Time until) {
  // No renewal and no vote grants more than fence_at, and none revives a membership that has ended.
  QUERN_DCHECK(until <= TimeAfter(context_.clock.Now(), context_.options.lease.fence_at));
  QUERN_DCHECK(context_.phase != Phase::kClosing && context_.phase != Phase::kOut);
  until_ = until;
  observer_.OnServingUntil(until);
  context_.executor.Cancel(timer_);
  const Duration left = until - context_.clock.Now();
  timer_ = context_.After(left + context_.options.lease.renew_timeout, [this] { OnRunOut(); });
}

void ServingTime::OnRunOut() {
  if (context_.phase != Phase::kMember || context_.clock.Now() < until_) return;
  EndPeerLease(until_ >= latest_end_ ? "outage_max has passed"
                                     : "no majority of the members answers");
  told_fenced_ = true;
  context_.logger.Log(LogLevel::kWarn,
                      "fenced: the lease could not be renewed, nothing is served until it is",
                      {{"incarnation", context_.options.self.incarnation}, {"why", Why()}});
}

void ServingTime::EndPeerLease(std::string_view why) {
  if (std::exchange(latest_end_, Time::min()) == Time::min()) return;
  context_.logger.Log(LogLevel::kWarn, "this node no longer serves on its peers' word",
                      {{"why", why}});
  observer_.OnPeerLease(Time::min());
}

void ServingTime::Stop() {
  context_.executor.Cancel(timer_);
  until_ = Time::min();
  peers_until_ = std::min(peers_until_, context_.clock.Now());
  observer_.OnServingUntil(until_);
  EndPeerLease("its membership ends");
}

// The lease in the control plane needs none: it is taken only after a margin has passed.
Duration ServingTime::MarginLeft() const {
  const Time end = peers_until_ + context_.options.lease.length / 8;
  return end > context_.clock.Now() ? end - context_.clock.Now() : Duration::zero();
}

std::string ServingTime::Why() const {
  const std::string trouble = trouble_();
  return trouble.empty() ? "no renewal was sent in time: was this process paused?" : trouble;
}

}  // namespace quern::cluster::internal
