// Turns the bytes of a file or a request into text. Quern reads UTF-8 only, and never guesses another encoding.
//
//   quern::StatusOr<std::string_view> text = quern::Utf8Text(bytes);
//   if (!text.ok()) std::cerr << path << ": " << text.status().message() << "\n";
//
// Thread-safe.

#ifndef QUERN_RUNTIME_UTF8_TEXT_H_
#define QUERN_RUNTIME_UTF8_TEXT_H_

#include <cstddef>
#include <string_view>

#include "quern/runtime/status.h"

namespace quern {

// Returns `bytes` without the byte order mark with which some editors begin a file. The result points into `bytes`. `first_line` is the
// number of its first line, for a file that is read in pieces.
//   INVALID_ARGUMENT  It is not UTF-8, or has a zero byte as UTF-16 does. The message names the line and the command that converts the
//                     file. It shows nothing of the bytes, which may be a secret.
StatusOr<std::string_view> Utf8Text(std::string_view bytes, size_t first_line = 1);

}  // namespace quern

#endif  // QUERN_RUNTIME_UTF8_TEXT_H_
