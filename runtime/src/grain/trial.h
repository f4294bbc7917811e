// A Trial is one step of a grain that is stored before it runs. If the process is killed during the step,
// the record shows which grain was running (docs/internals/cluster.md).
//
//   const std::shared_ptr<Trial> trial = Trial::Begin(activation, turn, "Bite");
//   RunHandler();
//   if (trial != nullptr) trial->End();
//
// A grain that waits kills no process, so a trial also ends soon after its turn has left the worker.
// Only on a turn. Both functions suspend.

#ifndef QUERN_RUNTIME_SRC_GRAIN_TRIAL_H_
#define QUERN_RUNTIME_SRC_GRAIN_TRIAL_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <string_view>

#include "quern/runtime/internal/quarantine.h"
#include "scheduler/timer_wheel.h"

namespace quern::internal {

class Activation;
class GrainObject;
class GrainServices;
struct Envelope;
struct Turn;
class Worker;

// So many of the repeated messages of an activation are trials, beside its start.
inline constexpr uint8_t kTrialsPerActivation = 4;

// Returns the refusal of a grain or name in quarantine, or OK.
Status CheckQuarantine(const Activation& activation);

// Returns true if the new activations of this kind run their first steps as trials.
bool HoldsTrials(const Activation& activation);

// Returns true for a message that Quern itself repeats after a crash: a tick, a reminder or a batch.
bool IsRepeatedAfterCrash(const Envelope& envelope);

class Trial : private TimerNode {
 public:
  // Returns null if no trial is needed. `turn` is that of the activation, or of its named actor.
  static std::shared_ptr<Trial> Begin(Activation& activation, Turn& turn, std::string_view step);
  // The same for a grain that may have no activation here.
  static std::shared_ptr<Trial> Begin(GrainServices& services, const GrainId& id, Turn& turn,
                                      std::string_view step);

  Trial(GrainServices& services, Worker& worker, CrashKeeper& keeper, uint64_t number);

  // Ends the trial, and waits until a former suspect is cleared. Idempotent. Thread-safe.
  void End();

 private:
  static void OnTimer(TimerNode* node);

  GrainServices& services_;
  const GrainObject* object_ = nullptr;  // if its own turn is on trial; valid until the end
  Worker& worker_;
  CrashKeeper& keeper_;
  const uint64_t number_;
  Time store_wait_until_ = Time::min();
  std::atomic<bool> has_ended_{false};
  std::shared_ptr<Trial> armed_;  // keeps this object while its timer is armed
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_TRIAL_H_
