#include "promises.h"

namespace quern::storm {
namespace {

constexpr double kUtilisationMax = 0.4;
constexpr Millis kGlobalRoundTrip = 40;  // the default of TestCluster
constexpr Millis kStepsAtOnce = 64;

// Returns the time of a call or a save that may leave the datacenter.
Millis Hop(const World& world) {
  return world.datacenters == 0 ? 5 : std::max<Millis>(world.round_trip_ms, kGlobalRoundTrip);
}

bool HasValidScope(const World& world, const Stream& stream) {
  using enum Feature;
  if (world.datacenters == 0) return stream.scope == kClaimed;
  if (stream.feature == kWorkflow)
    return IsOneOf<int>(stream.scope, {kGlobalByRule, kPerDatacenter});
  if (stream.feature == kDurableTopic) return stream.scope == kPerDatacenter;
  if (IsOneOf(stream.feature, {kGrain, kRelay, kKeyed, kOutbox, kReminder})) return true;
  return stream.scope <= kGlobalByRule;
}

bool HasValidOptions(const World& world, const Stream& stream) {
  using enum Feature;
  const Feature feature = stream.feature;
  const bool is_plain = IsOneOf(feature, {kGrain, kRelay});
  const bool passivates = stream.idle_ms != 0 || stream.deactivate_every != 0;
  // Nothing would replace these actors: the program spawns them once, or adds them as workers.
  const bool must_stay = HasActors(stream) && (IsRepeated(stream) || feature == kRemoteActor ||
                                               feature == kRemoteRouter ||
                                               (feature == kNamedActor && stream.variant == 1));
  if (passivates && must_stay) return false;
  // Passivation frees a name, so a tell needs an actor that stays until it has arrived.
  if (feature == kNamedActor && stream.tells != 0 && passivates &&
      (stream.deactivate_every != 0 || stream.idle_ms < 400))
    return false;
  if (stream.tells != 0 && !CanTell(feature)) return false;
  if (stream.mailbox != 0 && (stream.tells != 0 || !IsOneOf(feature, {kGrain, kActor, kRouter}))) {
    return false;
  }
  if (stream.reentrant != 0 && (stream.nested == 0 || !is_plain)) return false;
  if (stream.nested != 0 && IsOneOf(feature, {kKeyed, kTransaction})) return false;
  if (stream.save_soon != 0 && !is_plain) return false;
  if (stream.eager != 0 && (HasActors(stream) || feature == kStateless)) return false;
  if (stream.width != 0 && feature != kWorkflow) return false;
  return feature != kProjection || world.database != 0;
}

}  // namespace

bool CanTell(Feature feature) { return feature <= Feature::kRelay || feature >= Feature::kActor; }

bool CanAsk(Feature feature) {
  return CanTell(feature) || feature == Feature::kKeyed || feature == Feature::kTransaction;
}

bool HasActors(const Stream& stream) {
  if (stream.feature == Feature::kWorkPool) return stream.variant != 1;
  return stream.feature >= Feature::kQueue;
}

bool IsDurable(const Stream& stream) {
  using enum Feature;
  if (stream.feature == kProducer) return stream.variant == 1;
  return IsOneOf(stream.feature,
                 {kWorkflow, kOutbox, kReminder, kProjection, kDurableTopic, kQueue});
}

bool IsRepeated(const Stream& stream) {
  using enum Feature;
  return IsDurable(stream) || IsOneOf(stream.feature, {kProducer, kChannel, kWorkPool});
}

bool IsLocal(const Stream& stream) {
  using enum Feature;
  if (stream.feature == kWorkPool) return stream.variant == 0;
  return IsOneOf(stream.feature, {kStateless, kActor, kChild, kRouter});
}

bool IsBoundToProcess(const Stream& stream) {
  if (IsDurable(stream) || stream.feature == Feature::kNamedActor) return false;
  return HasActors(stream) || IsRepeated(stream) || stream.feature == Feature::kTopic;
}

bool SharesReceiver(const Stream& stream) {
  using enum Feature;
  if (stream.feature == kChild) return false;
  return HasActors(stream) ||
         IsOneOf(stream.feature, {kProducer, kProjection, kWorkPool, kStateless});
}

int StoredCopies(const Stream& stream) {
  using enum Feature;
  if (IsOneOf(stream.feature, {kTransaction, kWorkflow})) return 2;
  return stream.feature <= kTopic && stream.feature != kStateless ? 1 : 0;
}

int Lanes(const Stream& stream) {
  const bool is_hashed = stream.feature == Feature::kRouter && stream.variant == 3;
  const bool is_pool =
      IsOneOf(stream.feature, {Feature::kRouter, Feature::kWorkPool, Feature::kStateless});
  return is_pool && !is_hashed ? kPoolSize : 1;
}

Millis Turnover(const World& world, const Stream& stream) {
  return stream.start_ms + stream.stop_ms + 8 * Hop(world);
}

Millis ServiceTime(const World& world, const Stream& stream) {
  const bool locks = IsOneOf(stream.feature, {Feature::kTransaction, Feature::kWorkflow});
  const bool saves = !HasActors(stream) || stream.feature == Feature::kWorkPool;
  const bool works_apart = stream.feature == Feature::kWorkflow && stream.variant != 1;
  const Millis own = (works_apart ? 0 : stream.work_ms) + 10 +
                     (locks   ? 8
                      : saves ? 2
                              : 0) *
                         Hop(world);
  if (stream.deactivate_every == 0) return own;
  const bool awaits_second = stream.feature == Feature::kRelay && stream.variant == 1;
  return own + (locks           ? 3
                : awaits_second ? 2
                                : 1) *
                   Turnover(world, stream) / stream.deactivate_every;
}

double Utilisation(const World& world, const Stream& stream) {
  return static_cast<double>(stream.callers * stream.burst * ServiceTime(world, stream)) /
         stream.period_ms;
}

Millis UsualTime(const World& world, const Stream& stream) {
  using enum Feature;
  const Millis grains = IsOneOf(stream.feature, {kTransaction, kWorkflow}) ? 4
                        : stream.feature == kGrain                         ? 1
                                                                           : 2;
  Millis time = 500 + grains * (Turnover(world, stream) + 8 * Hop(world)) +
                2 * ServiceTime(world, stream) * stream.callers * stream.burst;
  if (stream.idle_ms != 0 || stream.deactivate_every != 0) time += Turnover(world, stream);
  if (IsDurable(stream)) time += 2000;
  if (stream.feature == kReminder) time += kWaitOfWork;
  if (stream.feature == kWorkflow) {
    time += 2 * kWaitOfWork + (stream.width / kStepsAtOnce + 2) * (stream.work_ms + 8 * Hop(world));
  }
  return time;
}

Millis MoveTime(const World& world, const Stream& stream) {
  return (world.datacenters == 0 ? 3000 : 6000) + 2 * Turnover(world, stream) + stream.work_ms;
}

Millis RepairTime(const World& world, EventKind fault) {
  const Millis lease = Millis{world.lease_s} * 1000;
  if (fault == EventKind::kCrash) return world.datacenters == 0 ? 3000 : lease + 5000;
  return 2 * lease + 5000;
}

Millis RetryTime(const Stream& stream) {
  if (stream.feature == Feature::kWorkPool) return 65'000;  // job_timeout
  if (IsDurable(stream)) return 45'000;  // the visibility of a job, or a wake-up with its backoff
  return IsRepeated(stream) || stream.feature == Feature::kTopic ? 15'000 : 5000;
}

bool Applies(EventKind kind, const Stream& stream) {
  using enum Feature;
  switch (kind) {
    case EventKind::kResize:
      return IsOneOf(stream.feature, {kRouter, kWorkPool});
    case EventKind::kPassivate:
      return !HasActors(stream) && stream.feature != kStateless;
    case EventKind::kPoison:
      return IsOneOf(stream.feature, {kQueue, kWorkPool});
    case EventKind::kImpatient:
      return CanAsk(stream.feature);
    case EventKind::kStash:
      return HasActors(stream);
    case EventKind::kOutage:
      return IsRepeated(stream);
    case EventKind::kFailingStart:
      return !HasActors(stream) && stream.feature != kStateless;
    case EventKind::kOverload:
      return stream.work_ms >= 250 && (stream.feature != kWorkflow || stream.variant == 1) &&
             stream.width == 0;
    default:
      return true;
  }
}

bool IsSound(const World& world, const Stream& stream) {
  return HasValidScope(world, stream) && HasValidOptions(world, stream) &&
         Utilisation(world, stream) <= kUtilisationMax &&
         stream.timeout_ms >= UsualTime(world, stream);
}

bool IsSound(const Plan& plan) {
  const auto fits = [&](const Event& event) {
    using enum EventKind;
    if (IsOneOf(event.kind, {kDrainDatacenter, kCrashDatacenter, kIsolateDatacenter})) {
      return plan.world.datacenters > 1;
    }
    if (!ConcernsStream(event.kind)) return true;
    const Stream* const stream = plan.Find(event.stream);
    const bool needs_amount = IsOneOf(event.kind, {kThrow, kPoison, kImpatient, kSlow, kOverload});
    return stream != nullptr && Applies(event.kind, *stream) && (!needs_amount || event.amount > 0);
  };
  const auto is_sound = [&](const Stream& stream) { return IsSound(plan.world, stream); };
  return plan.world.nodes >= 1 && std::ranges::all_of(plan.streams, is_sound) &&
         std::ranges::all_of(plan.events, fits);
}

}  // namespace quern::storm
