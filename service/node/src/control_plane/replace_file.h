// Writes a small file of a data folder, which several nodes may share. Thread-safe.

#ifndef QUERN_NODE_SRC_CONTROL_PLANE_REPLACE_FILE_H_
#define QUERN_NODE_SRC_CONTROL_PLANE_REPLACE_FILE_H_

#include <filesystem>
#include <string>
#include <system_error>

namespace quern::internal {

// Creates the folder if it is missing. A crash leaves the old text or the new one. Blocks the thread.
std::error_code ReplaceFile(const std::filesystem::path& path, const std::string& text);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_CONTROL_PLANE_REPLACE_FILE_H_
