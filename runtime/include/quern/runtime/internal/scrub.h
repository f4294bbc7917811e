// The requests with which an erasure reaches what a store keeps out of sight (docs/internals/stores.md).
// They have the form of ordinary ones, so they pass every front of a store. Users never include this header.

#ifndef QUERN_RUNTIME_INTERNAL_SCRUB_H_
#define QUERN_RUNTIME_INTERNAL_SCRUB_H_

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "quern/runtime/internal/row_write.h"

namespace quern::internal {

// No grain has this part. A save that sweeps it must leave none of the bytes that it replaces.
inline constexpr std::string_view kScrubPart = "quern.scrub";

inline bool Scrubs(const RowWrite& write) {
  return std::ranges::any_of(write.sweeps,
                             [](const RowSweep& sweep) { return sweep.part == kScrubPart; });
}

// No event has this number. A read from it also returns the deleted events that the store still holds, in
// any order.
inline constexpr uint64_t kWithDeletedEvents = 0;

// Deletes all events of a grain. It is below the largest number, so a store may continue in the background.
inline constexpr uint64_t kAllEvents = INT64_MAX - 1;

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_SCRUB_H_
