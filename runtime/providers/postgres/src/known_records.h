// A cache of what the other tables hold for a revision of a record, so that a save sends only the difference.
// An entry cannot become wrong: each change of those tables gives the record a new revision. A save without
// an entry assumes that everything has changed. Thread-safe.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_KNOWN_RECORDS_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_KNOWN_RECORDS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <unordered_map>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/state_store.h"

namespace quern::postgres {

inline constexpr size_t kKnownRecordsMax = 1 << 17;  // about 10 MiB

struct KnownRecord {
  static constexpr uint64_t kUnknownJson = 0;
  static constexpr uint64_t kNoJson = 1;

  uint64_t revision = 0;
  uint64_t json = kUnknownJson;  // one of those two, or a larger hash of the text
  std::optional<WallTime> wake_at = {};
  bool may_have_rows = false;
};

class KnownRecords {
 public:
  std::optional<KnownRecord> Find(const StateClaim& claim) const;
  // Forgets the older half of the entries if the cache is full.
  void Note(const GrainId& id, const KnownRecord& record);

 private:
  // By the hash of the id. Two grains with one hash differ in their random revisions.
  using Generation = std::unordered_map<uint64_t, KnownRecord>;

  mutable absl::Mutex mutex_;
  Generation recent_ ABSL_GUARDED_BY(mutex_);
  Generation older_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_KNOWN_RECORDS_H_
