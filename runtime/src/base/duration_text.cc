#include "quern/runtime/internal/duration_text.h"

#include <algorithm>
#include <array>

#include <absl/strings/ascii.h>

namespace quern::internal {
namespace {

using namespace std::chrono_literals;

struct TimeUnit {
  Duration length;
  std::array<std::string_view, 6> names;  // the first one is written
};

constexpr TimeUnit kTimeUnits[] = {
    {24h, {"d", "day", "days"}},
    {1h, {"h", "hr", "hrs", "hour", "hours"}},
    {1min, {"min", "m", "mins", "minute", "minutes"}},
    {1s, {"s", "sec", "secs", "second", "seconds"}},
    {1ms, {"ms", "msec", "msecs", "millis", "millisecond", "milliseconds"}},
    {1us, {"us", "\xC2\xB5s", "\xCE\xBCs", "usec", "microsecond", "microseconds"}},  // micro, mu
    {1ns, {"ns", "nsec", "nanosecond", "nanoseconds"}},
};

// Removes the first `size` bytes, or all, and the spaces behind them. Returns the former.
std::string_view Take(std::string_view& text, size_t size) {
  const std::string_view taken = text.substr(0, size);
  text.remove_prefix(std::min(text.find_first_not_of(" \t\r\n", taken.size()), text.size()));
  return taken;
}

Duration SaturatingAdd(Duration a, Duration b) {
  return a > Duration::max() - b ? Duration::max() : a + b;
}

// Multiplies in integers, so that "0.1s" is exact. `number` consists of digits and points.
std::optional<Duration> TimesUnit(std::string_view number, Duration unit) {
  if (std::ranges::count(number, '.') > 1 || number.empty() || number == ".") return std::nullopt;
  const size_t point = std::min(number.find('.'), number.size());
  Duration whole = Duration::zero();
  for (const char digit : number.substr(0, point)) {
    whole = SaturatingAdd(SaturatingMultiply(whole, 10), unit * (digit - '0'));
  }
  Duration fraction = Duration::zero();
  for (size_t i = number.size() - 1; i > point; --i) {
    fraction = (fraction + unit * (number[i] - '0')) / 10;
  }
  return SaturatingAdd(whole, fraction);
}

}  // namespace

std::optional<Duration> ParseDuration(std::string_view text) {
  std::string word = absl::AsciiStrToLower(std::string(text));
  absl::StripAsciiWhitespace(&word);
  if (word == "0") return Duration::zero();
  if (word == "never" || word == "forever" || word == "for ever") return Duration::max();
  Duration sum = Duration::zero();
  Duration previous = Duration::max();
  std::string_view rest = word;
  do {
    const std::string_view number = Take(rest, rest.find_first_not_of("0123456789."));
    const std::string_view name = Take(rest, rest.find_first_of("0123456789. \t"));
    const auto* unit = std::ranges::find_if(kTimeUnits, [name](const TimeUnit& one) {
      return !name.empty() && std::ranges::count(one.names, name) > 0;
    });
    if (unit == std::end(kTimeUnits) || unit->length >= previous) return std::nullopt;
    const std::optional<Duration> part = TimesUnit(number, unit->length);
    if (!part) return std::nullopt;
    sum = SaturatingAdd(sum, *part);
    previous = unit->length;
  } while (!rest.empty());
  return sum;
}

std::string FormatDuration(Duration duration) {
  if (duration == Duration::max()) return "never";
  if (duration == Duration::zero()) return "0s";
  const auto* unit = std::ranges::find_if(kTimeUnits, [duration](const TimeUnit& one) {
    return duration % one.length == Duration::zero();
  });
  return std::to_string(duration / unit->length) + std::string(unit->names[0]);
}

}  // namespace quern::internal
