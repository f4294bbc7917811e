// The Quarantine of a System lists the grains and named actors that keep ending their process, and so are
// not started. A CrashKeeper decides which these are, because the counts must outlive the process
// (docs/internals/cluster.md). A System without a keeper has no quarantine.
//
// Users never include this header. Thread-safe.

#ifndef QUERN_RUNTIME_INTERNAL_QUARANTINE_H_
#define QUERN_RUNTIME_INTERNAL_QUARANTINE_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include <absl/base/thread_annotations.h>
#include <absl/functional/function_ref.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/grain_id.h"
#include "quern/runtime/status.h"
#include "quern/runtime/system_service.h"

namespace quern {
class System;
}

namespace quern::internal {

inline constexpr std::string_view kGrainsQuarantined = "quern_grains_quarantined";

// Returns true for the kinds of the program's grains and named actors. Async-signal-safe.
bool MayBeQuarantined(std::string_view kind);

// Among the dependencies of an actor, it says that the actor runs the code of a grain, as for a workflow.
struct WorksForGrain {
  GrainId id;
};

// Calls `work`, as a trial if the calling actor works for a grain and the node holds trials. Suspends.
void RunAsTrial(std::string_view step, absl::FunctionRef<void()> work);

// In all its functions, `step` is the name of a message, or empty outside of handlers.
class CrashKeeper {
 public:
  using Stored = std::function<void()>;

  virtual ~CrashKeeper() = default;

  // Stores that the grain is ending the process. Blocks the thread for a limited time. Async-signal-safe.
  virtual void NoteCrash(const GrainId& id, std::string_view step, std::string_view cause) = 0;

  // Stores that the grain begins a step, and returns the number of this trial. `stored` is called on
  // any thread when the step may run. With the result 0 there is no trial, and no call.
  virtual uint64_t BeginTrial(const GrainId& id, std::string_view step, Stored stored) = 0;

  // Notes that the process has survived a trial. Returns true if that clears a suspicion; only then
  // `stored` is called.
  virtual bool EndTrial(uint64_t trial, Stored stored) = 0;

  // Ends a quarantine, and forgets the crashes of the grain. Blocks the thread.
  //   NOT_FOUND    The grain is not in quarantine.
  //   UNAVAILABLE  The store has not confirmed the change.
  virtual Status Free(const GrainId& id) = 0;
};

class Quarantine final : public SystemService {
 public:
  // For each grain, a clause such as "it has ended its process 3 times (SIGSEGV, handling Bite)".
  using Grains = std::map<GrainId, std::string>;

  explicit Quarantine(System& system) : system_(system) {}

  // Call it once, before any grain runs.
  void Attach(std::shared_ptr<CrashKeeper> keeper);
  // Returns null before Attach().
  CrashKeeper* keeper() const { return keeper_.load(std::memory_order_acquire); }

  // Replaces the list. Ends the activations of the grains that enter or leave it.
  void Set(Grains grains);
  Grains grains() const;

  // Returns the refusal of a grain in quarantine, which is UNAVAILABLE, or else OK.
  Status Check(const GrainId& id) const;

  // While this is true, new activations run their first steps as trials.
  bool holds_trials() const { return holds_trials_.load(std::memory_order_relaxed); }
  void SetHoldsTrials(bool holds) { holds_trials_.store(holds, std::memory_order_relaxed); }

  // SystemService:
  void Stop() override {}
  void AddMetrics(MetricsSnapshot& snapshot) const override;

 private:
  System& system_;
  std::shared_ptr<CrashKeeper> kept_;  // shared, because its node stops it before the System ends
  std::atomic<CrashKeeper*> keeper_{nullptr};
  std::atomic<bool> holds_trials_{false};
  std::atomic<bool> is_empty_{true};  // so that healthy activations share no lock
  mutable absl::Mutex mutex_;
  Grains grains_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_QUARANTINE_H_
