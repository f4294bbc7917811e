#include "options/byte_size.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <string>

#include <absl/strings/ascii.h>
#include <absl/strings/numbers.h>

namespace quern::internal {
namespace {

// Returns the power of two that a unit in lower case stands for.
std::optional<int> ExponentOf(std::string_view unit) {
  if (unit.empty() || unit == "b" || unit == "byte" || unit == "bytes") return 0;
  const size_t prefix = std::string_view("kmgt").find(unit.front());
  const std::string_view rest = unit.substr(1);
  if (prefix == std::string_view::npos) return std::nullopt;
  if (!rest.empty() && rest != "b" && rest != "i" && rest != "ib") return std::nullopt;
  return 10 * static_cast<int>(prefix + 1);
}

}  // namespace

std::optional<size_t> ParseByteSize(std::string_view text) {
  const size_t digits = std::min(text.find_first_not_of("0123456789. \t"), text.size());
  const std::string number(text.substr(0, digits));
  std::string unit(text.substr(digits));
  absl::StripAsciiWhitespace(&unit);
  const std::optional<int> exponent = ExponentOf(absl::AsciiStrToLower(unit));
  double count = 0;
  if (!exponent || !absl::SimpleAtod(number, &count)) return std::nullopt;
  if (*exponent == 0 && number.find('.') != std::string::npos) return std::nullopt;
  const double bytes = std::ldexp(count, *exponent);
  if (bytes >= std::ldexp(1.0, std::numeric_limits<size_t>::digits)) return std::nullopt;
  return static_cast<size_t>(bytes);
}

std::string FormatByteSize(size_t bytes) {
  std::string_view unit = "B";
  for (const std::string_view larger : {"KiB", "MiB", "GiB", "TiB"}) {
    if (bytes == 0 || bytes % 1024 != 0) break;
    bytes /= 1024;
    unit = larger;
  }
  return std::to_string(bytes) + std::string(unit);
}

}  // namespace quern::internal
