// One work queue of a MemoryDurableStore, with its dead letters. It has no timers: its owner asks
// when the next job is due. The methods are those of DurableStore.
//
// Owner only.

#ifndef QUERN_CHANNEL_SRC_DURABLE_MEMORY_QUEUE_H_
#define QUERN_CHANNEL_SRC_DURABLE_MEMORY_QUEUE_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "durable/recent_ids.h"
#include "quern/channel/durable_store.h"

namespace quern::durable {

class MemoryQueue {
 public:
  MemoryQueue(const QueueSpec& spec, const Clock& clock)
      : clock_(clock), type_(spec.type), jobs_max_(spec.jobs_max) {}

  const std::string& type() const { return type_; }

  StatusOr<DurableWrite> Enqueue(DurableRecord record);
  std::vector<StoredRecord> Take(const QueueSpec& spec, size_t count);
  Status Settle(const QueueSpec& spec, const StoredRecord& job, const Settlement& how);
  QueueDepth Depth() const { return {.jobs = jobs_.size(), .dead_letters = dead_.size()}; }
  std::vector<StoredRecord> ReadDeadLetters(uint64_t from, size_t count) const;
  void RemoveDeadLetter(uint64_t sequence) { dead_.erase(sequence); }
  StatusOr<DurableWrite> AddDeadLetter(const StoredRecord& letter);

  // Returns when a hidden job becomes visible, or kNever.
  Time next_due() const { return hidden_.empty() ? kNever : hidden_.begin()->first; }

 private:
  struct Job {
    StoredRecord stored;
    Time hidden_until{};
  };

  void Hide(Job& job, Duration duration);
  void Remove(const Job& job);
  Status Bury(const Job& job, int tries, std::string_view reason);
  Status AddDead(const DurableRecord& record, int tries, std::string_view reason);

  const Clock& clock_;
  const std::string type_;
  const size_t jobs_max_;
  RecentIds ids_{durable_limits::kDuplicateWindow};
  RecentIds dead_ids_{durable_limits::kDuplicateWindow};
  std::map<uint64_t, Job> jobs_;  // each is in visible_ or in hidden_
  std::set<uint64_t> visible_;
  std::set<std::pair<Time, uint64_t>> hidden_;
  std::map<uint64_t, StoredRecord> dead_;
  uint64_t last_job_ = 0;
  uint64_t last_dead_ = 0;
};

}  // namespace quern::durable

#endif  // QUERN_CHANNEL_SRC_DURABLE_MEMORY_QUEUE_H_
