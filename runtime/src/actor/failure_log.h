// A FailureLog writes the failures that the actors of one tree survive, at a limited rate. The first failures
// of an actor with one error are written at once. Later ones are counted, and the next line has their number.
//
// In a flood, the lines become coarser: further actors share the lines of their class and error, and further
// errors those of their class. So the first failure of a class is always written.
//
// Thread-safe. Never suspends.

#ifndef QUERN_RUNTIME_SRC_ACTOR_FAILURE_LOG_H_
#define QUERN_RUNTIME_SRC_ACTOR_FAILURE_LOG_H_

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "cell/log_groups.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/status.h"

namespace quern::internal {

class FailureLog {
 public:
  static constexpr size_t kGroupsMax = 64;  // of actors, and again of errors
  static constexpr Duration kEvery = std::chrono::seconds(10);
  static constexpr int kFirstLines =
      10;  // all restarts that the default supervisor allows in a row

  enum class Outcome : uint8_t { kResumes, kEscalates, kRestarts };
  struct Entry {
    std::string path;
    std::string_view actor_class;
    const Status& why;
    Outcome outcome;
    Duration pause{};  // before a restart
    std::string_view trace_id = {};
  };

  explicit FailureLog(Logger& logger) : logger_(logger) {}

  // Counts a failure. Returns true if it is due for a line, even if the logger drops warnings.
  bool Add(const Entry& failure, Time now);
  // Writes the failures that were only counted. For the stop of the system.
  void LogCounted();

 private:
  using Groups = LogGroups<Outcome>;
  // The groups of failures, from fine to coarse.
  enum Level : uint8_t { kByActor, kByError, kByClass };
  struct Counted {
    Level level;
    Groups::Key key;
    uint64_t times;
  };

  // Returns how many failures the line stands for, or 0 for no line.
  uint64_t Count(const Entry& failure, Time now, std::vector<Counted>* expired);
  bool RemoveSilent(Level level, Time now, std::vector<Counted>* expired)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Write(const Entry& failure, uint64_t times) const;
  void Write(const Counted& counted) const;

  Logger& logger_;
  absl::Mutex mutex_;
  // The program has a limited number of classes.
  std::array<Groups, 3> groups_ ABSL_GUARDED_BY(mutex_) = {
      Groups({.groups_max = kGroupsMax, .every = kEvery, .first_lines = kFirstLines}),
      Groups({.groups_max = kGroupsMax, .every = kEvery}),
      Groups({.groups_max = SIZE_MAX, .every = kEvery})};
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_ACTOR_FAILURE_LOG_H_
