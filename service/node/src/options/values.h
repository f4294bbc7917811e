// Reads values as people type them, and writes them so that they can be read again. Each parser returns
// nothing for text that is not such a value. Pure functions.

#ifndef QUERN_NODE_SRC_OPTIONS_VALUES_H_
#define QUERN_NODE_SRC_OPTIONS_VALUES_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/internal/duration_text.h"  // IWYU pragma: export

namespace quern::internal {

// Removes the spaces, tabs and line ends around a text.
std::string_view TrimSpace(std::string_view text);

// Parses a finite number such as "0.25" or "1e-3".
std::optional<double> ParseNumber(std::string_view text);
std::string FormatNumber(double number);

// Parses a share from 0 to 1: "0.01" or "1 %".
std::optional<double> ParseShare(std::string_view text);

std::optional<int64_t> ParseInteger(std::string_view text);

// Parses yes, true, on, 1 and their opposites, in any letter case.
std::optional<bool> ParseYesOrNo(std::string_view text);

// Splits at commas, and drops empty items and the spaces around the others.
std::vector<std::string> SplitList(std::string_view text);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_OPTIONS_VALUES_H_
