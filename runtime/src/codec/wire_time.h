// Converts durations and time points. In memory they are ticks; on the wire they are seconds and
// nanoseconds, so that writer and reader may use different units. A type refuses a value that it
// cannot hold, except the max() or min() of another unit, so that "never" keeps its meaning.

#ifndef QUERN_RUNTIME_SRC_CODEC_WIRE_TIME_H_
#define QUERN_RUNTIME_SRC_CODEC_WIRE_TIME_H_

#include <cstdint>

#include "quern/runtime/internal/schema.h"

namespace quern::internal {

// A google.protobuf.Duration or google.protobuf.Timestamp. In a Timestamp, nanos are never
// negative.
struct WireTime {
  int64_t seconds = 0;
  int32_t nanos = 0;
};

// `schema` must be a kDuration or kTimePoint with an integer representation.
WireTime LoadTime(const Schema& schema, const void* value);
// Returns false if the type cannot hold the time.
bool StoreTime(const Schema& schema, WireTime time, void* value);

// `schema` must be a kDuration or kTimePoint with a floating-point representation.
double LoadSeconds(const Schema& schema, const void* value);
void StoreSeconds(const Schema& schema, double seconds, void* value);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_CODEC_WIRE_TIME_H_
