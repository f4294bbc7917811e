// Reads numbers, times and names as people and other languages write them. Each error is INVALID_ARGUMENT,
// and continues a sentence that begins with the value. Pure functions.

#ifndef QUERN_HTTP_SRC_JSON_TYPED_VALUES_H_
#define QUERN_HTTP_SRC_JSON_TYPED_VALUES_H_

#include <cstdint>
#include <string_view>

#include <absl/time/time.h>

#include "quern/runtime/internal/schema.h"
#include "quern/runtime/status.h"

namespace quern::http {

struct IntegerRange {
  int64_t min = 0;
  uint64_t max = 0;
};
IntegerRange RangeOf(internal::SchemaKind kind);

// Returns the bits of a whole number. It may have a point or an exponent if it needs no rounding.
StatusOr<uint64_t> ParseWholeNumber(std::string_view text, IntegerRange range);

// Reads RFC 3339, also with a blank for the T, without seconds, and with +01, +0100 or UTC as its zone.
StatusOr<absl::Time> ParseTypedTime(std::string_view text);

// Stands for a year_month_day that is not ok().
inline constexpr std::string_view kNoDate = "0000-00-00";

// Reads a time of that type. A date alone is its midnight in UTC. A type that counts days takes the date as it is
// written, whatever follows it.
StatusOr<absl::Time> ParseTimeOf(const internal::Schema& type, std::string_view text);

// Refuses a time that `type`, a kTimePoint of whole ticks, cannot hold. The codec would take the nearest one.
Status CheckTimeFits(const internal::Schema& type, absl::Time time);

// Reads protobuf's "-1.5s", and all that the settings of a node take, such as "2 minutes".
StatusOr<absl::Duration> ParseTypedDuration(std::string_view text);

// Returns true if the names differ only in letter case, underscores and hyphens.
bool IsSameName(std::string_view a, std::string_view b);

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_JSON_TYPED_VALUES_H_
