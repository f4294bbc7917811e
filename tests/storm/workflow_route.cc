// The route of workflows. Each piece is one, with a step at a provider, a step that asks a grain, parallel
// steps, waits and a transaction. The second release adds a step. A third of the pieces are cancelled at some point,
// and then skip one wait.

#include <map>
#include <optional>
#include <set>
#include <string>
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

constexpr StepPolicy kShielded{.cancellable = false};

// The processes of a simulation share this, under the mutex of the Stage.
struct Outside {
  std::set<std::pair<int, size_t>> finished_parts;
  std::map<int, std::string> charges;  // the provider honours keys, so it has one per payment
  // Whether a piece was cancelled, by the first of its sender and its workflow that has learnt it.
  std::map<int, bool> is_cancelled;
};

Status NoteCancellation(Stage& stage, Outside& outside, int id, bool is_cancelled) {
  const absl::MutexLock lock(&stage.mutex);
  if (outside.is_cancelled.emplace(id, is_cancelled).first->second == is_cancelled) return {};
  return absl::InternalError("the answer to the cancellation is untrue");
}

// Returns the key of the account that the transaction of a piece changes.
int SecondKey(const Piece& piece) { return kSecondAccounts + piece.key; }

class Order : public Workflow<OrderApi> {
 public:
  Order(const Site& site, Outside* outside) : site_(site), outside_(*outside) {}

  Status Run(const Job& job, Flow& flow) {
    Status result = RunSteps(job, flow);
    return flow.Step("report", [&](const Attempt&) {
      result.Update(NoteCancellation(*site_.stage, outside_, job.id, is_cancelled_));
      if (!result.ok()) site_.stage->GiveUp(job.id, result);
      return result.ok() ? site_.Finish(job.id, result) : Status();
    });
  }

 private:
  Status RunSteps(const Job& job, Flow& flow) {
    const Piece& piece = site_.piece(job.id);
    const bool grain_works = site_.stream->variant == 1;
    const auto charge = [&](const Attempt& attempt) {
      Charge(job.id, attempt.key);
      return Work(Job{job.id, grain_works}, flow, "order " + flow.key());
    };
    if (Status charged = UnlessCancelled(flow.Step("charge", charge)); !charged.ok())
      return charged;
    const auto book = [&](const Attempt& attempt) {
      std::optional<HeaderScope> key;
      if (job.id % 4 == 1 && !grain_works)
        key.emplace(std::initializer_list<Header>{{kIdempotencyKeyHeader, attempt.key}});
      const Status booked = FindAccount(flow.system(), site_, piece.key)
                                .Ask(Job{job.id, !grain_works}, FromMillis(piece.timeout));
      // The exception of a handler would be the result of the step.
      return absl::IsUnknown(booked) ? absl::UnavailableError(booked.message()) : booked;
    };
    if (Status booked = flow.Step("book", book, kShielded); !booked.ok()) return booked;
    if (flow.version() > 1)
      flow.Step("check", [](const Attempt&) { return Status(); }).IgnoreError();
    if (Status packed = Pack(job, flow); !packed.ok()) return packed;
    if (site_.stream->variant == 2) {
      if (Status slept = UnlessCancelled(flow.Sleep("cool", FromMillis(kWaitOfWork))); !slept.ok())
        return slept;
      const Status approval =
          UnlessCancelled(flow.Await<Approve>("approval", kApprovalTime).status());
      if (!approval.ok()) return approval;
    }
    const Ref<AccountApi> second = FindAccount(flow.system(), site_, SecondKey(piece));
    const auto settle = [&](Transaction& transaction) {
      return transaction.Ask(second, Job{job.id, /*is_light=*/true});
    };
    return flow.Transact("settle", {second}, settle, kShielded);
  }

  Status UnlessCancelled(const Status& result) {
    if (result != absl::CancelledError("the workflow was cancelled")) return result;
    is_cancelled_ = true;
    return absl::OkStatus();
  }

  void Charge(int id, const std::string& key) {
    const absl::MutexLock lock(&site_.stage->mutex);
    if (outside_.charges.emplace(id, key).first->second != key) ++site_.piece(id).repeated_steps;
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
      if (done.ok() && !outside_.finished_parts.emplace(job.id, index).second) {
        ++site_.piece(job.id).repeated_steps;
      }
      return done;
    };
    Status result;
    for (const Status& packed : flow.All("pack", site_.stream->width, part, kShielded))
      result.Update(packed);
    return result;
  }

  const Site site_;
  Outside& outside_;
  bool is_cancelled_ = false;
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
        WorkflowKind<Order>({.version = process.release, .grain = grain}, site, &outside_));
  }

  Status Send(const Process& process, Piece& piece) override {
    AccountOf(*process.system, piece.key);
    AccountOf(*process.system, SecondKey(piece));
    const auto order = process.system->Grain<OrderApi>(std::to_string(piece.id));
    const Duration timeout = FromMillis(piece.timeout);
    Status result = RetryTransient(piece, [&] { return order.Ask(Job{piece.id}, timeout); });
    const bool cancels = piece.id % 3 == 2;
    if (result.ok() && cancels) Cancel(order, piece);
    if (!result.ok() || stream().variant != 2) return result;
    piece.was_in_doubt = true;  // it has started, even if the signal is refused
    if (Status slept = SleepFor(FromMillis(cancels ? 0 : piece.due % 2 * 3000)); !slept.ok())
      return slept;
    const HeaderScope key({{kIdempotencyKeyHeader, "approval"}});
    result = RetryTransient(piece, [&] { return order.Ask(Approve{}, timeout); });
    return cancels && absl::IsFailedPrecondition(result) ? Status() : result;  // it may have ended
  }

 private:
  void Cancel(const Ref<OrderApi>& order, const Piece& piece) {
    if (!SleepFor(FromMillis(piece.id * 137 % 2000)).ok()) return;
    const Status answer = order.Ask(CancelWorkflow{}, FromMillis(1000));
    if (!answer.ok() && !absl::IsFailedPrecondition(answer)) return;
    const Status noted = NoteCancellation(stage(), outside_, piece.id, answer.ok());
    if (!noted.ok()) stage().GiveUp(piece.id, noted);
  }

  Outside outside_;
};

}  // namespace

std::unique_ptr<Route> NewWorkflowRoute(Stage& stage, const Stream& stream) {
  if (stream.feature != Feature::kWorkflow) return nullptr;
  return std::make_unique<WorkflowRoute>(stage, stream);
}

}  // namespace quern::storm
