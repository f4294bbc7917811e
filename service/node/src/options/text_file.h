// Reads a text file as editors save it.

#ifndef QUERN_NODE_SRC_OPTIONS_TEXT_FILE_H_
#define QUERN_NODE_SRC_OPTIONS_TEXT_FILE_H_

#include <string>
#include <string_view>

#include "quern/runtime/status.h"

namespace quern::internal {

// Returns the bytes of a file or a pipe. Blocks the thread.
//   NOT_FOUND          There is no such file.
//   PERMISSION_DENIED  It may not be read.
//   INVALID_ARGUMENT   It is a folder, is larger than kConfigFileBytesMax, or fails for another reason.
StatusOr<std::string> ReadSmallFile(const std::string& path);

// Returns the text as UTF-8 without a byte order mark, and with '\n' for CRLF and CR. UTF-16 of both
// byte orders is recognised by its mark, or by an ASCII character at its start. A pure function.
std::string DecodeText(std::string_view bytes);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_OPTIONS_TEXT_FILE_H_
