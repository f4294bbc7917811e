// The writes of this process that no pulse follows yet. Only the revisions of their records can show that a
// store has lost them. Thread-safe, except that one thread makes all checks.

#ifndef QUERN_RUNTIME_SRC_STATE_RECENT_WRITES_H_
#define QUERN_RUNTIME_SRC_STATE_RECENT_WRITES_H_

#include <cstdint>
#include <string>
#include <unordered_map>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/internal/store_probe.h"
#include "state/audit_calls.h"

namespace quern::internal {

class RecentWrites {
 public:
  // Without a probe it keeps nothing.
  explicit RecentWrites(StoreProbe* probe) : probe_(probe) {}

  void Add(const StateClaim& written);
  void Forget(const GrainId& id);
  bool Contains(const GrainId& id) const;

  // Writes are numbered from 1.
  uint64_t last_number() const;
  void ForgetUpTo(uint64_t number);

  // Returns how the loss of a write shows, or "". Blocks the thread.
  StatusOr<std::string> Check(const AuditCalls& calls, bool reads_standbys);
  bool has_only_async_standbys() const { return has_only_async_standbys_; }

 private:
  struct Write {
    StateClaim claim;
    uint64_t number = 0;
  };

  StatusOr<std::string> CheckLast(uint64_t count, const AuditCalls& calls, bool reads_standbys);
  std::vector<Write> Last(uint64_t count) const;
  bool IsLost(const Write& write, const StateClaim& stored) const;

  StoreProbe* const probe_;
  mutable absl::Mutex mutex_;
  std::unordered_map<uint64_t, Write> writes_ ABSL_GUARDED_BY(mutex_);  // by the hash of the id
  uint64_t last_number_ ABSL_GUARDED_BY(mutex_) = 0;

  uint64_t server_ = 0;
  uint64_t doubted_up_to_ = 0;  // a former server may have acknowledged these writes
  bool has_only_async_standbys_ = false;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_STATE_RECENT_WRITES_H_
