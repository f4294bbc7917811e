// Shows a place in a configuration file. Each function returns two lines, each preceded by a line end:
//
//       3 | lease = "20"
//         |         ^
//
// An excerpt never shows the secrets of a URL, the value of a key that is not a setting, or a comment
// behind the place. Pure functions.

#ifndef QUERN_NODE_SRC_OPTIONS_EXCERPT_H_
#define QUERN_NODE_SRC_OPTIONS_EXCERPT_H_

#include <string>
#include <string_view>

#include "options/toml_reader.h"

namespace quern::internal {

// Points at the value of a setting.
std::string ExcerptOfValue(std::string_view text, const TomlEntry& entry);

// Returns a value that has one line as the file has it. It is no excerpt, and hides nothing.
std::string_view ValueAsWritten(std::string_view text, const TomlEntry& entry);

// Points at a key, and hides its value.
std::string ExcerptOfKey(std::string_view text, const TomlEntry& entry);

// Points at a syntax error. A line that does not begin with the name of a setting is masked, because the
// file may be another one, such as a private key.
std::string ExcerptOfError(std::string_view text, TextPlace place);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_OPTIONS_EXCERPT_H_
