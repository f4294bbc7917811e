// The Census knows the producers and work pools of a System, for its metrics and dumps. Thread-safe.

#ifndef QUERN_DURABLE_SRC_DELIVERY_CENSUS_H_
#define QUERN_DURABLE_SRC_DELIVERY_CENSUS_H_

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "delivery/busy_queues.h"
#include "quern/delivery/producer_options.h"
#include "quern/delivery/work_pool_options.h"
#include "quern/runtime/system_service.h"

namespace quern {
class System;
}

namespace quern::delivery {

struct Totals {
  void Add(const ProducerStats& one);
  void Add(const WorkPoolStats& one);

  uint64_t producers = 0;
  ProducerStats messages;
  WorkPoolStats jobs;
};

// A producer or a pool, as the Census sees it. Thread-safe.
class Counted {
 public:
  virtual ~Counted() = default;

  virtual void AddTo(Totals& totals) const = 0;
  // Returns true if its accepted messages outlive the process.
  virtual bool IsDurable() const { return false; }
  // Returns one line, without its end.
  virtual std::string Describe() const = 0;
  // Ends it, because the System has stopped before its actor could start.
  virtual void OnSystemStop() = 0;
};

class Census final : public SystemService {
 public:
  explicit Census(System& /*system*/) {}

  // The Census shares the ownership, because a handle may end before its actor or after it.
  void Add(std::shared_ptr<Counted> member);
  // Keeps its counters in the totals. No effect if it is not a member.
  void Remove(const std::shared_ptr<Counted>& member);

  BusyQueues& busy_queues() { return busy_queues_; }

  void Stop() override;
  void AddMetrics(MetricsSnapshot& snapshot) const override;
  void AddToDump(std::string& text) const override;
  void AddUnfinished(std::vector<quern::internal::UnfinishedWork>& work) const override;

 private:
  BusyQueues busy_queues_;
  mutable absl::Mutex mutex_;  // is locked before the mutex of a member
  std::set<std::shared_ptr<Counted>> members_ ABSL_GUARDED_BY(mutex_);
  Totals ended_ ABSL_GUARDED_BY(mutex_);
  uint64_t dropped_ ABSL_GUARDED_BY(mutex_) =
      0;  // given up by former members that were not durable
};

}  // namespace quern::delivery

#endif  // QUERN_DURABLE_SRC_DELIVERY_CENSUS_H_
