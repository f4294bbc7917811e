// A cache of the column `data` of large records, so that their saves can be patches (patch.h). An entry holds
// for one revision, so it cannot become wrong. A save without an entry writes its whole value. Thread-safe.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_PATCH_BASES_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_PATCH_BASES_H_

#include <cstddef>
#include <cstdint>
#include <list>
#include <string>
#include <unordered_map>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "call.h"

namespace quern::postgres {

inline constexpr size_t kPatchedBytesMin = 16 << 10;
inline constexpr size_t kPatchBaseBytesMax = 64 << 20;  // of all entries

class PatchBases {
 public:
  // Turns a write into a patch if that is much smaller. Call it before the first attempt: attempts may reach the
  // server in any order, so all must have the same form.
  void Shorten(Call& write);
  // Takes the base from a write that has succeeded. Forgets the oldest entries if the cache is full.
  void Note(Call& write, uint64_t revision);

 private:
  struct Base {
    GrainId id;
    uint64_t revision = 0;
    uint64_t last_erasure = 0;
    std::string data;
  };

  // Returns an empty base if there is none.
  Base Remove(const GrainId& id) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  absl::Mutex mutex_;
  std::list<Base> bases_ ABSL_GUARDED_BY(mutex_);  // the oldest first
  std::unordered_map<GrainId, std::list<Base>::iterator, GrainIdHash> by_id_
      ABSL_GUARDED_BY(mutex_);
  size_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_PATCH_BASES_H_
