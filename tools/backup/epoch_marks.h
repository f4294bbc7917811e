// Gates remember the fencing tokens of the cluster that a backup was made of. So a backup notes how far its
// epochs had come, and a restore lets those of another control plane continue above them. Pure functions.

#ifndef QUERN_TOOLS_BACKUP_EPOCH_MARKS_H_
#define QUERN_TOOLS_BACKUP_EPOCH_MARKS_H_

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <tuple>

#include "quern/datacenter/internal/plane_epochs.h"
#include "quern/runtime/clock.h"

namespace quern::tools {

using quern::internal::PlaneMark;

// Returns true if `present` is the control plane of `source`, and has not gone back.
inline bool ContinuesEpochs(const PlaneMark& present, const PlaneMark& source) {
  return present.id != 0 && present.id == source.id &&
         std::tie(present.number, present.view_version) >=
             std::tie(source.number, source.view_version);
}

// Returns an incarnation above those that the source may have reached since the backup. The clock covers
// files without a mark, and orders two restores of one file.
inline uint64_t IncarnationAbove(const PlaneMark& source, WallTime now) {
  constexpr uint64_t kMargin = 1000;
  constexpr int64_t kFirstSecond = 1'767'225'600;  // of 2026, so that tokens stay short
  const int64_t seconds = now.time_since_epoch() / std::chrono::seconds(1) - kFirstSecond;
  return std::max(source.number + kMargin, static_cast<uint64_t>(std::max<int64_t>(seconds, 0)));
}

// Does the same for an era. The margin is small, because a home term has room for only 18,000 eras.
inline uint64_t EraAbove(const PlaneMark& source) {
  constexpr uint64_t kMargin = 10;
  return source.number + kMargin;
}

}  // namespace quern::tools

#endif  // QUERN_TOOLS_BACKUP_EPOCH_MARKS_H_
