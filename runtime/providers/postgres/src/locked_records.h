// A batch that meets a lock of another session occupies its connection for a second. After that has happened,
// senders look for locks before each batch, and set the affected calls aside. LockedRecords says for how long
// they do so, and remembers the grains (docs/internals/stores.md). Thread-safe.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_LOCKED_RECORDS_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_LOCKED_RECORDS_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "call.h"
#include "connection.h"

namespace quern::postgres {

inline constexpr size_t kLockedRecordsMax = 1 << 14;  // then all are forgotten

enum class Obstacle : uint8_t { kNone, kRow, kTable };

struct LockSight {
  Obstacle obstacle = Obstacle::kNone;
  bool lacks_json = false;  // the grain is known to have no row in grain_json
};

// Returns for each call whether it would wait in grain_state, or in grain_json if `uses_json` says so.
// Blocks the thread, but waits for no lock.
//   UNAVAILABLE  The connection is lost.
StatusOr<std::vector<LockSight>> LookForLocks(Connection& connection, const std::string& schema,
                                              const std::string& cluster, const Calls& calls,
                                              const std::vector<bool>& uses_json,
                                              Connection::Patience patience);

class LockedRecords {
 public:
  bool are_likely(Time now) const { return now < likely_until_.load(std::memory_order_relaxed); }
  void NoteLockTimeout(Time now);

  // Returns true if the grain has been locked for longer than a call should wait.
  bool NoteLocked(const GrainId& id, Time now);
  void NoteFree(const Calls& calls);

  // A suspect has waited for a lock that LookForLocks() does not show. Only one at a time may be sent.
  void NoteSuspect(const GrainId& id, Time now);
  bool IsSuspect(const GrainId& id) const;
  bool TryToBeginSuspect() { return !runs_suspect_.exchange(true); }
  void EndSuspect() { runs_suspect_ = false; }

 private:
  struct Record {
    Time first_seen;
    Time last_seen;
    bool is_suspect = false;
  };

  Record& See(const GrainId& id, Time now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  std::atomic<Time> likely_until_ = Time::min();
  std::atomic<bool> runs_suspect_ = false;
  mutable absl::Mutex mutex_;
  Time lasting_until_ ABSL_GUARDED_BY(mutex_) =
      Time::min();  // until then, further locks probably last, too
  std::map<GrainId, Record> records_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_LOCKED_RECORDS_H_
