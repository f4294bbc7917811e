// Functions for the text in requests and answers. They are pure.

#ifndef QUERN_HTTP_SRC_TEXT_TEXT_H_
#define QUERN_HTTP_SRC_TEXT_TEXT_H_

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern::http {

// Returns `text` as UTF-8 of at most `bytes_max` bytes: other bytes become '?', and a cut one ends in "...".
std::string CleanText(std::string_view text, size_t bytes_max);

// Returns `text` without surrounding blanks, and in lower case.
std::string Normalized(std::string_view text);

// Returns the text for an unknown `word`: "did you mean NAME?" if one is similar, or else a list of names.
std::string Choices(std::string_view word, std::span<const std::string> names);

// Returns "1 node" or "3 nodes".
std::string Counted(size_t count, std::string_view noun);

// Returns `name` if it is safe to paste into a shell as an argument, or else `placeholder`.
std::string PastableName(std::string_view name, std::string_view placeholder);

double Milliseconds(Duration duration);

// Splits and decodes the query of a URL, as HTML forms write it.
//   INVALID_ARGUMENT  A '%' is not followed by two hexadecimal digits.
StatusOr<std::vector<std::pair<std::string, std::string>>> ParseQuery(std::string_view query);

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_TEXT_TEXT_H_
