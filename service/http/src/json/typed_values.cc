#include "json/typed_values.h"

#include <algorithm>
#include <charconv>
#include <limits>
#include <optional>
#include <string>

#include <absl/strings/ascii.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>

#include "quern/runtime/internal/duration_text.h"

namespace quern::http {
namespace {

bool AreDigits(std::string_view text) {
  return !text.empty() && text.find_first_not_of("0123456789") == std::string_view::npos;
}

// Returns the digits of a number with a point or an exponent, or nothing if it has a fraction.
std::optional<std::string> WholeDigits(std::string_view text) {
  const size_t e = std::min(text.find_first_of("eE"), text.size());
  const size_t point = std::min(text.find('.'), e);
  int exponent = 0;
  if (e < text.size() && !absl::SimpleAtoi(std::string(text.substr(e + 1)), &exponent)) return {};
  std::string digits(text.substr(0, point));
  if (point < e) digits += text.substr(point + 1, e - point - 1);
  if (!AreDigits(digits)) return {};
  const auto size = static_cast<int64_t>(digits.size());
  const auto whole = static_cast<size_t>(
      std::clamp<int64_t>(static_cast<int64_t>(point) + exponent, 0, size + 21));
  if (digits.find_first_not_of('0', whole) != std::string::npos) return {};
  digits.resize(whole, '0');
  return "0" + digits;
}

template <typename N>
IntegerRange RangeOfType() {
  return {std::numeric_limits<N>::min(), std::numeric_limits<N>::max()};
}

}  // namespace

IntegerRange RangeOf(internal::SchemaKind kind) {
  using enum internal::SchemaKind;
  return kind == kInt8     ? RangeOfType<int8_t>()
         : kind == kInt16  ? RangeOfType<int16_t>()
         : kind == kInt32  ? RangeOfType<int32_t>()
         : kind == kInt64  ? RangeOfType<int64_t>()
         : kind == kUint8  ? RangeOfType<uint8_t>()
         : kind == kUint16 ? RangeOfType<uint16_t>()
         : kind == kUint32 ? RangeOfType<uint32_t>()
                           : RangeOfType<uint64_t>();
}

StatusOr<uint64_t> ParseWholeNumber(std::string_view text, IntegerRange range) {
  const bool is_negative = text.starts_with('-');
  text.remove_prefix(is_negative ? 1 : 0);
  std::optional<std::string> digits;
  if (!AreDigits(text)) {
    digits = WholeDigits(text);
    if (!digits.has_value()) return absl::InvalidArgumentError("is no whole number");
    text = *digits;
  }
  uint64_t size = 0;
  const bool fits = std::from_chars(text.data(), text.data() + text.size(), size).ec == std::errc();
  if (!fits || size > (is_negative ? 0 - static_cast<uint64_t>(range.min) : range.max)) {
    return absl::InvalidArgumentError(absl::StrCat("is not from ", range.min, " to ", range.max));
  }
  return is_negative ? 0 - size : size;
}

StatusOr<absl::Time> ParseTypedTime(std::string_view text) {
  constexpr size_t kDateBytes = 10;
  constexpr size_t kTimeBytesMax = 64;
  std::string time(text.substr(0, kTimeBytesMax));
  absl::AsciiStrToUpper(&time);
  if (text.size() > kDateBytes && text.size() <= kTimeBytesMax && AreDigits(text.substr(0, 4)) &&
      text[4] == '-') {
    if (time[kDateBytes] == ' ') time[kDateBytes] = 'T';
    if (time.ends_with("UTC")) time.replace(time.size() - 3, 3, "Z");
    // A blank in these formats stands for any number of them, also none.
    absl::Time parsed;
    for (const std::string format : {"%Y-%m-%dT%H:%M:%E*S", "%Y-%m-%dT%H:%M"}) {
      if (absl::ParseTime(format + " %Ez", time, &parsed, nullptr)) return parsed;
      if (absl::ParseTime(format, time, &parsed, nullptr)) {
        return absl::InvalidArgumentError("has no time zone: add Z for UTC, or one such as +01:00");
      }
    }
  }
  return absl::InvalidArgumentError("is no time: write one such as 2026-03-04T09:30:00Z");
}

StatusOr<absl::Time> ParseTimeOf(const internal::Schema& type, std::string_view text) {
  constexpr uint32_t kDaySeconds = 24 * 60 * 60;
  if (type.is_calendar_date && text == kNoDate)
    return absl::UnixEpoch() - absl::Seconds(int64_t{1} << 60);
  const bool counts_days = type.parts == 1 && type.count % kDaySeconds == 0;
  const StatusOr<absl::Time> date =
      ParseTypedTime(std::string(text.substr(0, kNoDate.size())) + "T00:00Z");
  if (text.size() == kNoDate.size() && date.ok()) return date;
  if (!counts_days) return ParseTypedTime(text);
  if (date.ok() && (ParseTypedTime(text).ok() || ParseTypedTime(std::string(text) + "Z").ok()))
    return date;
  return absl::InvalidArgumentError("is no date: write one such as 2026-03-04");
}

Status CheckTimeFits(const internal::Schema& type, absl::Time time) {
  const IntegerRange ticks = RangeOf(type.element->kind);
  const auto ticks_max = static_cast<int64_t>(std::min<uint64_t>(ticks.max, INT64_MAX));
  const absl::Duration tick = absl::Seconds(int64_t{type.count}) / int64_t{type.parts};
  const absl::Duration span = time - absl::UnixEpoch();
  if (span < tick * ticks.min || span > tick * ticks_max) {
    return absl::InvalidArgumentError(
        type.kind == internal::SchemaKind::kDuration
            ? "is too long for its type"
            : "is beyond the times of its type; one in nanoseconds has 1678 to 2261");
  }
  // The text of a tick such as 1/60 s is rounded, so the codec judges it.
  if (type.is_calendar_date || std::nano::den % type.parts != 0 ||
      absl::Trunc(span, absl::Nanoseconds(1)) % tick == absl::ZeroDuration())
    return absl::OkStatus();
  return absl::InvalidArgumentError("is finer than its field, which counts in units of " +
                                    absl::FormatDuration(tick));
}

StatusOr<absl::Duration> ParseTypedDuration(std::string_view text) {
  absl::Duration seconds;
  if (text.size() > 1 && text.ends_with('s') &&
      text.find_first_not_of("-.0123456789") == text.size() - 1 &&
      absl::ParseDuration(std::string(text), &seconds)) {
    if (absl::AbsDuration(seconds) < absl::Seconds(315'576'000'001)) return seconds;
    return absl::InvalidArgumentError("is longer than 10,000 years");
  }
  const std::optional<Duration> typed = internal::ParseDuration(text);
  if (typed.has_value()) return absl::FromChrono(*typed);
  return absl::InvalidArgumentError("is no duration (write a number and ms, s, min or h)");
}

bool IsSameName(std::string_view a, std::string_view b) {
  for (;;) {
    a.remove_prefix(std::min(a.find_first_not_of("_-"), a.size()));
    b.remove_prefix(std::min(b.find_first_not_of("_-"), b.size()));
    if (a.empty() || b.empty()) return a.empty() && b.empty();
    if (absl::ascii_tolower(a.front()) != absl::ascii_tolower(b.front())) return false;
    a.remove_prefix(1);
    b.remove_prefix(1);
  }
}

}  // namespace quern::http
