// A PoolTally is the data that the handle of a work pool and its actor share: the jobs on their way to
// the actor, the counters, and whether the pool has ended. Thread-safe. Nothing here waits.

#ifndef QUERN_DURABLE_SRC_DELIVERY_POOL_TALLY_H_
#define QUERN_DURABLE_SRC_DELIVERY_POOL_TALLY_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/strings/str_cat.h>
#include <absl/synchronization/mutex.h>

#include "delivery/actor_parts.h"
#include "delivery/census.h"
#include "quern/delivery/internal/work_pool_core.h"
#include "quern/delivery/work_pool_options.h"
#include "quern/runtime/headers.h"

namespace quern::delivery {

struct NewJob {
  std::shared_ptr<AnyJob> job;  // shared with the callback of its ask
  Headers headers;              // of the caller that has submitted it
};

class PoolTally final : public Counted {
 public:
  enum class Admission : uint8_t { kEnded, kFull, kAdmitted, kAdmittedFirst };

  explicit PoolTally(WorkPoolOptions options)
      : options_(std::move(options)),
        label_(options_.name.empty() ? "work pool" : "work pool \"" + options_.name + "\"") {}
  ~PoolTally() override { gate_.Close(); }  // Open() may have failed without a handle

  // Takes `job` if there is room. After kAdmittedFirst the caller has to wake the actor. With `place`, a
  // job without room waits in line: after kFull the caller has to await that place, and then call Leave().
  Admission Admit(NewJob job, uint64_t* place) {
    const absl::MutexLock lock(&mutex_);
    if (ended_) return Admission::kEnded;
    if (Open() >= options_.capacity || (place != nullptr && !line_.empty())) {
      if (place != nullptr) line_.emplace(*place = ++last_place_, std::move(job));
      return Admission::kFull;
    }
    ++admitted_;
    arrivals_.push_back(std::move(job));
    return arrivals_.size() == 1 ? Admission::kAdmittedFirst : Admission::kAdmitted;
  }

  // Does an Update(), and gives the room to the jobs that have waited longest. Returns true if there were any.
  bool AdmitFromLine(const WorkPoolStats& stats) {
    const absl::MutexLock lock(&mutex_);
    stats_ = stats;
    const uint64_t before = admitted_;
    for (; !ended_ && !line_.empty() && Open() < options_.capacity; ++admitted_)
      arrivals_.push_back(std::move(line_.extract(line_.begin()).mapped()));
    return admitted_ != before;
  }

  bool IsInLine(uint64_t place) const {
    const absl::MutexLock lock(&mutex_);
    return line_.contains(place);
  }

  // Returns the job at that place, unless it has been admitted.
  std::shared_ptr<AnyJob> Leave(uint64_t place) {
    const absl::MutexLock lock(&mutex_);
    const auto left = line_.extract(place);
    return left.empty() ? nullptr : std::move(left.mapped().job);
  }

  std::vector<NewJob> TakeArrivals() {
    const absl::MutexLock lock(&mutex_);
    return std::exchange(arrivals_, {});
  }

  void Update(const WorkPoolStats& stats) {
    const absl::MutexLock lock(&mutex_);
    stats_ = stats;
  }

  // Notes why jobs keep failing, or OK if none does.
  void SetTrouble(Status why) {
    const absl::MutexLock lock(&mutex_);
    trouble_ = std::move(why);
  }

  // Gives up the jobs that have not ended, and returns their number.
  uint64_t End() {
    const absl::MutexLock lock(&mutex_);
    const uint64_t open = Open();
    ended_ = true;
    stats_.given_up += open;
    stats_.workers = stats_.running = 0;
    return open;
  }

  bool ended() const {
    const absl::MutexLock lock(&mutex_);
    return ended_;
  }
  Status EndedError() const {
    return absl::FailedPreconditionError(label_ + " has been stopped, alone or with its system");
  }

  // Jobs on their way to the actor count as waiting.
  WorkPoolStats stats() const {
    const absl::MutexLock lock(&mutex_);
    WorkPoolStats stats = stats_;
    stats.waiting = Open() - stats.running;
    return stats;
  }
  std::string Backlog() const {
    const WorkPoolStats now = stats();
    const absl::MutexLock lock(&mutex_);
    return absl::StrCat(now.waiting, " waiting, ", now.running, " running, ", now.workers,
                        " workers",
                        trouble_.ok() ? "" : "; a job keeps failing: " + trouble_.ToString());
  }

  const WorkPoolOptions& options() const { return options_; }
  const std::string& label() const { return label_; }
  Gate& gate() { return gate_; }

  void AddTo(Totals& totals) const override { totals.Add(stats()); }
  std::string Describe() const override {
    const WorkPoolStats now = stats();
    return absl::StrCat(label_, "  ", now.done, " done, ", now.resent, " resent, ", now.given_up,
                        " given up, ", Backlog());
  }
  void OnSystemStop() override { End(); }

 private:
  uint64_t Open() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    return admitted_ - stats_.done - stats_.given_up - stats_.parked;
  }

  const WorkPoolOptions options_;
  const std::string label_;
  Gate gate_;
  mutable absl::Mutex mutex_;
  uint64_t admitted_ ABSL_GUARDED_BY(mutex_) = 0;
  std::vector<NewJob> arrivals_ ABSL_GUARDED_BY(mutex_);
  std::map<uint64_t, NewJob> line_ ABSL_GUARDED_BY(mutex_);  // by their places
  uint64_t last_place_ ABSL_GUARDED_BY(mutex_) = 0;
  WorkPoolStats stats_ ABSL_GUARDED_BY(mutex_);
  Status trouble_ ABSL_GUARDED_BY(mutex_);
  bool ended_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace quern::delivery

#endif  // QUERN_DURABLE_SRC_DELIVERY_POOL_TALLY_H_
