#include "options/values.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <ranges>

#include <absl/strings/ascii.h>
#include <absl/strings/numbers.h>

namespace quern::internal {

std::string_view TrimSpace(std::string_view text) {
  constexpr std::string_view kSpace = " \t\r\n";
  text.remove_prefix(std::min(text.find_first_not_of(kSpace), text.size()));
  return text.substr(0, text.find_last_not_of(kSpace) + 1);
}

std::optional<double> ParseNumber(std::string_view text) {
  double number = 0;
  if (!absl::SimpleAtod(std::string(text), &number) || !std::isfinite(number)) return std::nullopt;
  return number;
}

std::string FormatNumber(double number) {
  std::array<char, 32> buffer{};
  return {buffer.data(), std::to_chars(buffer.data(), buffer.data() + buffer.size(), number).ptr};
}

std::optional<double> ParseShare(std::string_view text) {
  text = TrimSpace(text);
  const bool percent = text.ends_with('%');
  if (percent) text.remove_suffix(1);
  const std::optional<double> number = ParseNumber(text);
  const double whole = percent ? 100 : 1;
  if (!number || *number < 0 || *number > whole) return std::nullopt;
  return std::abs(*number) / whole;  // "-0" is 0
}

std::optional<int64_t> ParseInteger(std::string_view text) {
  int64_t number = 0;
  if (!absl::SimpleAtoi(std::string(text), &number)) return std::nullopt;
  return number;
}

std::optional<bool> ParseYesOrNo(std::string_view text) {
  const std::string word = absl::AsciiStrToLower(std::string(TrimSpace(text)));
  if (word == "yes" || word == "true" || word == "on" || word == "1") return true;
  if (word == "no" || word == "false" || word == "off" || word == "0") return false;
  return std::nullopt;
}

std::vector<std::string> SplitList(std::string_view text) {
  std::vector<std::string> items;
  for (const auto part : std::views::split(text, ',')) {
    const std::string_view item = TrimSpace(std::string_view(part));
    if (!item.empty()) items.emplace_back(item);
  }
  return items;
}

}  // namespace quern::internal
