#include "durable/memory_queue.h"

#include "quern/channel/internal/durable_checks.h"

namespace quern::durable {

StatusOr<DurableWrite> MemoryQueue::Enqueue(DurableRecord record) {
  if (const auto first = ids_.Find(record.id, clock_.Now())) return *first;
  if (jobs_.size() >= jobs_max_) return absl::ResourceExhaustedError("it is full (jobs_max)");
  const uint64_t sequence = ++last_job_;
  ids_.Add(record.id, sequence, clock_.Now());
  jobs_[sequence].stored = {.record = std::move(record),
                            .sequence = sequence,
                            .stored_at = clock_.WallNow(),
                            .lease = std::to_string(sequence)};
  visible_.insert(sequence);
  return DurableWrite{.sequence = sequence};
}

std::vector<StoredRecord> MemoryQueue::Take(const QueueSpec& spec, size_t count) {
  for (; next_due() <= clock_.Now(); hidden_.erase(hidden_.begin())) {
    visible_.insert(hidden_.begin()->second);
  }
  std::vector<StoredRecord> taken;
  while (taken.size() < count && !visible_.empty()) {
    Job& job = jobs_.at(*visible_.begin());
    Hide(job, spec.visibility);
    if (job.stored.tries < spec.tries_max) {
      ++job.stored.tries;
      taken.push_back(job.stored);
    } else {
      Bury(job, job.stored.tries, kNotSettled).IgnoreError();  // it then stays, and comes again
    }
  }
  return taken;
}

Status MemoryQueue::Settle(const QueueSpec& spec, const StoredRecord& job, const Settlement& how) {
  if (job.lease != std::to_string(job.sequence)) {
    return absl::InvalidArgumentError("the job does not come from Take()");
  }
  const auto found = jobs_.find(job.sequence);
  if (found == jobs_.end()) return absl::OkStatus();
  switch (how.kind) {
    case Settlement::Kind::kDone:
      Remove(found->second);
      break;
    case Settlement::Kind::kExtend:
      Hide(found->second, spec.visibility);
      break;
    case Settlement::Kind::kRetry:
      if (job.tries >= spec.tries_max) return Bury(found->second, job.tries, how.reason);
      Hide(found->second, how.delay);
      break;
    case Settlement::Kind::kDead:
      return Bury(found->second, job.tries, how.reason);
  }
  return absl::OkStatus();
}

std::vector<StoredRecord> MemoryQueue::ReadDeadLetters(uint64_t from, size_t count) const {
  std::vector<StoredRecord> letters;
  for (auto at = dead_.lower_bound(from); at != dead_.end() && letters.size() < count; ++at) {
    letters.push_back(at->second);
  }
  return letters;
}

StatusOr<DurableWrite> MemoryQueue::AddDeadLetter(const StoredRecord& letter) {
  if (const auto first = dead_ids_.Find(letter.record.id, clock_.Now())) return *first;
  if (Status added = AddDead(letter.record, letter.tries, letter.reason); !added.ok()) return added;
  dead_ids_.Add(letter.record.id, last_dead_, clock_.Now());
  return DurableWrite{.sequence = last_dead_};
}

void MemoryQueue::Hide(Job& job, Duration duration) {
  visible_.erase(job.stored.sequence);
  hidden_.erase({job.hidden_until, job.stored.sequence});
  job.hidden_until = TimeAfter(clock_.Now(), duration);
  hidden_.emplace(job.hidden_until, job.stored.sequence);
}

void MemoryQueue::Remove(const Job& job) {
  const uint64_t sequence = job.stored.sequence;
  visible_.erase(sequence);
  hidden_.erase({job.hidden_until, sequence});
  jobs_.erase(sequence);
}

Status MemoryQueue::Bury(const Job& job, int tries, std::string_view reason) {
  Status added = AddDead(job.stored.record, tries, reason);
  if (added.ok()) Remove(job);
  return added;
}

Status MemoryQueue::AddDead(const DurableRecord& record, int tries, std::string_view reason) {
  if (dead_.size() >= jobs_max_) {
    return absl::ResourceExhaustedError("its dead letters are full (jobs_max)");
  }
  const uint64_t sequence = ++last_dead_;
  dead_[sequence] = {.record = record,
                     .sequence = sequence,
                     .stored_at = clock_.WallNow(),
                     .tries = tries,
                     .reason = std::string(reason.substr(0, durable_limits::kReasonBytesMax))};
  return absl::OkStatus();
}

}  // namespace quern::durable
