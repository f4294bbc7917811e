// The route of workflows. Each piece is one, with a step at a provider, a step that asks a grain, parallel
// steps, waits and a transaction. The second release adds a step.

#include <set>
#include <utility>

#include "account.h"
#include "quern/runtime/call_headers.h"
#include "quern/runtime/header_scope.h"
#include "quern/workflow.h"
#include "retry.h"

namespace quern::storm {

struct Approve {};
struct OrderApi : WorkflowApi<void(Job), Approve> {
  static constexpr std::string_view kKind = "workflow.order";
};

namespace {

constexpr auto kApprovalTime = std::chrono::hours(24 * 3);

using FinishedParts = std::set<std::pair<int, size_t>>;

// Returns the key of the account that the transaction of a piece changes.
int SecondKey(const Piece& piece) { return kSecondAccounts + piece.key; }

class Order : public Workflow<OrderApi> {
 public:
  Order(const Site& site, FinishedParts* finished) : site_(site), finished_(*finished) {}

  Status Run(const Job& job, Flow& flow) {
    Status result = RunSteps(job, flow);
    return flow.Step("report", [&](const Attempt&) {
      if (!result.ok()) site_.stage->GiveUp(job.id, result);
      return result.ok() ? site_.Finish(job.id, result) : Status();
    });
  }

 private:
  Status RunSteps(const Job& job, Flow& flow) {
    const Piece& piece = site_.piece(job.id);
    const bool grain_works = site_.stream->variant == 1;
    const Status charged = flow.Step("charge", [&](const Attempt&) {
      return Work(Job{job.id, grain_works}, flow, "order " + flow.key());
    });
    if (!charged.ok()) return charged;
    const Status booked = flow.Step("book", [&](const Attempt& attempt) {
      const HeaderScope key({{kIdempotencyKeyHeader, attempt.key}});
      return FindAccount(flow.system(), site_, piece.key)
          .Ask(Job{job.id, !grain_works}, FromMillis(piece.timeout));
    });
    if (!booked.ok()) return booked;
    if (flow.version() > 1)
      flow.Step("check", [](const Attempt&) { return Status(); }).IgnoreError();
    if (Status packed = Pack(job, flow); !packed.ok()) return packed;
    if (site_.stream->variant == 2) {
      if (Status slept = flow.Sleep("cool", FromMillis(kWaitOfWork)); !slept.ok()) return slept;
      const StatusOr<Approve> approval = flow.Await<Approve>("approval", kApprovalTime);
      if (!approval.ok()) return approval.status();
    }
    const Ref<AccountApi> second = FindAccount(flow.system(), site_, SecondKey(piece));
    return flow.Transact("settle", {second}, [&](Transaction& transaction) {
      return transaction.Ask(second, Job{job.id, /*is_light=*/true});
    });
  }

  Status Work(const Job& job, const Flow& flow, const std::string& worker) const {
    Status done = site_.Work(job, flow.system(), worker);
    return absl::IsCancelled(done) ? site_.Interrupt(job.id, done) : done;
  }

  Status Pack(const Job& job, Flow& flow) {
    if (site_.stream->width == 0) return absl::OkStatus();
    const auto part = [&](size_t index, const Attempt&) {
      Status done = Work(job, flow, "part " + std::to_string(index) + " of " + flow.key());
      const absl::MutexLock lock(&site_.stage->mutex);
      if (done.ok() && !finished_.emplace(job.id, index).second) {
        ++site_.piece(job.id).repeated_steps;
      }
      return done;
    };
    Status result;
    for (const Status& packed : flow.All("pack", site_.stream->width, part)) result.Update(packed);
    return result;
  }

  const Site site_;
  FinishedParts& finished_;
};

class WorkflowRoute : public AccountRoute {
 public:
  using AccountRoute::AccountRoute;

  void Host(const Process& process, Kinds& kinds) override {
    AccountRoute::Host(process, kinds);
    const Site site = SiteOf(process);
    GrainOptions grain = site.OptionsOfGrains("order");
    grain.placement.relocation = Relocation::kLazy;
    kinds.push_back(
        WorkflowKind<Order>({.version = process.release, .grain = grain}, site, &finished_));
  }

  Status Send(const Process& process, Piece& piece) override {
    AccountOf(*process.system, piece.key);
    AccountOf(*process.system, SecondKey(piece));
    const auto order = process.system->Grain<OrderApi>(std::to_string(piece.id));
    const Duration timeout = FromMillis(piece.timeout);
    Status result = RetryTransient(piece, [&] { return order.Ask(Job{piece.id}, timeout); });
    if (!result.ok() || stream().variant != 2) return result;
    piece.was_in_doubt = true;  // it has started, even if the signal is refused
    if (Status slept = SleepFor(FromMillis(piece.due % 2 * 3000)); !slept.ok()) return slept;
    const HeaderScope key({{kIdempotencyKeyHeader, "approval"}});
    return RetryTransient(piece, [&] { return order.Ask(Approve{}, timeout); });
  }

 private:
  FinishedParts finished_;
};

}  // namespace

std::unique_ptr<Route> NewWorkflowRoute(Stage& stage, const Stream& stream) {
  if (stream.feature != Feature::kWorkflow) return nullptr;
  return std::make_unique<WorkflowRoute>(stage, stream);
}

}  // namespace quern::storm
