// The batches that airports receive, and the totals that they make of them. These plain structs
// travel between nodes and into the state store as they are.

#ifndef QUERN_SAMPLES_FLIGHTS_BATCH_H_
#define QUERN_SAMPLES_FLIGHTS_BATCH_H_

#include <array>
#include <cstdint>
#include <fstream>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "quern/runtime/status.h"

namespace flights {

// Events of one airport from one reader. Each flight is two events: a departure and an arrival.
struct Batch {
  std::string reader;
  uint64_t number = 0;                   // 1, 2, 3 and so on, per reader and airport
  std::vector<int32_t> departure_hours;  // 0 to 23
  std::vector<int32_t> arrival_delays;   // in minutes, negative when early
};

inline uint64_t EventsIn(const Batch& batch) {
  return batch.departure_hours.size() + batch.arrival_delays.size();
}

struct Totals {
  uint64_t departures = 0;
  uint64_t arrivals = 0;
  int64_t delay_sum = 0;  // in minutes, over all arrivals
  uint64_t on_time = 0;   // arrivals with a delay under 15 minutes
  // Arrivals by their delay: under -60, 16 bins of 15 minutes, and from 180 on.
  std::array<uint64_t, 18> histogram = {};
  std::array<uint64_t, 24> departures_by_hour = {};
};

// An airport's answer to GetTotals.
struct Summary {
  Totals totals;
  uint32_t busiest_hour = 0;
  std::string node;  // such as "us-west/node-1"
};

// Adds the events of `batch`. Returns false, and adds nothing, if one of its hours does not exist.
bool Add(const Batch& batch, Totals& totals);

// Returns the hour with the most departures; the earliest if several are equal.
uint32_t BusiestHour(const Totals& totals);

struct Parcel {
  std::string airport;
  Batch batch;
};

// Reads a file that Import() has written, and groups its events by airport into numbered batches.
// It holds one unfinished batch per airport. Owner only.
class Batcher {
 public:
  Batcher(std::string reader, const std::string& path)
      : reader_(std::move(reader)), path_(path), file_(path) {}

  // Returns the next few batches; none at the end. Blocks the thread.
  //   DATA_LOSS  The file is missing or damaged.
  quern::StatusOr<std::vector<Parcel>> Next();

 private:
  Parcel Cut(const std::string& airport, Batch& open);

  const std::string reader_;
  const std::string path_;
  std::ifstream file_;
  std::map<std::string, Batch> open_;
};

}  // namespace flights

#endif  // QUERN_SAMPLES_FLIGHTS_BATCH_H_
