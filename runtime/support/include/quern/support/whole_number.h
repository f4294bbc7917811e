// Reads an integer strictly: unlike absl::SimpleAtoi(), it accepts no blanks and no "+". Pure function.

#ifndef QUERN_SUPPORT_WHOLE_NUMBER_H_
#define QUERN_SUPPORT_WHOLE_NUMBER_H_

#include <charconv>
#include <optional>
#include <string_view>

namespace quern::support {

// Returns nullopt unless all of `text` is a number that fits the type.
template <typename Number>
std::optional<Number> WholeNumber(std::string_view text, int base = 10) {
  Number number = 0;
  const char* const last = text.data() + text.size();
  const auto [end, error] = std::from_chars(text.data(), last, number, base);
  if (error != std::errc() || end != last) return std::nullopt;
  return number;
}

}  // namespace quern::support

#endif  // QUERN_SUPPORT_WHOLE_NUMBER_H_
