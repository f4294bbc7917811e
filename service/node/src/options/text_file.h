// Reads a small file whole.

#ifndef QUERN_NODE_SRC_OPTIONS_TEXT_FILE_H_
#define QUERN_NODE_SRC_OPTIONS_TEXT_FILE_H_

#include <string>

#include "quern/runtime/status.h"

namespace quern::internal {

// Returns the bytes of a file or a pipe. Blocks the thread.
//   NOT_FOUND          There is no such file.
//   PERMISSION_DENIED  It may not be read.
//   INVALID_ARGUMENT   It is a folder, is larger than kConfigFileBytesMax, or fails for another reason.
StatusOr<std::string> ReadSmallFile(const std::string& path);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_OPTIONS_TEXT_FILE_H_
