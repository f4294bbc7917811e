// A WorkerPlacer places a grain without any executor. The caller gets an epoch from the owner of the partition,
// carries it to the host, and reports the start to the owner. Each of them takes its step in its LocalActivations,
// on the thread that reads the request.
// After a refusal, an error or a timeout, the caller uses GrainDirectory::Locate().
//
//   if (!placer.TryPlace(id, deadline, done)) PostToExecutor(..directory.Locate(id, ..));
//
// A caller whose ask carries the step to the host takes the others itself: PlanForAsk(), AskOwner(), OnStarted().
//
// Thread-safe.

#ifndef QUERN_CLUSTER_SRC_DIRECTORY_WORKER_PLACER_H_
#define QUERN_CLUSTER_SRC_DIRECTORY_WORKER_PLACER_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "directory/local_activations.h"

namespace quern::cluster::internal {

// Shared, because the runtime may report a start while the node is destroyed.
class WorkerPlacer : public std::enable_shared_from_this<WorkerPlacer> {
 public:
  struct Parts {
    std::shared_ptr<LocalActivations> local;
    Clock& clock;
    // Acts as NodeExtension::KnownTerm().
    std::function<std::optional<uint64_t>(const GrainId&)> term;
    // Has another member call OnStep(). The result is empty after an error, and never comes within the call.
    std::function<void(const remoting::PeerAddress&, const GrainId&, const PlacementStep&,
                       Time deadline, StepDone)>
        ask;
    // Acts as HomeFence::IsSettled().
    std::function<bool(const GrainId&)> is_settled = [](const GrainId&) { return true; };
  };

  // The members that place one grain.
  struct Plan {
    std::shared_ptr<const LocalPermit> permit;  // owns the members
    const Member* owner = nullptr;
    const Member* host = nullptr;
    Epoch wanted;   // without a counter
    Time deadline;  // of all steps
  };

  explicit WorkerPlacer(Parts parts) : parts_(std::move(parts)) {}

  // Finds or places a grain, if that needs no executor. Otherwise returns false. `done` gets a location or
  // CANCELLED, on any thread, even within the call.
  bool TryPlace(const GrainId& id, Time deadline, GrainDirectory::LocateDone done);

  // Returns a plan if the host is another member that has just answered. A step can be given up, but the outcome of an
  // ask to a silent host would stay unknown.
  std::optional<Plan> PlanForAsk(const GrainId& id, Time deadline);
  // Returns false while PlanForAsk() cannot succeed for any grain.
  bool knows_other_hosts() const { return knows_other_hosts_.load(std::memory_order_relaxed); }
  // Takes the first step, which is that of the host as well if it is the owner.
  void AskOwner(const GrainId& id, const Plan& plan, StepDone done) {
    Ask(id, plan, plan.owner, plan.wanted, std::move(done));
  }
  // Takes the last step, after the host has answered with that activation. Returns false if the time of the plan
  // is over, so that the host may have left since.
  bool OnStarted(const GrainId& id, const Plan& plan, const Epoch& epoch);

  // Takes a step for another member. All are refused before Open().
  void OnStep(const GrainId& id, const PlacementStep& step, StepDone done);
  // Acts as the first check of OnStep(). It runs the program's home rule, so hold no lock.
  bool Admits(const GrainId& id, const Epoch& epoch) const {
    return is_open_ && parts_.term(id) == epoch.home_term;
  }
  void Open() { is_open_ = true; }

  // Ends the use of Parts::ask. Callers that wait may get no answer.
  void Close();

  const std::shared_ptr<LocalActivations>& local() const { return parts_.local; }

 private:
  struct Search;

  std::optional<Plan> PlanFor(const GrainId& id, Time deadline, Time now) const;
  void TakeStep(const std::shared_ptr<Search>& search, const Member* at, const Epoch& epoch);
  void Ask(const GrainId& id, const Plan& plan, const Member* at, const Epoch& epoch,
           StepDone done);

  const Parts parts_;
  absl::Mutex closing_;
  bool is_closed_ ABSL_GUARDED_BY(closing_) = false;
  std::atomic<bool> is_open_{false};
  std::atomic<bool> knows_other_hosts_{false};
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_DIRECTORY_WORKER_PLACER_H_
