// The latest Fitness of a node, for its health checks and its datacenter. It belongs to the System, so that
// a probation continues when the node joins again.
//
// Thread-safe.

#ifndef QUERN_CLUSTER_INTERNAL_FITNESS_REPORT_H_
#define QUERN_CLUSTER_INTERNAL_FITNESS_REPORT_H_

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/cluster/internal/fitness.h"
#include "quern/runtime/system.h"
#include "quern/runtime/system_service.h"

namespace quern::cluster::internal {

class FitnessReport : public SystemService {
 public:
  explicit FitnessReport(System& /*system*/) {}

  Fitness Get() const {
    const absl::MutexLock lock(&mutex_);
    return fitness_;
  }

  void Set(const Fitness& fitness) {
    const absl::MutexLock lock(&mutex_);
    fitness_ = fitness;
  }

  void Stop() override {}

 private:
  mutable absl::Mutex mutex_;
  Fitness fitness_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_INTERNAL_FITNESS_REPORT_H_
