// Sql is a list of statements with bound parameters, which a projection commits together (quern/projection.h).
//
//   sql.Add("INSERT INTO audit VALUES ($1, $2)", recorded.key, recorded.event.cents);
//
// $1, $2 and so on name the parameters, in SQLite as in PostgreSQL. A value type.

#ifndef QUERN_RUNTIME_SQL_H_
#define QUERN_RUNTIME_SQL_H_

#include <chrono>
#include <concepts>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "quern/runtime/clock.h"

namespace quern {
namespace internal {

// A time of the wall clock in any unit, as a state has it. A WallTime ends at the years 1677 and 2262.
struct FarTime {
  template <typename D>
    requires std::convertible_to<D, std::chrono::nanoseconds>
  static FarTime Of(std::chrono::time_point<WallTime::clock, D> time) {
    const auto count = time.time_since_epoch().count();
    int64_t parts = 0;
    if (__builtin_mul_overflow(count, D::period::num, &parts))
      parts = count > 0 ? INT64_MAX : INT64_MIN;
    const int64_t rest = parts % D::period::den;
    return {parts / D::period::den - (rest < 0 ? 1 : 0),
            static_cast<int32_t>((rest < 0 ? rest + D::period::den : rest) *
                                 (std::nano::den / D::period::den))};
  }

  // Returns it as Sql::Add() describes.
  std::string Text() const;

  int64_t seconds = 0;
  int32_t nanos = 0;  // never negative
};

}  // namespace internal

using SqlValue = std::variant<std::monostate, int64_t, double, std::string>;  // the first is NULL

struct SqlStatement {
  std::string text = {};
  std::vector<SqlValue> values = {};
};

class Sql {
 public:
  // Adds one statement. Its text is a literal, so that no value can become part of it. A value is a
  // number, a bool (1 or 0), a text, a time, or an optional of one. A time is a text in RFC 3339, which has
  // the years 1 to 9999; min() and max() become its ends. Another time becomes a text that only sorts rightly.
  template <size_t N, typename... Values>
  void Add(const char (&text)[N], const Values&... values) {
    statements_.push_back({text, {ValueOf(values)...}});
  }

  std::vector<SqlStatement> Take() { return std::exchange(statements_, {}); }

  // Returns a time as stored JSON has it, with nine decimals: 2026-03-04T09:30:00.000000000Z.
  static std::string TextOf(WallTime time);

  // Returns the text with U+FFFD for each zero byte and each byte that is not UTF-8, which PostgreSQL refuses.
  static std::string ReplaceInvalid(std::string_view text);

 private:
  template <std::integral I>
  static SqlValue ValueOf(I number) {
    const auto fitted = static_cast<int64_t>(number);
    if (std::unsigned_integral<I> && fitted < 0) return std::to_string(number);
    return fitted;
  }
  static SqlValue ValueOf(double number) { return number; }
  static SqlValue ValueOf(std::string_view text) { return std::string(text); }
  template <typename D>
  static SqlValue ValueOf(std::chrono::time_point<WallTime::clock, D> time) {
    return internal::FarTime::Of(time).Text();
  }
  template <typename T>
  static SqlValue ValueOf(const std::optional<T>& value) {
    return value.has_value() ? ValueOf(*value) : SqlValue();
  }

  std::vector<SqlStatement> statements_;
};

}  // namespace quern

#endif  // QUERN_RUNTIME_SQL_H_
