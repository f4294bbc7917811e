// Epochs without a home term come from one datacenter's directory, and cannot be compared with those
// of another datacenter, which may have a grain of the same kind and key. So the node that receives
// such an epoch from another datacenter puts a number for that datacenter in place of the term. The
// mark stays if the message is forwarded. EpochGuard keeps the epochs of each mark apart.
//
// Users never include this header. Pure functions.

#ifndef QUERN_RUNTIME_INTERNAL_FOREIGN_EPOCH_H_
#define QUERN_RUNTIME_INTERNAL_FOREIGN_EPOCH_H_

#include <cstdint>
#include <string_view>

#include "quern/runtime/epoch.h"
#include "quern/runtime/grain_id.h"

namespace quern::internal {

// Set in every mark. Terms count failovers, so none reaches it.
inline constexpr uint64_t kForeignBit = uint64_t{1} << 63;

// Returns the mark for epochs that come from `theirs` to `ours`, or 0 within one datacenter.
inline uint64_t ForeignMark(std::string_view ours, std::string_view theirs) {
  if (ours == theirs) return 0;
  return StableHash(GrainId("datacenter", theirs), 0) | kForeignBit;
}

inline void MarkForeign(uint64_t mark, Epoch* epoch) {
  if (mark != 0 && epoch->home_term == 0 && !epoch->IsZero()) epoch->home_term = mark;
}

inline bool IsForeign(const Epoch& epoch) { return (epoch.home_term & kForeignBit) != 0; }

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_FOREIGN_EPOCH_H_
