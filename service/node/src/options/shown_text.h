// Prepares text from a user for error messages and listings. Pure functions.

#ifndef QUERN_NODE_SRC_OPTIONS_SHOWN_TEXT_H_
#define QUERN_NODE_SRC_OPTIONS_SHOWN_TEXT_H_

#include <string>
#include <string_view>

namespace quern::internal {

// Escapes control characters, and bytes that are not UTF-8.
std::string Printable(std::string_view text);

// Returns a value for an error message: in quotes, without secrets, printable and not too long.
std::string Quoted(std::string_view value);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_OPTIONS_SHOWN_TEXT_H_
