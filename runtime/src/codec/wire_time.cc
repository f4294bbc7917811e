#include "codec/wire_time.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cmath>
#include <cstring>
#include <limits>

#include <absl/numeric/int128.h>

#include "codec/wire_format.h"

namespace quern::internal {
namespace {

constexpr int64_t kNanos = 1'000'000'000;
constexpr int64_t kLongest = std::numeric_limits<int64_t>::max();
constexpr int64_t kShortest = std::numeric_limits<int64_t>::min();
constexpr int64_t kNoDateInJson = -(int64_t{1} << 60);  // what "0000-00-00" is parsed as

struct Division {
  int64_t quotient;
  int64_t rest;  // never negative for a time point
};
Division Divide(int64_t number, int64_t by, SchemaKind kind) {
  Division result{number / by, number % by};
  if (kind == SchemaKind::kTimePoint && result.rest < 0) {
    --result.quotient;
    result.rest += by;
  }
  return result;
}

// Returns the product, or the largest or smallest number if it overflows.
int64_t Multiply(int64_t a, int64_t b) {
  int64_t product = 0;
  if (!__builtin_mul_overflow(a, b, &product)) return product;
  return (a < 0) == (b < 0) ? kLongest : kShortest;
}
int64_t Add(int64_t a, int64_t b) {
  int64_t sum = 0;
  if (!__builtin_add_overflow(a, b, &sum)) return sum;
  return a < 0 ? kShortest : kLongest;
}

// Stores the ticks, clamped to the range of the type.
void StoreTicks(SchemaKind kind, int64_t ticks, void* to) {
  if (StoreInteger(kind, static_cast<uint64_t>(ticks), to) &&
      (kind < SchemaKind::kUint8 || ticks >= 0)) {
    return;
  }
  const bool is_signed = kind < SchemaKind::kUint8;
  const int bits = 8 << (static_cast<int>(kind) -
                         static_cast<int>(is_signed ? SchemaKind::kInt8 : SchemaKind::kUint8));
  const uint64_t most = ~uint64_t{0} >> (64 - bits + (is_signed ? 1 : 0));
  StoreInteger(kind, ticks > 0 ? most : is_signed ? ~most : 0, to);
}

// A date that is not ok() has its three numbers in a time before all dates. Its nanosecond keeps other
// types from reading it.
WireTime TimeOfDate(std::chrono::year_month_day date) {
  if (date.ok())
    return {std::chrono::sys_seconds(std::chrono::sys_days(date)).time_since_epoch().count(), 0};
  const int64_t numbers = int64_t{static_cast<uint16_t>(int{date.year()})} << 16 |
                          unsigned{date.month()} << 8 | unsigned{date.day()};
  return {kShortest + numbers, numbers == 0 ? 0 : 1};
}

std::chrono::year_month_day DateAt(WireTime time) {
  namespace chrono = std::chrono;
  if (time.nanos == 1 && time.seconds <= kShortest + UINT32_MAX) {
    const auto numbers = static_cast<uint32_t>(time.seconds - kShortest);
    return chrono::year(static_cast<int16_t>(numbers >> 16)) / chrono::month(numbers >> 8 & 0xFF) /
           chrono::day(numbers & 0xFF);
  }
  const auto day = chrono::floor<chrono::days>(
      chrono::sys_seconds(chrono::seconds(std::max(time.seconds, kShortest / 2))));
  if (day < chrono::sys_days(chrono::year::min() / 1 / 1)) return {};
  return std::min(day, chrono::sys_days(chrono::year::max() / 12 / 31));
}

absl::int128 NanosOf(WireTime time) { return absl::int128(time.seconds) * kNanos + time.nanos; }

// Returns true for the max() and min() of the standard units, and for the longest duration of JSON.
bool IsEndOfTime(SchemaKind kind, WireTime time) {
  constexpr int64_t kLongestInJson = 315'576'000'000;
  if (time.seconds == kLongest || (time.seconds == kShortest && time.nanos == 0)) return true;
  if (kind == SchemaKind::kDuration &&
      (time.seconds == kLongestInJson || time.seconds == -kLongestInJson))
    return true;
  return std::ranges::any_of(std::array{1, 1000, 1'000'000}, [&](int tick) {
    return NanosOf(time) == absl::int128(kLongest) * tick ||
           NanosOf(time) == absl::int128(kShortest) * tick;
  });
}

void StoreNearest(const Schema& schema, WireTime time, void* value) {
  if (schema.is_calendar_date) {
    *static_cast<std::chrono::year_month_day*>(value) = DateAt(time);
    return;
  }
  int64_t ticks = time.seconds;
  if (ticks != kLongest && ticks != kShortest) {
    // The nanoseconds were rounded towards zero. Rounding away from zero here restores the exact
    // tick, for example if a second has 60 ticks.
    const int64_t rounding = time.nanos < 0 ? 1 - int64_t{schema.parts} : int64_t{schema.parts} - 1;
    const int64_t rest = (time.nanos * int64_t{schema.parts} + rounding) / kNanos;
    // A negative time point has its seconds rounded down, so they alone may be out of range.
    ticks = ticks < 0 && rest > 0 ? Add(Multiply(ticks + 1, schema.parts), rest - schema.parts)
                                  : Add(Multiply(ticks, schema.parts), rest);
    if (ticks != kLongest && ticks != kShortest) {
      ticks = Divide(ticks, schema.count, schema.kind).quotient;
    }
  }
  if (time.seconds == kLongest && schema.element->kind == SchemaKind::kUint64) {
    StoreInteger(SchemaKind::kUint64, UINT64_MAX, value);
  } else {
    StoreTicks(schema.element->kind, ticks, value);
  }
}

}  // namespace

WireTime LoadTime(const Schema& schema, const void* value) {
  if (schema.is_calendar_date)
    return TimeOfDate(*static_cast<const std::chrono::year_month_day*>(value));
  const auto ticks = static_cast<int64_t>(LoadInteger(schema.element->kind, value));
  if (ticks < 0 && schema.element->kind == SchemaKind::kUint64) return {kLongest, 0};
  if (schema.parts == 1) return {Multiply(ticks, schema.count), 0};
  const auto [seconds, rest] = Divide(Multiply(ticks, schema.count), schema.parts, schema.kind);
  return {seconds, static_cast<int32_t>(rest * kNanos / schema.parts)};
}

bool StoreTime(const Schema& schema, WireTime time, void* value) {
  StoreNearest(schema, time, value);
  // The usual unit needs no second conversion.
  if (schema.parts == kNanos && schema.count == 1 && schema.element->kind == SchemaKind::kInt64 &&
      time.seconds > kShortest / kNanos && time.seconds < kLongest / kNanos)
    return true;
  if (NanosOf(LoadTime(schema, value)) == NanosOf(time)) return true;
  if (schema.is_calendar_date && time.seconds <= kNoDateInJson) return true;
  if (!IsEndOfTime(schema.kind, time)) return false;
  StoreNearest(schema, {time.seconds > 0 ? kLongest : kShortest, 0}, value);
  return true;
}

double LoadSeconds(const Schema& schema, const void* value) {
  double ticks = 0;
  if (schema.element->kind == SchemaKind::kFloat) {
    float narrow = 0;
    std::memcpy(&narrow, value, sizeof narrow);
    ticks = narrow;
  } else {
    std::memcpy(&ticks, value, sizeof ticks);
  }
  return ticks * schema.count / schema.parts;
}

void StoreSeconds(const Schema& schema, double seconds, void* value) {
  double ticks = seconds * schema.parts / schema.count;
  // 1001 ms would come back as 1000.9999999999999.
  if (const double whole = std::round(ticks); whole * schema.count / schema.parts == seconds)
    ticks = whole;
  if (schema.element->kind == SchemaKind::kFloat) {
    const auto narrow = static_cast<float>(ticks);
    std::memcpy(value, &narrow, sizeof narrow);
  } else {
    std::memcpy(value, &ticks, sizeof ticks);
  }
}

}  // namespace quern::internal
