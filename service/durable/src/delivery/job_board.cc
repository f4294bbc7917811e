#include "delivery/job_board.h"

#include <algorithm>
#include <utility>

#include "delivery/retry.h"
#include "quern/runtime/check.h"
#include "quern/runtime/internal/cause.h"

namespace quern::delivery {
namespace {

// The cause kUnknownValue alone is about the result of a job that has run.
bool HasNotRun(const Status& answer) {
  return absl::IsUnavailable(answer) || absl::IsResourceExhausted(answer) ||
         internal::HasCause(answer, internal::ErrorCause::kReceiverTooOld);
}

// The runtime gives this error to a handler whose actor or grain is asked to stop.
bool WasInterrupted(const Status& answer) { return ReasonOf(answer) == Reason::kCancelled; }

// Other errors are the verdict of a worker that works.
bool ShowsTrouble(const Status& answer) { return MayPass(answer) || absl::IsUnknown(answer); }

bool Contains(const std::vector<WorkerId>& workers, WorkerId id) {
  return std::ranges::find(workers, id) != workers.end();
}

}  // namespace

JobId JobBoard::AddJob() {
  jobs_.emplace_hint(jobs_.end(), ++last_job_, Job());
  fresh_.push_back(last_job_);
  return last_job_;
}

void JobBoard::SetWorker(WorkerId id, int slots) {
  Worker& worker = workers_[id];
  const bool was_free = worker.held < worker.slots;
  worker.slots = slots;
  if (worker.held >= slots) {
    std::erase(free_, id);
  } else if (!was_free) {
    free_.push_back(id);
  }
}

void JobBoard::RemoveWorker(WorkerId id) {
  workers_.erase(id);
  std::erase(free_, id);
}

std::optional<JobBoard::Assignment> JobBoard::Next(Time now) {
  if (fresh_.empty() && failed_.empty()) return std::nullopt;
  for (auto at = free_.begin(); at != free_.end(); ++at) {
    const WorkerId id = *at;
    Worker& worker = workers_.at(id);
    if (now < worker.paused_until) continue;
    const std::optional<JobId> job = Take(id, worker);
    if (!job.has_value()) continue;
    free_.erase(at);
    if (++worker.held < worker.slots) free_.push_back(id);
    jobs_.at(*job).holder = id;
    return Assignment{*job, id};
  }
  return std::nullopt;
}

// Failed jobs are older, and go first. But a worker in trouble takes a fresh one, so that a job that
// always fails cannot hold up the others. A job avoids the workers on which it has failed, so that a
// broken worker cannot use up its tries.
std::optional<JobId> JobBoard::Take(WorkerId id, const Worker& worker) {
  if (worker.failures == 0 || fresh_.empty()) {
    const auto found = std::ranges::find_if(failed_, [&](JobId waiting) {
      const Job& job = jobs_.at(waiting);
      return !Contains(job.failed_on, id) || HasFailedEverywhere(job);
    });
    if (found != failed_.end()) {
      const JobId job = *found;
      failed_.erase(found);
      ++stats_.resent;
      return job;
    }
  }
  if (fresh_.empty()) return std::nullopt;
  const JobId job = fresh_.front();
  fresh_.pop_front();
  return job;
}

bool JobBoard::HasFailedEverywhere(const Job& job) const {
  return job.failed_on.size() >= workers_.size() &&
         std::ranges::all_of(
             workers_, [&](const auto& worker) { return Contains(job.failed_on, worker.first); });
}

std::optional<Status> JobBoard::OnAnswer(JobId id, const Status& answer, Time now) {
  const auto found = jobs_.find(id);
  QUERN_CHECK(found != jobs_.end());
  Job& job = found->second;
  Free(job.holder, answer, now);
  const int tries = job.tries;
  if (!answer.ok() && MayRunAgain(job, answer)) {
    if (Contains(job.failed_on, job.holder)) job.failed_on.clear();  // another round has begun
    std::erase_if(job.failed_on, [&](WorkerId worker) { return !workers_.contains(worker); });
    job.failed_on.push_back(job.holder);
    NoteFailure(job, job.tries != tries, now);
    if (!job.overdue) failed_.push_back(id);
    return std::nullopt;
  }
  Erase(id);
  ++(answer.ok() ? stats_.done : stats_.given_up);
  return answer.ok() ? answer : GivenUpAfter(tries_, answer);
}

void JobBoard::NoteFailure(Job& job, bool used_a_try, Time now) {
  job.first_failure = std::min(job.first_failure, now);
  if (tries_ == kTriesAutomatic && now - job.first_failure >= kStalledWarningAfter &&
      !std::exchange(job.stuck, true)) {
    ++stuck_;
  }
  if (!used_a_try) return;
  job.first_try = std::min(job.first_try, now);
  job.overdue = now - job.first_try >= park_after_;
}

std::optional<int> JobBoard::TriesToPark(JobId id) const {
  const Job& job = jobs_.at(id);
  return job.overdue ? std::optional(job.tries) : std::nullopt;
}

void JobBoard::OnParked(JobId id, bool parked) {
  jobs_.at(id).overdue = false;
  if (!parked) return failed_.push_back(id);
  Erase(id);
  ++stats_.parked;
}

void JobBoard::Erase(JobId id) {
  if (jobs_.extract(id).mapped().stuck) --stuck_;
}

// Counts the failure against the job, if it is one of the job.
bool JobBoard::MayRunAgain(Job& job, const Status& error) const {
  if (HasNotRun(error)) return true;
  if (WasInterrupted(error) && ++job.interruptions <= kFreeInterruptions) return true;
  return ++job.tries < tries_;
}

void JobBoard::Free(WorkerId id, const Status& answer, Time now) {
  const auto found = workers_.find(id);
  if (found == workers_.end()) return;
  Worker& worker = found->second;
  if (worker.held-- == worker.slots) free_.push_back(id);
  // Without a limit of tries, a verdict would be repeated without a pause.
  if (tries_ == kTriesAutomatic ? answer.ok() : !ShowsTrouble(answer)) {
    worker.failures = 0;
    worker.paused_until = Time::min();
  } else if (worker.paused_until <= now) {  // jobs that fail together count once
    worker.paused_until = TimeAfter(now, PauseAfter(++worker.failures, id));
  }
}

Time JobBoard::due(Time now) const {
  Time due = kNever;
  if (fresh_.empty() && failed_.empty()) return due;
  for (const WorkerId id : free_) {
    const Time until = workers_.at(id).paused_until;
    if (until > now) due = std::min(due, until);
  }
  return due;
}

WorkPoolStats JobBoard::stats() const {
  WorkPoolStats stats = stats_;
  stats.workers = workers_.size();
  stats.waiting = fresh_.size() + failed_.size();
  stats.running = jobs_.size() - stats.waiting;
  return stats;
}

}  // namespace quern::delivery
