// Checks text from outside.

#ifndef QUERN_RUNTIME_INTERNAL_UTF8_H_
#define QUERN_RUNTIME_INTERNAL_UTF8_H_

#include <cstddef>
#include <string_view>

namespace quern::internal {

// Returns the length of the well-formed UTF-8 sequence at the front of `bytes`, or 0 if there is
// none (RFC 3629): no overlong forms, no surrogates, nothing above U+10FFFF. `bytes` is not empty.
size_t Utf8Length(std::string_view bytes);

// Returns true if `text` consists of such sequences.
bool IsUtf8(std::string_view text);

// Returns at most `bytes_max` bytes from the front of `text`, without splitting a character.
std::string_view Utf8Prefix(std::string_view text, size_t bytes_max);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_UTF8_H_
