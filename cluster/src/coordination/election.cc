#include "quern/election.h"

#include <utility>

#include <absl/strings/str_cat.h>

#include "coordination/lock_calls.h"
#include "coordination/lock_service.h"
#include "coordination/system_end.h"
#include "quern/runtime/system.h"

namespace quern {
namespace {

using cluster::About;
using cluster::LockName;
using cluster::LockState;

LockName ElectionName(const std::string& name, LockScope scope) {
  return {.is_election = true, .text = name, .scope = scope};
}

std::optional<Leader> LeaderIn(const LockState& state) {
  if (state.info.holders.empty()) return std::nullopt;
  const LockHolder& holder = state.info.holders.front();
  return Leader{holder.node, holder.token, holder.value, state.is_own, holder.datacenter};
}

StatusOr<LockState> ReadWithLeader(const LockName& name, const cluster::Patience& patience) {
  StatusOr<LockState> state = cluster::ReadLock(name, patience);
  if (!state.ok() || LeaderIn(*state)) return state;
  return About("", name, absl::NotFoundError("there is no leader"));
}

// Asks the leader's node whether the term is held.
Status Confirm(const LockName& name, const LockState& state, const cluster::Patience& patience) {
  struct Answer {
    cluster::Monitor monitor;
    std::optional<Status> status;
    bool system_ended = false;
  };
  const auto port =
      patience.system.Service<cluster::LockService>().AwaitPort(patience, false, name.scope);
  if (!port.ok()) return port.status();
  const auto answer = std::make_shared<Answer>();
  (*port)->Check(
      name, state, patience.deadline - patience.system.clock().Now(),
      [answer](const Status& status) { answer->monitor.Update([&] { answer->status = status; }); });
  const cluster::SystemEnd::Callback on_end(cluster::SystemEnd::Of(patience.system), [answer] {
    answer->monitor.Update([&] { answer->system_ended = true; });
  });
  const auto end =
      answer->monitor.Await(patience, [&] { return answer->status || answer->system_ended; });
  if (end == cluster::Awaited::kCancelled) return cluster::CancelledWait();
  if (answer->monitor.Read([&] { return answer->system_ended; })) return cluster::SystemEnd::Why();
  const Status status = answer->monitor.Read(
      [&] { return answer->status.value_or(absl::UnavailableError("it does not answer")); });
  if (status.ok()) return status;
  return absl::UnavailableError(absl::StrCat("the leader ", state.info.holders.front().node,
                                             " is not healthy: ", status.message()));
}

}  // namespace

StatusOr<LockGuard> Election::Campaign(const CampaignOptions& options) const {
  return cluster::AcquireLock(*system_,
                              {.name = ElectionName(name_, scope_), .eligible = options.eligible},
                              {.timeout = options.timeout,
                               .value = options.value,
                               .require_quorum = options.require_quorum,
                               .stop = options.stop});
}

Status Election::Lead(const Work& work, const CampaignOptions& options) const {
  const StatusOr<LockGuard> term = Campaign(options);
  if (!term.ok()) return term.status();
  work(*term);
  return term->status();
}

Status Election::KeepLeading(const Work& work, const CampaignOptions& options) const {
  for (;;) {
    const StatusOr<LockGuard> term = Campaign(options);
    if (!term.ok()) return term.status();
    work(*term);
    Status ended = term->status();
    if (ended.ok() || ReasonOf(ended) == Reason::kCancelled) return ended;
  }
}

StatusOr<Leader> Election::CurrentLeader(Duration timeout) const {
  const StatusOr<LockState> state =
      ReadWithLeader(ElectionName(name_, scope_), cluster::PatienceOf(*system_, timeout));
  if (!state.ok()) return state.status();
  return *LeaderIn(*state);
}

StatusOr<Leader> Election::HealthyLeader(Duration timeout) const {
  const cluster::Patience patience = cluster::PatienceOf(*system_, timeout);
  const StatusOr<LockState> state = ReadWithLeader(ElectionName(name_, scope_), patience);
  if (!state.ok()) return state.status();
  if (Status healthy = Confirm(ElectionName(name_, scope_), *state, patience); !healthy.ok()) {
    return About("", ElectionName(name_, scope_), healthy);
  }
  return *LeaderIn(*state);
}

// The first reading of a node that has joined again may be older than the last one, so only a later term
// or a later record counts.
StatusOr<LeaderEvent> LeaderObserver::Next(Duration timeout) {
  const auto is_news = [this](const LockState& state) {
    const std::optional<Leader> leader = LeaderIn(state);
    if (!reported_) return leader && leader->term > last_term_;
    return state.newest >= last_term_ && (!leader || leader->term != last_term_);
  };
  const cluster::Patience patience{*system_, TimeAfter(system_->clock().Now(), timeout)};
  const StatusOr<LockState> state = cluster::FollowLock(ElectionName(name_, scope_), patience,
                                                        reported_.has_value(), is_news, &reading_);
  if (!state.ok()) return state.status();
  if (reported_) return LeaderEvent{LeaderEvent::Kind::kLost, *std::exchange(reported_, {})};
  reported_ = LeaderIn(*state);
  last_term_ = reported_->term;
  return LeaderEvent{LeaderEvent::Kind::kElected, *reported_};
}

}  // namespace quern
