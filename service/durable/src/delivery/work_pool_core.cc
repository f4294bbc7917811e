#include "quern/delivery/internal/work_pool_core.h"

#include <utility>

#include <absl/strings/str_cat.h>

#include "delivery/pool_actor.h"
#include "delivery/pool_tally.h"
#include "delivery/retry.h"
#include "quern/runtime/header_scope.h"
#include "quern/runtime/system.h"
#include "wait/parker.h"

namespace quern::delivery {
namespace {

bool CanPark(const WorkPoolOptions& options, const JobType& type) {
  return options.tries == kTriesAutomatic && type.decode_job != nullptr;
}

Status ValidatePool(const WorkPoolOptions& options, const JobType& type) {
  const auto wrong = [](const std::string& what) {
    return absl::InvalidArgumentError("open work pool: " + what);
  };
  if (options.capacity == 0 || options.capacity > kPoolJobsMax) {
    return wrong(absl::StrCat("capacity must be 1 to ", kPoolJobsMax));
  }
  if (options.tries < 1) return wrong("tries must be at least 1");
  if (options.job_timeout <= Duration::zero()) return wrong("job_timeout must be above zero");
  if (options.park_after < Duration::zero()) return wrong("park_after must not be negative");
  if (options.park_after != kJobParkAfterDefault && options.park_after != Duration::max() &&
      !CanPark(options, type)) {
    return wrong(
        "park_after excludes tries and on_done, and needs jobs and results that can travel between "
        "nodes");
  }
  return absl::OkStatus();
}

// The handle of a pool: it admits jobs, and waits by asking the actor.
class PoolHandle final : public WorkPoolCore {
 public:
  PoolHandle(std::shared_ptr<PoolTally> tally, Ref<PoolOwnerApi> actor)
      : tally_(std::move(tally)), actor_(std::move(actor)) {}

  // A pool with a name waits for its actor, so that the name is free for its successor.
  ~PoolHandle() override {
    tally_->gate().Close();
    if (tally_->ended()) return;
    actor_.Stop();
    if (!tally_->options().name.empty()) actor_.StopAndWait(kAskTimeoutDefault).IgnoreError();
  }

  Status Submit(std::shared_ptr<AnyJob> job, Duration timeout) override {
    using Admission = PoolTally::Admission;
    if (Status saved = channel::BeginSend(); !saved.ok()) return saved;
    const bool may_wait = timeout > Duration::zero();
    uint64_t place = 0;
    const Admission admission =
        tally_->Admit({std::move(job), CurrentHeaders()}, may_wait ? &place : nullptr);
    if (admission == Admission::kEnded) return tally_->EndedError();
    if (admission == Admission::kAdmittedFirst) actor_.Tell(Wake{});
    if (admission != Admission::kFull) return absl::OkStatus();
    if (may_wait) {
      Status waited = Ask(Await{Await::Event::kRoom, place}, timeout);
      if (tally_->Leave(place) == nullptr) return absl::OkStatus();
      if (!absl::IsDeadlineExceeded(waited)) return waited;
    }
    return absl::ResourceExhaustedError(tally_->label() + " is full: " + tally_->Backlog());
  }

  Status Flush(Duration timeout) override {
    const WorkPoolStats now = tally_->stats();
    // Without open jobs the actor answers at once, so a timeout of zero is enough.
    if (now.waiting + now.running == 0) timeout = std::max(timeout, kAskTimeoutDefault);
    Status waited = timeout > Duration::zero() ? Ask(Await{Await::Event::kSettled}, timeout)
                                               : absl::DeadlineExceededError("");
    if (!absl::IsDeadlineExceeded(waited)) return waited;
    return absl::DeadlineExceededError(tally_->label() + ": the time is over with " +
                                       tally_->Backlog());
  }

  Status AddWorker(AnyWorker worker, int slots) override {
    return Ask(Hire{std::move(worker), slots}, kAskTimeoutDefault);
  }

  Status RemoveWorker(AnyWorker worker) override {
    return Ask(Dismiss{std::move(worker)}, kAskTimeoutDefault);
  }

  Ref<WorkPoolApi> ref() const override { return actor_; }
  WorkPoolStats stats() const override { return tally_->stats(); }

 private:
  template <typename M>
  Status Ask(M message, Duration timeout) {
    if (tally_->ended()) return tally_->EndedError();
    const Status answer = actor_.Ask(std::move(message), timeout);
    return absl::IsUnavailable(answer) ? tally_->EndedError() : answer;
  }

  const std::shared_ptr<PoolTally> tally_;
  const Ref<PoolOwnerApi> actor_;
};

}  // namespace

StatusOr<std::unique_ptr<WorkPoolCore>> WorkPoolCore::Open(System& system, WorkPoolOptions options,
                                                           JobType type) {
  if (Status valid = ValidatePool(options, type); !valid.ok()) return valid;
  if (!CanPark(options, type)) options.park_after = Duration::max();
  auto tally = std::make_shared<PoolTally>(std::move(options));
  auto actor = SpawnPool(system, tally, std::move(type));
  if (!actor.ok()) return Prefixed("open work pool", actor.status());
  return std::make_unique<PoolHandle>(std::move(tally), *std::move(actor));
}

}  // namespace quern::delivery
