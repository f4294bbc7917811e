// A JobBoard is work pulling as a state machine without I/O: it knows jobs and workers by number, and
// says which worker gets which job (docs/internals/durable-work.md).
//
//   while (auto next = board.Next(now)) Ask(next->worker, next->job);
//   std::optional<Status> outcome = board.OnAnswer(job, status, later);  // once for each assignment
//
// Workers buffer no jobs, which would wait behind a long one while others are idle. The crash of a
// node uses a try, or a job that crashes its process would take down one node after another.
//
// Owner only.

#ifndef QUERN_DURABLE_SRC_DELIVERY_JOB_BOARD_H_
#define QUERN_DURABLE_SRC_DELIVERY_JOB_BOARD_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "quern/delivery/work_pool_options.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern::delivery {

using JobId = uint64_t;  // from 1, in the order of arrival
using WorkerId = uint64_t;

// A job uses no try if a stop of its worker cancels it. A job that itself stops each worker looks the
// same, so further interruptions do use tries.
inline constexpr int kFreeInterruptions = 32;

class JobBoard {
 public:
  struct Assignment {
    JobId job = 0;
    WorkerId worker = 0;
  };

  explicit JobBoard(int tries, Duration park_after = Duration::max())
      : tries_(tries), park_after_(park_after) {}

  JobId AddJob();
  // Adds a worker, or changes its slots. The number of a removed worker is not used again.
  void SetWorker(WorkerId id, int slots);
  // Gives the worker no further jobs. Each job that it holds still needs an OnAnswer().
  void RemoveWorker(WorkerId id);

  // Returns a job that a worker takes now, if there is one.
  std::optional<Assignment> Next(Time now);
  // Takes the outcome of an assignment. Returns the outcome of the job, unless it is tried again.
  std::optional<Status> OnAnswer(JobId id, const Status& answer, Time now);

  // Returns the tries of a job if its last answer has made it overdue. It then waits for OnParked().
  std::optional<int> TriesToPark(JobId id) const;
  // Ends an overdue job, or lets it run again if it is not parked.
  void OnParked(JobId id, bool parked);

  // Returns true if a job without a limit of tries has failed for kStalledWarningAfter.
  bool blocked() const { return stuck_ != 0; }

  // Returns when the pause of a worker ends, if jobs wait; else kNever.
  Time due(Time now) const;
  JobId last_job() const { return last_job_; }
  // Returns true if all jobs up to `id` have ended.
  bool HasEnded(JobId id) const { return jobs_.empty() || jobs_.begin()->first > id; }
  WorkPoolStats stats() const;

 private:
  struct Job {
    int tries = 0;
    int interruptions = 0;
    WorkerId holder = 0;
    std::vector<WorkerId> failed_on;
    Time first_failure = kNever;
    Time first_try = kNever;  // the first failure that has used a try
    bool stuck = false;
    bool overdue = false;
  };
  struct Worker {
    int slots = 0;
    int held = 0;
    uint64_t failures = 0;  // in a row
    Time paused_until = Time::min();
  };

  std::optional<JobId> Take(WorkerId id, const Worker& worker);
  bool MayRunAgain(Job& job, const Status& error) const;
  void NoteFailure(Job& job, bool used_a_try, Time now);
  void Erase(JobId id);
  bool HasFailedEverywhere(const Job& job) const;
  void Free(WorkerId id, const Status& answer, Time now);

  const int tries_;
  const Duration park_after_;
  size_t stuck_ = 0;
  JobId last_job_ = 0;
  std::map<JobId, Job> jobs_;
  std::deque<JobId> fresh_;
  std::deque<JobId> failed_;
  std::map<WorkerId, Worker> workers_;
  std::deque<WorkerId> free_;  // workers with a free slot, the longest wait first
  WorkPoolStats stats_;
};

}  // namespace quern::delivery

#endif  // QUERN_DURABLE_SRC_DELIVERY_JOB_BOARD_H_
