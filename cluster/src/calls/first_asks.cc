#include "calls/first_asks.h"

#include <optional>
#include <utility>

#include "directory/local_permit.h"
#include "quern/remoting/internal/worker_lanes.h"
#include "quern/runtime/dead_letter_hold.h"
#include "quern/runtime/internal/reused_memory.h"
#include "quern/runtime/limits.h"

namespace quern::cluster {

using quern::internal::GrainKey;

struct FirstAsks::Attempt {
  GrainCallPtr call;
  GrainKey key;  // of the call's id
  internal::WorkerPlacer::Plan plan;
  std::weak_ptr<void> owner;
  const FirstAsks* asks;
};

void FirstAsks::Send(GrainCallPtr call, internal::WorkerPlacer::Plan plan,
                     std::weak_ptr<void> owner) const {
  const GrainKey key(call->id);
  auto attempt = quern::internal::SharedInBlock<Attempt>(std::move(call), key, std::move(plan),
                                                         std::move(owner), this);
  const auto on_grant = [attempt](const internal::StepResult& grant) {
    const std::shared_ptr<void> alive = attempt->owner.lock();
    if (alive != nullptr && !attempt->asks->SendToHost(attempt, grant))
      attempt->asks->parts_.get_in_line(attempt->call);
  };
  const internal::WorkerPlacer::Plan& its = attempt->plan;
  if (its.owner == its.host) return on_grant({.epoch = its.wanted});
  // The executor may read the answer of another member, and must not run a codec.
  if (its.owner != its.permit->self()) EncodeInAdvance(attempt->call->message);
  parts_.placer->AskOwner(*key.id, its, on_grant);
}

bool FirstAsks::SendToHost(const AttemptPtr& attempt, const internal::StepResult& grant) const {
  if (grant.epoch.IsZero()) return false;
  GrainCall& call = *attempt->call;
  const Location host{.peer = attempt->plan.host->peer(), .epoch = grant.epoch};
  OutgoingMessage out(parts_.network, call.message);
  if (!out.encoded().ok() || std::cmp_greater_equal(out.wire().call_chain.size(), kCallChainMax))
    return false;
  CallerShards::Shard& shard = parts_.shards.Of(attempt->key);
  DeadLetterHold hold;
  const ShortLock::Holder lock(shard.mutex);
  // Earlier tells of the asker may wait here, or be on the route to an earlier activation.
  if (shard.stopped || shard.waiting.contains(call.id)) return false;
  const std::optional<Location> route = parts_.sender.locations().LastRoute(attempt->key);
  if (route.has_value() && route->epoch != grant.epoch) return false;
  if (grant.is_active) {
    if (!route.has_value()) Remember(attempt->key, host);
    parts_.sender.AskThere(out, attempt->call, host);
    return true;
  }
  if (call.message.given_up()) return true;
  out.SetGrain(call.id, grant.epoch);
  out.wire().call_chain.emplace_back(kCarriesStep);
  remoting::AskDirectly(parts_.network, host.peer, out.wire(),
                        [attempt](remoting::UserReply& reply) {
                          const std::shared_ptr<void> alive = attempt->owner.lock();
                          if (alive != nullptr) attempt->asks->OnReply(*attempt, reply);
                        });
  return true;
}

// GrainCall::asked stays zero unless the step has succeeded, because only then is its epoch a route.
void FirstAsks::OnReply(const Attempt& attempt, const remoting::UserReply& reply) const {
  GrainCall& call = *attempt.call;
  if (HasMoved(reply)) return parts_.get_in_line(attempt.call);
  if (!reply.sender.epoch.IsZero() && reply.sender.actor_id != kAnsweredElsewhere) {
    const Location host{.peer = attempt.plan.host->peer(), .epoch = reply.sender.epoch};
    call.asked = host.epoch;
    call.asked_at = host.peer.process_id;
    if (parts_.placer->OnStarted(call.id, attempt.plan, host.epoch)) {
      CallerShards::Shard& shard = parts_.shards.Of(attempt.key);
      const ShortLock::Holder lock(shard.mutex);
      // A line or an entry may know of tells, which this location would hide.
      if (!shard.waiting.contains(call.id) && !parts_.sender.locations().LastRoute(attempt.key))
        Remember(attempt.key, host);
    }
  }
  parts_.sender.OnReply(attempt.call, reply);
}

void FirstAsks::Remember(const GrainKey& key, const Location& location) const {
  parts_.sender.locations().Put(key, location);
  parts_.expiry.OnPut();
}

}  // namespace quern::cluster
