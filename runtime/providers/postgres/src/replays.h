// Replays reads the events of grains. The reads that wait at one time share a statement, so many activations
// take few round trips. Thread-safe.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_REPLAYS_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_REPLAYS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "history_sql.h"
#include "lane.h"

namespace quern::postgres {

class Replays {
 public:
  using Done = std::function<void(StatusOr<std::vector<StoredEvent>>)>;

  explicit Replays(std::string cluster) : cluster_(std::move(cluster)) {}

  // Acts as HistoryStore::ReadEvents(). This object must outlive `lane`.
  void Read(Lane& lane, EventRead read, Duration timeout, Done done);

 private:
  using Place = std::pair<Time, uint64_t>;  // the deadline, and a serial number

  struct Waiting {
    EventRead read;
    Done done;
    OutsideWork outside = {};
  };

  // Removes the read at `first` and up to `count_max` in all. Returns none if another batch has taken it.
  std::vector<Waiting> Take(const Place& first, size_t count_max);
  void RunBatch(const Place& first, const StatusOr<Session*>& session);

  const std::string cluster_;
  absl::Mutex mutex_;
  uint64_t serial_ ABSL_GUARDED_BY(mutex_) = 0;
  std::map<Place, Waiting> waiting_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_REPLAYS_H_
