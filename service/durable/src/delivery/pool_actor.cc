#include "delivery/pool_actor.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <utility>

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include "delivery/census.h"
#include "delivery/job_board.h"
#include "delivery/join_keeper.h"
#include "delivery/parked.h"
#include "delivery/retry.h"
#include "delivery/worker_watch.h"
#include "quern/runtime/header_scope.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/helper_actor.h"
#include "quern/runtime/internal/restarts.h"
#include "quern/runtime/system.h"

namespace quern::delivery {
namespace {

// A node leaves its cluster before it stops its actors, and the others take its answers for this long.
constexpr Duration kLastAnswersWait = std::chrono::seconds(1);

struct JobReplied {
  JobId job = 0;
  Status answer;
};
struct JobParked {
  JobId job = 0;
  bool stored = false;
};
struct AnswersOverdue {
  WorkerId worker = 0;
};
struct Retry {};
struct Deserted {};

// Returns true if the worker is a named actor that does not exist now. Its name may be spawned again.
bool IsAbsent(const AnyWorker& worker, const Status& answer) {
  if (!absl::IsNotFound(answer)) return false;
  const std::string path(worker.path());
  const std::string name = path.substr(path.find('/') + 1);
  return internal::HasCause(answer, internal::ErrorCause::kNoNamedActor, name);
}

class PoolActor
    : public Actor<WorkPoolApi, void(Wake), void(Hire), void(Dismiss), void(Await),
                   void(JobReplied), void(JobParked), void(WorkerEnded), void(AnswersOverdue),
                   void(SearchEnded), void(Retry), void(Deserted)> {
 public:
  PoolActor(std::shared_ptr<PoolTally> tally, JobType type)
      : tally_(std::move(tally)),
        type_(std::move(type)),
        board_(tally_->options().tries, tally_->options().park_after) {}

  void OnStart(Context& context) {
    context.PausePassivation();
    if (tally_->ended()) context.Stop();  // it was restarted
  }

  void OnStop(Context& context) {
    if (const uint64_t open = tally_->End(); open != 0) {
      context.logger().Log(LogLevel::kWarn, "a work pool has ended before its jobs",
                           {{"of", tally_->label()}, {"jobs", open}});
    }
    const Status why = absl::CancelledError(tally_->EndedError().message());
    TakeArrivals();
    for (auto& [id, job] : jobs_) {
      job.ask.Cancel();
      Finish(*job.job, why, context);
    }
    context.system().Service<Census>().Remove(tally_);
    waiters_.Answer([&](const Await&) { return tally_->EndedError(); });
  }

  void On(const Wake&, Context& context) {
    TakeArrivals();
    Advance(context);
  }

  Status On(const JoinRequest& request, Context& context) {
    const StatusOr<AnyWorker> worker = Decode(request.worker);
    if (!worker.ok()) return worker.status();
    if (std::ranges::find(request.messages, type_.name) == request.messages.end()) {
      return absl::InvalidArgumentError(
          absl::StrCat(tally_->label(), " has jobs of type ", type_.name, ", and ", worker->path(),
                       " takes only ", absl::StrJoin(request.messages, ", ")));
    }
    Status hired = On(Hire{*worker, request.slots}, context);
    if (hired.ok()) keepers_.Add(*worker, request.keeper);
    return hired;
  }

  Status On(const LeaveRequest& request, Context& context) {
    const StatusOr<AnyWorker> worker = Decode(request.worker);
    if (worker.ok()) On(Dismiss{*worker}, context);
    return worker.status();
  }

  Status On(const Hire& hire, Context& context) {
    if (!hire.worker || hire.slots < 1 || hire.slots > kWorkerSlotsMax) {
      return absl::InvalidArgumentError(
          absl::StrCat(tally_->label(), ": a worker needs a Ref that is not empty, and 1 to ",
                       kWorkerSlotsMax, " slots"));
    }
    auto found = ids_.find(hire.worker);
    if (found == ids_.end()) {
      if (ids_.size() >= kPoolWorkersMax) {
        return absl::ResourceExhaustedError(
            absl::StrCat(tally_->label(), " has ", kPoolWorkersMax, " workers already"));
      }
      const auto watch = context.SpawnUnnamed<WorkerWatch>(hire.worker, Self());
      if (!watch.ok()) return watch.status();
      internal::KeepRunning(*hire.worker.cell());
      found = ids_.emplace(hire.worker, ++last_worker_).first;
      workers_[last_worker_] = {.ref = hire.worker,
                                .watch = *watch,
                                .route = parker_.Offer(context.system(), hire.worker)};
      EndSearch(hire.worker);
    }
    workers_.at(found->second).slots = hire.slots;
    board_.SetWorker(found->second, hire.slots);
    Advance(context);
    return absl::OkStatus();
  }

  void On(const Dismiss& dismiss, Context& context) {
    keepers_.Stop(dismiss.worker);
    Remove(dismiss.worker);
    EndSearch(dismiss.worker);
    Advance(context);
  }

  // The jobs of the worker need not wait for their timeout. But the last answers of another node may
  // follow this report, and only they distinguish an orderly stop from a crash.
  void On(const WorkerEnded& ended, Context& context) {
    const auto found = ids_.find(ended.worker);
    if (found == ids_.end()) return;
    const WorkerId worker = found->second;
    if (ended.node_lost) BeginSearch(workers_.at(worker), context);
    Remove(ended.worker);
    if (!lost_.contains(ended.worker)) keepers_.Forget(ended.worker);
    bool holds_jobs = false;
    for (auto& [id, job] : jobs_) {
      if (job.holder != worker) continue;
      job.loss = {.worker = ended.worker.path(), .node_lost = ended.node_lost};
      holds_jobs = true;
    }
    if (holds_jobs) {
      const bool is_local = ended.worker.path().starts_with('/');
      const AnswersOverdue overdue{worker};
      if (is_local || After(kLastAnswersWait, overdue) == 0) On(overdue);
    }
    Advance(context);
  }

  void On(const AnswersOverdue& overdue) {
    for (auto& [id, job] : jobs_) {
      if (job.holder != overdue.worker) continue;
      job.loss.ask_cancelled = true;
      job.ask.Cancel();
    }
  }

  void On(const SearchEnded& search, Context& context) {
    const auto lost = lost_.find(search.worker);
    if (lost == lost_.end()) return;
    const Hire hire{search.worker, lost->second.slots};
    EndSearch(search.worker);
    const bool returned = search.found && On(hire, context).ok();
    if (!returned) keepers_.Forget(search.worker);
    context.logger().Log(
        LogLevel::kInfo,
        returned ? "a lost worker has returned to its pool" : "a work pool forgets a lost worker",
        {{"of", tally_->label()}, {"worker", search.worker.path()}});
  }

  void On(JobReplied replied, Context& context) {
    Job& job = jobs_.at(replied.job);
    replied.answer = Explain(std::move(replied.answer), std::exchange(job.loss, {}));
    if (const auto holder = workers_.find(job.holder);
        holder != workers_.end() && IsAbsent(holder->second.ref, replied.answer)) {
      replied.answer = absl::UnavailableError(replied.answer.message());
    }
    replied.answer = internal::WithoutReceiverCauses(std::move(replied.answer));
    job.holder = 0;
    if (const auto outcome = board_.OnAnswer(replied.job, replied.answer, context.clock().Now())) {
      if (!outcome->ok()) NoteGivenUp(*outcome, context);
      const std::shared_ptr<AnyJob> ended = std::move(job.job);
      jobs_.erase(replied.job);
      tally_->Update(board_.stats());  // so that the callback has room for another job
      Finish(*ended, *outcome, context);
    } else if (const std::optional<int> tries = board_.TriesToPark(replied.job)) {
      parker_.Park(context.system(), *job.job, job.worker, *tries, replied.answer,
                   [self = Self(), id = replied.job](const Status& parked) {
                     self.Tell(JobParked{id, parked.ok()});
                   });
    }
    NoteBlockage(replied.answer, context);
    Advance(context);
  }

  void On(const JobParked& parked, Context& context) {
    board_.OnParked(parked.job, parked.stored);
    if (parked.stored) {
      jobs_.erase(parked.job);
      unreported_.Update(absl::FailedPreconditionError(
          tally_->label() + ": a job was parked; see it with: quern parked"));
      NoteBlockage(absl::OkStatus(), context);
    }
    Advance(context);
  }

  void On(Await await, Context& context, Deferred<void> reply) {
    TakeArrivals();  // the Wake of another caller may be behind this message
    if (await.event != Await::Event::kRoom) await.number = board_.last_job();
    waiters_.Add(await, std::move(reply));
    Advance(context);
  }

  void On(const Retry&, Context& context) {
    retry_at_ = kNever;
    Advance(context);
  }

  void On(const Deserted&, Context& context) {
    context.logger().Log(LogLevel::kWarn, "jobs wait in a work pool that has no worker",
                         {{"of", tally_->label()}, {"jobs", jobs_.size()}});
  }

 private:
  // Describes the end of a worker during its job.
  struct Loss {
    std::string worker = {};
    bool node_lost = false;
    bool ask_cancelled = false;  // by the pool
  };
  struct Job {
    std::shared_ptr<AnyJob> job;
    Headers headers;
    WorkerId holder = 0;
    AnyWorker worker = {};  // of its last try
    PendingAsk ask = {};
    Loss loss = {};
  };
  struct Worker {
    AnyWorker ref;
    Ref<Protocol<>> watch;
    durable::RoutePtr route;
    int slots = 0;
  };
  struct LostWorker {
    Ref<Protocol<>> search;
    int slots = 0;
  };

  // Returns the answer as the JobBoard has to count it.
  static Status Explain(Status answer, const Loss& loss) {
    if (loss.ask_cancelled && absl::IsCancelled(answer)) {
      return absl::DeadlineExceededError(
          absl::StrCat("its worker ", loss.worker, " has ended: outcome unknown"));
    }
    if (channel::ThrewAtAStop(answer)) {
      return WithReason(absl::CancelledError(answer.message()), Reason::kCancelled);
    }
    // A stop drops the Deferred of a job. A node that has crashed could not have reported that.
    if (loss.node_lost && absl::IsAborted(answer)) {
      return WithReason(
          absl::CancelledError(absl::StrCat("the node of its worker ", loss.worker, " has left")),
          Reason::kCancelled);
    }
    return answer;
  }

  void TakeArrivals() {
    for (NewJob& added : tally_->TakeArrivals()) {
      jobs_[board_.AddJob()] = {std::move(added.job), std::move(added.headers)};
    }
  }

  StatusOr<AnyWorker> Decode(std::string_view bytes) const {
    if (type_.decode_worker == nullptr) {
      return absl::FailedPreconditionError(
          tally_->label() + ": its jobs or results have no Codec or name; use AddWorker()");
    }
    AnyWorker worker;
    if (Status read = type_.decode_worker(bytes, &worker); !read.ok()) return read;
    return worker;
  }

  void Remove(const AnyWorker& worker) {
    const auto found = ids_.find(worker);
    if (found == ids_.end()) return;
    const WorkerId id = found->second;
    ids_.erase(found);
    workers_.at(id).watch.Stop();
    workers_.erase(id);
    board_.RemoveWorker(id);
  }

  void BeginSearch(const Worker& worker, Context& context) {
    const size_t others = workers_.size() - 1;
    context.logger().Log(
        others == 0 ? LogLevel::kWarn : LogLevel::kInfo,
        "a work pool has lost the node of a worker",
        {{"of", tally_->label()}, {"worker", worker.ref.path()}, {"workers_left", others}});
    if (lost_.size() >= kPoolWorkersMax) return;
    const auto search = context.SpawnUnnamed<WorkerSearch>(worker.ref, Self());
    if (search.ok()) lost_[worker.ref] = {.search = *search, .slots = worker.slots};
  }

  void EndSearch(const AnyWorker& worker) {
    if (const auto lost = lost_.extract(worker)) lost.mapped().search.Stop();
  }

  void Advance(Context& context) {
    if (tally_->AdmitFromLine(board_.stats())) TakeArrivals();
    const Time now = context.clock().Now();
    while (const std::optional<JobBoard::Assignment> next = board_.Next(now)) {
      Job& job = jobs_.at(next->job);
      const HeaderScope headers(job.headers);
      job.holder = next->worker;
      job.worker = workers_.at(next->worker).ref;
      job.ask = job.job->Start(job.worker, tally_->options().job_timeout,
                               [self = Self(), id = next->job, keep = job.job](Status answer) {
                                 self.Tell(JobReplied{id, std::move(answer)});
                               });
    }
    if (const Time due = board_.due(now); due < retry_at_) {
      Cancel(retry_);
      retry_ = After(due - now, Retry{});
      retry_at_ = due;
    }
    if (workers_.empty() && board_.stats().waiting != 0) {
      if (deserted_ == 0) deserted_ = After(kStalledWarningAfter, Deserted{});
    } else if (deserted_ != 0) {
      Cancel(std::exchange(deserted_, 0));
    }
    tally_->Update(board_.stats());
    AnswerWaiters();
  }

  void AnswerWaiters() {
    waiters_.Answer([&](const Await& await) -> std::optional<Status> {
      if (await.event == Await::Event::kRoom) {
        return tally_->IsInLine(await.number) ? std::nullopt : std::optional(absl::OkStatus());
      }
      if (!board_.HasEnded(await.number)) return std::nullopt;
      return std::exchange(unreported_, absl::OkStatus());
    });
  }

  void NoteBlockage(const Status& answer, Context& context) {
    if (board_.blocked() == blockage_.is_set()) return;
    tally_->SetTrouble(board_.blocked() ? answer : absl::OkStatus());
    if (!blockage_.Set(context.system(), board_.blocked())) return;
    context.logger().Log(LogLevel::kWarn, "a job keeps failing; its pool keeps trying",
                         {{"of", tally_->label()}, {"why", answer.ToString()}});
  }

  void NoteGivenUp(const Status& why, Context& context) {
    context.logger().Log(LogLevel::kWarn, "a job has failed",
                         {{"of", tally_->label()}, {"why", why.ToString()}});
    if (!unreported_.ok()) return;
    unreported_ =
        absl::FailedPreconditionError(absl::StrCat(tally_->label(), ": a job was ", why.message()));
  }

  void Finish(AnyJob& job, const Status& outcome, Context& context) {
    RunCallback(tally_->gate(), context.logger(), tally_->label(), [&] { job.Finish(outcome); });
  }

  const std::shared_ptr<PoolTally> tally_;
  const JobType type_;
  const JobParker parker_{tally_->options(), tally_->label(), type_};
  durable::Blockage blockage_;
  JobBoard board_;
  std::map<JobId, Job> jobs_;
  std::map<WorkerId, Worker> workers_;
  std::map<AnyWorker, WorkerId> ids_;
  std::map<AnyWorker, LostWorker> lost_;
  KeepersOfPool keepers_;
  WorkerId last_worker_ = 0;
  Waiters waiters_;
  Status unreported_;  // the first job that was given up or parked since the last Flush()
  TimerId deserted_ = 0;
  TimerId retry_ = 0;
  Time retry_at_ = kNever;
};

}  // namespace

StatusOr<Ref<PoolOwnerApi>> SpawnPool(System& system, const std::shared_ptr<PoolTally>& tally,
                                      JobType type) {
  auto& census = system.Service<Census>();
  census.Add(tally);
  const std::string& name = tally->options().name;
  const auto actor = name.empty()
                         ? system.SpawnUnnamed<PoolActor>(quern::internal::CauseReaderOptions(),
                                                          tally, std::move(type))
                         : system.Spawn<PoolActor>(quern::internal::CauseReaderOptions(), name,
                                                   tally, std::move(type));
  if (actor.ok()) return Ref<PoolOwnerApi>::FromCell(actor->cell());
  census.Remove(tally);
  return actor.status();
}

}  // namespace quern::delivery
