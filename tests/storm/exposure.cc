#include "exposure.h"

namespace quern::storm {
namespace {

constexpr double kUsefulShare = 0.8;
constexpr Millis kStallTime = 75'000;  // a workflow that has thrown continues within about a minute
constexpr Millis kClockTime = 15'000;  // within which schedules notice a step of the clock
constexpr Millis kStopPatience = 5000;
constexpr Millis kNewsTime = 2000;  // within which all nodes know of a stop

bool Hits(const Trouble& trouble, int node) { return std::ranges::count(trouble.nodes, node) > 0; }

bool IsClockJump(EventKind kind) {
  return kind == EventKind::kClockJump || kind == EventKind::kAllClocksJump;
}

// Returns true if the stream cannot continue in another datacenter.
bool StaysInDatacenter(const Stream& stream) {
  return stream.scope >= kPerDatacenter || stream.feature == Feature::kQueue;
}

}  // namespace

Weather::Weather(const Ledger& ledger, const Stream& stream)
    : ledger_(ledger), world_(ledger.plan.world), stream_(stream) {
  for (const Trouble& trouble : ledger.troubles) {
    const Effect effect = EffectOf(trouble);
    if (effect == Effect::kNone) continue;
    spells_.push_back(
        {&trouble, effect, effect == Effect::kBlock ? RecoveredAt(trouble) : trouble.until});
  }
  std::ranges::stable_sort(spells_, {}, [](const Spell& spell) { return spell.trouble->from; });
  for (Spell& block : spells_) {
    for (const Spell& delay : spells_) {
      if (block.effect != Effect::kBlock || delay.effect != Effect::kDelay) continue;
      if (delay.trouble->from > block.over || delay.over < block.trouble->from) continue;
      // A pool that has shrunk needs longer for its backlog.
      const bool shrinks = delay.trouble->event.kind == EventKind::kResize;
      block.over += MoveTime(world_, stream_) + (shrinks ? delay.trouble->event.for_ms : 0);
    }
  }
}

Weather::Effect Weather::EffectOf(const Trouble& trouble) const {
  using enum EventKind;
  const EventKind kind = trouble.event.kind;
  if (ConcernsStream(kind) && trouble.event.stream != stream_.feature) return Effect::kNone;
  if (kind == kImpatient) return Effect::kNone;
  if (IsClockJump(kind)) {
    const bool waits = IsOneOf(stream_.feature, {Feature::kReminder, Feature::kWorkflow});
    return waits ? Effect::kBlock : Effect::kNone;
  }
  if (kind == kDrainDatacenter && StaysInDatacenter(stream_)) return Effect::kBlock;
  // An exception ends the activation, and with it the other handlers that run.
  if (kind == kThrow && stream_.reentrant != 0) return Effect::kBlock;
  return kind >= kStash ? Effect::kBlock : Effect::kDelay;
}

Millis Weather::RecoveredAt(const Trouble& trouble) const {
  const Event& event = trouble.event;
  Millis at = trouble.until;
  if (IsFault(event.kind) || event.kind == EventKind::kDrainDatacenter) {
    at += RepairTime(world_, event.kind) + RetryTime(stream_);
  } else if (IsClockJump(event.kind)) {
    at += kClockTime;
  } else if (event.kind == EventKind::kSlow) {
    // A reentrant grain has passed all its pieces on to the provider, where each stays slow.
    const auto is_slow = [&](const Piece& piece) {
      return piece.stream == stream_.feature && piece.key == 0 && piece.due <= trouble.until;
    };
    at += event.amount *
          (stream_.reentrant != 0 ? std::ranges::count_if(ledger_.pieces, is_slow) : 1);
  }
  // An exponential backoff may last about as long as the errors before it.
  const bool may_back_off =
      event.kind >= EventKind::kStash && event.kind <= EventKind::kFailingStart;
  if (may_back_off && (IsRepeated(stream_) || event.kind == EventKind::kFailingStart))
    at += std::min<Millis>(2 * event.for_ms, 30'000);
  return at + DrainTime(at);
}

// Returns the time that the work takes which waits at that moment, while more of it arrives.
Millis Weather::DrainTime(Millis at) const {
  const auto waits = [&](const Piece& piece) {
    if (piece.stream != stream_.feature || !piece.sent || *piece.sent > at) return false;
    if (piece.done) return *piece.done > at;
    return piece.is_ask ? piece.answered > at : piece.is_accepted() && piece.throws == 0;
  };
  const auto backlog = static_cast<double>(std::ranges::count_if(ledger_.pieces, waits) + 1);
  const double rate = kUsefulShare * Lanes(stream_) - Utilisation(world_, stream_);
  return static_cast<Millis>(backlog * static_cast<double>(ServiceTime(world_, stream_)) / rate);
}

bool Weather::Touches(const Trouble& trouble, const Piece& piece) const {
  const EventKind kind = trouble.event.kind;
  if (IsFault(kind)) {
    if (Hits(trouble, piece.node)) return true;
    if (stream_.nested != 0) return true;
    return !IsLocal(stream_) && !HasSteadyRoute(trouble, piece);
  }
  if (kind < EventKind::kSlow || SharesReceiver(stream_)) return true;
  // The accounts of a transaction are a pair.
  return piece.key == 0 || (stream_.feature == Feature::kTransaction && piece.key == 1);
}

// Returns true if the sender had reached the grain before the fault, in its own datacenter, and the grain
// has stayed on a node that the fault has spared.
bool Weather::HasSteadyRoute(const Trouble& fault, const Piece& piece) const {
  if (stream_.feature != Feature::kGrain) return false;
  for (const Activation& host : ledger_.activations) {
    if (host.stream != piece.stream || host.key != piece.key || Hits(fault, host.node)) continue;
    if (host.until || ledger_.datacenter_of.at(host.node) != ledger_.datacenter_of.at(piece.node)) {
      continue;
    }
    const auto has_reached = [&](const Piece& earlier) {
      return earlier.stream == piece.stream && earlier.key == piece.key &&
             earlier.node == piece.node && earlier.sent > host.from && earlier.done &&
             *earlier.done < fault.from;
    };
    const auto is_hit = [&](const Trouble& other) {
      return Hits(other, host.node) || Hits(other, piece.node);
    };
    if (std::ranges::any_of(ledger_.pieces, has_reached) &&
        std::ranges::none_of(ledger_.troubles, is_hit)) {
      return true;
    }
  }
  return false;
}

bool Weather::MayLose(const Trouble& fault, const Piece& piece) const {
  if (stream_.scope == kMirrored) return true;
  if (IsDurable(stream_)) return false;
  const EventKind kind = fault.event.kind;
  if (IsRepeated(stream_) && stream_.feature != Feature::kChannel) {
    const bool crashes = kind == EventKind::kCrash || kind == EventKind::kCrashDatacenter;
    return crashes && Hits(fault, piece.node) && *piece.sent <= fault.from;
  }
  const Millis resumption = stream_.feature == Feature::kTopic ? RetryTime(stream_) : 0;
  return *piece.sent <= fault.until + RepairTime(world_, kind) + resumption;
}

void Weather::AddStop(const Trouble& stop, const Piece& piece, Exposure& exposure) const {
  // A stop may give up troubled work, if it fails and counts it: a long handler, or what cannot move.
  const bool is_stuck = !piece.interrupted.ok() || IsBoundToProcess(stream_);
  // So it may if an activation takes longer than stop_handler_timeout.
  exposure.may_be_lost |=
      stream_.start_ms > kStopPatience && !stop.result.ok() && !IsDurable(stream_);
  // A stored subscription moves when its node has finished its other work.
  if (stream_.feature == Feature::kDurableTopic) exposure.deadline += stop.until - stop.from;
  if (exposure.may_fail && is_stuck && !stop.result.ok() && !IsDurable(stream_))
    exposure.may_be_lost = true;
  const bool is_under_way = piece.answered.value_or(stop.from) >= stop.from;
  if (Hits(stop, piece.node) && is_under_way) exposure.may_fail = true;
  // An actor ends with its node, whose peers refuse its tells before.
  // It may have accepted more during the stop than it can finish, which fails that stop.
  if (IsOneOf(stream_.feature, {Feature::kRemoteActor, Feature::kRemoteRouter})) {
    exposure.may_fail = true;
    exposure.may_be_lost |=
        !stop.result.ok() && *piece.sent >= stop.from && stream_.work_ms >= 1000;
  }
}

// Returns true if its handler may wait for longer than a stop or the drain of a datacenter does.
bool Weather::IsLong(const Piece& piece) const {
  const Millis patience = std::min<Millis>(kStopPatience, Millis{world_.lease_s} * 1000 / 4);
  return std::max(stream_.start_ms, stream_.work_ms) > patience ||
         std::ranges::any_of(spells_, [&](const Spell& spell) {
           const Event& event = spell.trouble->event;
           const Millis takes = event.kind == EventKind::kSlow   ? event.amount
                                : event.kind == EventKind::kHang ? event.for_ms
                                                                 : 0;
           return takes > patience && *piece.sent <= spell.trouble->until &&
                  Touches(*spell.trouble, piece);
         });
}

Millis Weather::DelayedBy(const Trouble& trouble, Millis deadline) const {
  const Millis move = MoveTime(world_, stream_);
  // The homes move there and back, each time after a wait for their last tells.
  constexpr Millis kLastTellsTime = 1000;
  if (trouble.event.kind == EventKind::kDrainDatacenter)
    return deadline + 2 * (move + kLastTellsTime);
  // Each activation may be ended before it has begun to serve.
  const bool outruns = trouble.event.kind == EventKind::kPassivate &&
                       Turnover(world_, stream_) >= kScalingPeriod / 4;
  return (outruns ? std::max(deadline, trouble.until) : deadline) + move;
}

Exposure Weather::ExposureOf(const Piece& piece) const {
  const Millis usual = UsualTime(world_, stream_);
  Exposure exposure{.deadline = *piece.sent + usual, .may_fail = piece.role != Role::kRegular};
  if (piece.throws > 0) {
    exposure.may_fail =
        !IsRepeated(stream_) || piece.throws > 1 || stream_.feature == Feature::kChannel;
    exposure.may_be_lost = !IsRepeated(stream_);
    exposure.deadline += stream_.feature == Feature::kWorkflow ? kStallTime : RetryTime(stream_);
  }
  for (const auto& [trouble, effect, over] : spells_) {
    if (trouble->from > exposure.deadline) break;
    const Millis margin = effect == Effect::kDelay ? std::max(kNewsTime, usual) : 0;
    if (*piece.sent > over + margin) {
      exposure.is_after_trouble |= effect == Effect::kBlock && Touches(*trouble, piece);
    } else if (effect == Effect::kDelay) {
      exposure.deadline = DelayedBy(*trouble, exposure.deadline);
    } else if (Touches(*trouble, piece)) {
      exposure.may_fail = true;
      exposure.deadline = std::max(exposure.deadline, over + usual);
      if (IsFault(trouble->event.kind)) exposure.may_be_lost |= MayLose(*trouble, piece);
      // The error of its own handler is the outcome of a tell.
      const bool has_failed = !piece.interrupted.ok() && !absl::IsCancelled(piece.interrupted);
      exposure.may_be_lost |= has_failed && !IsRepeated(stream_);
      exposure.may_be_lost |= trouble->event.kind == EventKind::kThrow && !piece.interrupted.ok();
    }
  }
  if (absl::IsCancelled(piece.interrupted) && IsLong(piece) && !IsDurable(stream_)) {
    exposure.may_fail = exposure.may_be_lost = true;
  }
  for (const Trouble& stop : ledger_.troubles) {
    if (!stop.is_stop || stop.from > exposure.deadline) continue;
    if (*piece.sent <= stop.until + kNewsTime) AddStop(stop, piece, exposure);
  }
  return exposure;
}

bool Weather::IsAlone(const Trouble& trouble) const {
  return std::ranges::none_of(spells_, [&](const Spell& other) {
    return other.trouble != &trouble && other.trouble->from <= trouble.until &&
           other.over + other.trouble->event.for_ms >= trouble.from;
  });
}

}  // namespace quern::storm
