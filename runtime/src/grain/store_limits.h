// The bounds of what one System sends to a state store at a time.

#ifndef QUERN_RUNTIME_SRC_GRAIN_STORE_LIMITS_H_
#define QUERN_RUNTIME_SRC_GRAIN_STORE_LIMITS_H_

#include <chrono>
#include <cstddef>

#include "quern/runtime/clock.h"

namespace quern::internal {

// The calls in flight at one store. Their limit follows the store's latency.
inline constexpr size_t kStoreWindowMin = 4;
inline constexpr size_t kStoreWindowFirst = 32;
inline constexpr size_t kStoreWindowMax = 4096;

// The grains without a State that end at a time in a leave or a stop.
inline constexpr size_t kPlainEndsMax = 256;

// A fiber that writes many records may send so many for one turn.
inline constexpr size_t kStoreCallsPerTurn = 16;

// An activation that a cluster has ordered waits so long for its turn. Then its callers wait instead.
inline constexpr Duration kOrderedTurnWaitMax = std::chrono::milliseconds(500);

// A save with changes that earlier handlers have left unsaved is repeated so long while its store is unavailable.
inline constexpr Duration kOwedSavePatience = std::chrono::minutes(10);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_STORE_LIMITS_H_
