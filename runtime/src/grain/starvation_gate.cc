#include "grain/starvation_gate.h"

#include <algorithm>
#include <chrono>

#include "cell/overload_guard.h"
#include "cell/overload_watch.h"
#include "grain/grain_host.h"
#include "grain/services.h"
#include "messaging/envelope_extra.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/starvation.h"
#include "scheduler/scheduler.h"
#include "scheduler/worker.h"

namespace quern::internal {
namespace {

constexpr size_t kStandingCellsMin = 16;
constexpr Duration kSampleEvery = std::chrono::milliseconds(10);
// A longer time without a turn is a pause or one slow call, which predicts nothing.
constexpr Duration kSampleMax = std::chrono::milliseconds(250);
constexpr Duration kMeasuredMin = std::chrono::milliseconds(100);
// Cheap and dear turns come in waves, so the rate is that of several timeouts.
constexpr Duration kMeasuredMax = std::chrono::seconds(16);
constexpr Duration kStarvationLasts = std::chrono::seconds(1);  // after the last refusal
constexpr double kExcessSecondsMax = 30;
constexpr double kLastingWaitShare = 0.4;  // of its time, for an ask in a lasting starvation

double Seconds(Duration time) { return std::chrono::duration<double>(time).count(); }

size_t ReadyCells(Scheduler& scheduler) {
  size_t ready = scheduler.injected().size();
  for (const auto& worker : scheduler.workers()) ready += worker->queue().waiting();
  return ready;
}

uint64_t TurnsOf(const Scheduler& scheduler) {
  uint64_t turns = 0;
  for (const auto& worker : scheduler.workers()) turns += worker->counts().turns();
  return turns;
}

}  // namespace

bool MayBeRefusedEarly(const RemoteMessage& message) { return MayBeRefusedEarly(*message.get()); }

Status CheckWorkersHaveTime(const GrainId& id, const RemoteMessage& message) {
  const EnvelopeExtra& extra = *message.get()->extra;
  Environment& system = extra.target ? extra.target->services() : *extra.receiver();
  // One turn activates the grain. The message then arrives, and waits for another.
  return static_cast<GrainServices&>(system).grain_host().starvation().Check(id, *message.get(), 2);
}

Status StarvationGate::Check(const GrainId& id, Envelope& message, int passes) {
  const GrainKind* const kind = message.is_ask() ? services_.grain_kinds().Find(id.kind) : nullptr;
  if (kind == nullptr) return absl::OkStatus();
  const size_t ready = ReadyCells(*kind->scheduler);
  if (ready < kStandingCellsMin && !any_stands_.load(std::memory_order_relaxed))
    return absl::OkStatus();
  const Time deadline = MayBeRefusedEarly(message) ? message.deadline() : kNever;
  if (Admits(*kind->scheduler, ready, deadline, passes)) return absl::OkStatus();
  services_.system().Service<OverloadWatch>().NoteRefusal(id.kind);
  return WithCause(absl::UnavailableError("activate " + id.ToString() +
                                          ": the workers are overloaded and could not answer in "
                                          "time; the handler has not run, so try again later"),
                   ErrorCause::kOverloaded);
}

bool StarvationGate::Admits(const Scheduler& scheduler, size_t ready, Time deadline, int passes) {
  const absl::MutexLock lock(&mutex_);
  const Time now = services_.clock().Now();
  Queues& queues = standing_[&scheduler];
  const bool is_short = ready < kStandingCellsMin;
  const bool has_ended = is_short && now >= TimeAfter(queues.last_refusal, kStarvationLasts);
  if (has_ended) standing_.erase(&scheduler);
  any_stands_.store(!standing_.empty(), std::memory_order_relaxed);
  if (has_ended) return true;
  if (is_short) {  // the workers may have been idle, so this time shows no rate
    queues.sampled = Time::min();
    queues.refused /= 2;
    return true;
  }
  queues.Sample(TurnsOf(scheduler), now);
  if (queues.time < kMeasuredMin || deadline == kNever) return true;

  const double per_cell = passes * Seconds(queues.time) / queues.turns;
  const double wait = static_cast<double>(ready) * per_cell;
  const double left = Seconds(deadline - now);
  const double unguarded = std::min(wait + queues.refused * per_cell, kExcessSecondsMax);
  if (wait <= (unguarded > left ? kLastingWaitShare * left : left)) return true;
  ++queues.refused;
  queues.last_refusal = now;
  return false;
}

void StarvationGate::Queues::Sample(uint64_t all_turns, Time now) {
  if (now < TimeAfter(sampled, kSampleEvery)) return;
  if (now <= TimeAfter(sampled, kSampleMax)) {
    if (all_turns == turns_then) return;
    time += now - sampled;
    turns += static_cast<double>(all_turns - turns_then);
  }
  sampled = now;
  turns_then = all_turns;
  if (time < kMeasuredMax) return;
  time /= 2;
  turns /= 2;
}

}  // namespace quern::internal
