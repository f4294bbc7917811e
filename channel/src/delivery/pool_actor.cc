#include "delivery/pool_actor.h"

#include <algorithm>
#include <map>
#include <utility>

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include "delivery/census.h"
#include "delivery/job_board.h"
#include "delivery/retry.h"
#include "quern/runtime/header_scope.h"
#include "quern/runtime/system.h"

namespace quern::delivery {
namespace {

struct JobReplied {
  JobId job = 0;
  Status answer;
};
struct WorkerEnded {
  AnyWorker worker;
};
struct Retry {};

// Watches one worker. A watch of another node waits for that node, and the pool must not.
class WorkerWatch : public Actor<Protocol<>, void(Retry)> {
 public:
  WorkerWatch(AnyWorker worker, Ref<Protocol<void(WorkerEnded)>> pool)
      : worker_(std::move(worker)), pool_(std::move(pool)) {}

  void OnStart(Context& context) {
    context.PausePassivation();
    Self().Tell(Retry{});
  }

  void On(const Retry&, Context& context) {
    const Status watched = context.Watch(*this, worker_);
    if (watched.ok()) return;
    if (!MayPass(watched)) return context.Stop();  // a grain, which never ends
    After(kResendPauseMax, Retry{});
  }

  void On(const Terminated&) { pool_.Tell(WorkerEnded{worker_}); }

 private:
  const AnyWorker worker_;
  const Ref<Protocol<void(WorkerEnded)>> pool_;
};

class PoolActor : public Actor<WorkPoolApi, void(Wake), void(Hire), void(Dismiss), void(Await),
                               void(JobReplied), void(WorkerEnded), void(Retry)> {
 public:
  PoolActor(std::shared_ptr<PoolTally> tally, JobType type)
      : tally_(std::move(tally)), type_(std::move(type)), board_(tally_->options().tries) {}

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
    return On(Hire{*worker, request.slots}, context);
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
      found = ids_.emplace(hire.worker, ++last_worker_).first;
      workers_[last_worker_] = {hire.worker, *watch};
    }
    board_.SetWorker(found->second, hire.slots);
    Advance(context);
    return absl::OkStatus();
  }

  void On(const Dismiss& dismiss, Context& context) {
    Remove(dismiss.worker);
    Advance(context);
  }

  // The jobs of the worker need not wait for their timeout.
  void On(const WorkerEnded& ended, Context& context) {
    const WorkerId worker = Remove(ended.worker);
    for (auto& [id, job] : jobs_) {
      if (worker == 0 || job.holder != worker) continue;
      job.lost_with = ended.worker.path();
      job.ask.Cancel();
    }
    Advance(context);
  }

  void On(JobReplied replied, Context& context) {
    Job& job = jobs_.at(replied.job);
    if (!job.lost_with.empty() && absl::IsCancelled(replied.answer)) {
      replied.answer = absl::DeadlineExceededError("its worker " + job.lost_with +
                                                   " has ended: outcome unknown");
    }
    job.holder = 0;
    job.lost_with.clear();
    if (const auto outcome = board_.OnAnswer(replied.job, replied.answer, context.clock().Now())) {
      if (!outcome->ok()) NoteGivenUp(*outcome, context);
      const std::shared_ptr<AnyJob> ended = std::move(job.job);
      jobs_.erase(replied.job);
      tally_->Update(board_.stats());  // so that the callback has room for another job
      Finish(*ended, *outcome, context);
    }
    Advance(context);
  }

  void On(Await await, Context& context, Deferred<void> reply) {
    TakeArrivals();  // the Wake of another caller may be behind this message
    await.number = board_.last_job();
    waiters_.Add(await, std::move(reply));
    Advance(context);
  }

  void On(const Retry&, Context& context) {
    retry_at_ = kNever;
    Advance(context);
  }

 private:
  struct Job {
    std::shared_ptr<AnyJob> job;
    Headers headers;
    WorkerId holder = 0;
    PendingAsk ask = {};
    std::string lost_with = {};  // the holder, if that has ended
  };
  struct Worker {
    AnyWorker ref;
    Ref<Protocol<>> watch;
  };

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

  // Returns the number that the worker had, or 0.
  WorkerId Remove(const AnyWorker& worker) {
    const auto found = ids_.find(worker);
    if (found == ids_.end()) return 0;
    const WorkerId id = found->second;
    ids_.erase(found);
    workers_.at(id).watch.Stop();
    workers_.erase(id);
    board_.RemoveWorker(id);
    return id;
  }

  void Advance(Context& context) {
    const Time now = context.clock().Now();
    while (const std::optional<JobBoard::Assignment> next = board_.Next(now)) {
      Job& job = jobs_.at(next->job);
      const HeaderScope headers(job.headers);
      job.holder = next->worker;
      job.ask = job.job->Start(workers_.at(next->worker).ref, tally_->options().job_timeout,
                               [self = Self(), id = next->job, keep = job.job](Status answer) {
                                 self.Tell(JobReplied{id, std::move(answer)});
                               });
    }
    if (const Time due = board_.due(now); due < retry_at_) {
      Cancel(retry_);
      retry_ = After(due - now, Retry{});
      retry_at_ = due;
    }
    tally_->Update(board_.stats());
    AnswerWaiters();
  }

  void AnswerWaiters() {
    waiters_.Answer([&](const Await& await) -> std::optional<Status> {
      if (await.event == Await::Event::kRoom) {
        return tally_->has_room() ? std::optional(absl::OkStatus()) : std::nullopt;
      }
      if (!board_.HasEnded(await.number)) return std::nullopt;
      return std::exchange(unreported_, absl::OkStatus());
    });
  }

  void NoteGivenUp(const Status& why, Context& context) {
    context.logger().Log(LogLevel::kWarn, "a job has failed",
                         {{"of", tally_->label()}, {"why", why.ToString()}});
    if (!unreported_.ok()) return;
    unreported_ =
        absl::FailedPreconditionError(absl::StrCat(tally_->label(), ": a job was ", why.message()));
  }

  void Finish(AnyJob& job, const Status& outcome, Context& context) {
    tally_->gate().Run(context.logger(), tally_->label(), [&] { job.Finish(outcome); });
  }

  const std::shared_ptr<PoolTally> tally_;
  const JobType type_;
  JobBoard board_;
  std::map<JobId, Job> jobs_;
  std::map<WorkerId, Worker> workers_;
  std::map<AnyWorker, WorkerId> ids_;
  WorkerId last_worker_ = 0;
  Waiters waiters_;
  Status unreported_;  // the first job that was given up since the last Flush()
  TimerId retry_ = 0;
  Time retry_at_ = kNever;
};

}  // namespace

StatusOr<Ref<PoolOwnerApi>> SpawnPool(System& system, const std::shared_ptr<PoolTally>& tally,
                                      JobType type) {
  auto& census = system.Service<Census>();
  census.Add(tally);
  const std::string& name = tally->options().name;
  const auto actor = name.empty() ? system.SpawnUnnamed<PoolActor>(tally, std::move(type))
                                  : system.Spawn<PoolActor>(name, tally, std::move(type));
  if (actor.ok()) return Ref<PoolOwnerApi>::FromCell(actor->cell());
  census.Remove(tally);
  return actor.status();
}

}  // namespace quern::delivery
