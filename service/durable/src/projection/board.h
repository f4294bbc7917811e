// The Board has the lag and the last error of each projection of one System. Thread-safe.

#ifndef QUERN_DURABLE_SRC_PROJECTION_BOARD_H_
#define QUERN_DURABLE_SRC_PROJECTION_BOARD_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/projection.h"
#include "quern/runtime/metrics.h"
#include "quern/runtime/system_service.h"

namespace quern::projection {

class Board final : public SystemService {
 public:
  explicit Board(System& /*system*/) {}

  // Returns false if the name is taken.
  bool Add(const std::string& name, size_t sources) {
    const absl::MutexLock lock(&mutex_);
    return entries_.try_emplace(name, sources).second;
  }
  bool Has(const std::string& name) const {
    const absl::MutexLock lock(&mutex_);
    return entries_.contains(name);
  }

  void Note(const std::string& name, size_t source, uint64_t lag, Status error) {
    const absl::MutexLock lock(&mutex_);
    entries_.at(name).at(source) = {lag, std::move(error)};
  }
  // Returns OK for a projection that does not run here.
  Status ErrorOf(const std::string& name, size_t source) const {
    const absl::MutexLock lock(&mutex_);
    const auto found = entries_.find(name);
    if (found == entries_.end() || source >= found->second.size()) return absl::OkStatus();
    return found->second[source].error;
  }

  void Stop() override {}
  void AddMetrics(MetricsSnapshot& snapshot) const override {
    AddGauges(snapshot, metric_names::kProjectionLag, "Events that wait for a projection.",
              [](const Entry& entry) { return entry.lag; });
    AddGauges(snapshot, metric_names::kProjectionFailing,
              "Sources in which the last attempt of a projection has failed.",
              [](const Entry& entry) { return uint64_t{!entry.error.ok()}; });
  }

 private:
  struct Entry {
    uint64_t lag = 0;
    Status error = {};
  };

  void AddGauges(MetricsSnapshot& snapshot, std::string_view metric, std::string_view help,
                 uint64_t (*value_of)(const Entry&)) const {
    const absl::MutexLock lock(&mutex_);
    for (const auto& [name, sources] : entries_) {
      uint64_t sum = 0;
      for (const Entry& entry : sources) sum += value_of(entry);
      snapshot.metrics.push_back({.name = metric,
                                  .kind = MetricKind::kGauge,
                                  .label = "projection",
                                  .label_value = name,
                                  .value = static_cast<double>(sum),
                                  .help = help});
    }
  }

  mutable absl::Mutex mutex_;
  std::map<std::string, std::vector<Entry>> entries_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::projection

#endif  // QUERN_DURABLE_SRC_PROJECTION_BOARD_H_
