#include "grain/trial.h"

#include <chrono>
#include <utility>

#include "grain/activation.h"
#include "grain/handler_chain.h"
#include "scheduler/callback_wait.h"
#include "scheduler/worker.h"

namespace quern::internal {
namespace {

// A step runs without its record after this time, so that a slow store stops no grain.
constexpr Duration kTrialRecordPatience = std::chrono::seconds(1);
// A trial outlasts waits for this long, and those for the state store for the second time.
constexpr Duration kTrialWaitMax = std::chrono::milliseconds(10);
constexpr Duration kTrialStoreWaitMax = std::chrono::milliseconds(500);

CrashKeeper::Stored CallbackOf(const CallbackWait<bool>& wait) {
  return [done = wait.callback()] { done(true); };
}

bool HoldsTrialsOf(const GrainServices& services, const GrainId& id) {
  const Quarantine* const quarantine = services.quarantine();
  return quarantine != nullptr && quarantine->holds_trials() && MayBeQuarantined(id.kind);
}

}  // namespace

Status CheckQuarantine(const Activation& activation) {
  const Quarantine* const quarantine = activation.services().quarantine();
  return quarantine == nullptr ? absl::OkStatus() : quarantine->Check(activation.grain_id());
}

bool HoldsTrials(const Activation& activation) {
  return HoldsTrialsOf(activation.services(), activation.grain_id());
}

bool IsRepeatedAfterCrash(const Envelope& envelope) {
  const std::string_view name = envelope.signature->message_name;
  return IsTick(envelope) || name == "quern::ScheduleTick" || name.starts_with("quern::Batch<");
}

Trial::Trial(GrainServices& services, Worker& worker, CrashKeeper& keeper, uint64_t number)
    : services_(services), worker_(worker), keeper_(keeper), number_(number) {}

std::shared_ptr<Trial> Trial::Begin(Activation& activation, Turn& turn, std::string_view step) {
  std::shared_ptr<Trial> trial = Begin(activation.services(), activation.grain_id(), turn, step);
  if (trial != nullptr && turn.cell == &activation) trial->object_ = &activation.object();
  return trial;
}

std::shared_ptr<Trial> Trial::Begin(GrainServices& services, const GrainId& id, Turn& turn,
                                    std::string_view step) {
  if (!HoldsTrialsOf(services, id)) return nullptr;
  CrashKeeper& keeper = *services.quarantine()->keeper();
  CallbackWait<bool> stored(&services);
  const uint64_t number = keeper.BeginTrial(id, step, CallbackOf(stored));
  if (number == 0) return nullptr;
  Worker& worker = *turn.worker;
  stored.Wait(TimeAfter(worker.ReadClock(), kTrialRecordPatience));
  auto trial = std::make_shared<Trial>(services, worker, keeper, number);
  const Time now = worker.ReadClock();
  trial->store_wait_until_ = TimeAfter(now, kTrialStoreWaitMax);
  trial->armed_ = trial;
  worker.timers().Arm(trial.get(), TimeAfter(now, kTrialWaitMax), &Trial::OnTimer);
  return trial;
}

// The timer fires only while the worker runs no handler. The turn of an activation stays on that
// worker and calls End(), so the activation exists if the trial has not ended.
void Trial::OnTimer(TimerNode* node) {
  auto* const trial = static_cast<Trial*>(node);
  const Time now = trial->worker_.now();
  if (!trial->has_ended_ && now < trial->store_wait_until_ && trial->object_ != nullptr &&
      trial->object_->in_store()) {
    return trial->worker_.timers().Arm(node, TimeAfter(now, kTrialWaitMax), &Trial::OnTimer);
  }
  const std::shared_ptr<Trial> last = std::move(trial->armed_);
  if (!trial->has_ended_.exchange(true)) trial->keeper_.EndTrial(trial->number_, [] {});
}

// A kill that follows the next reply of the grain must not count against it.
void Trial::End() {
  if (has_ended_.exchange(true)) return;
  if (Worker::Current() == &worker_) {
    worker_.timers().Cancel(this);
    armed_ = nullptr;
  }
  CallbackWait<bool> cleared(&services_);
  if (!keeper_.EndTrial(number_, CallbackOf(cleared))) return;
  cleared.Wait(TimeAfter(services_.clock().Now(), kTrialRecordPatience));
}

}  // namespace quern::internal
