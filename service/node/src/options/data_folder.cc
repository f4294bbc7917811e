#include "options/data_folder.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <system_error>

#include <absl/strings/ascii.h>

namespace quern::internal {

StatusOr<std::string> ExpandDataFolder(const std::string& typed) {
  if (!typed.starts_with('~') && !typed.starts_with('$')) return typed;
  std::error_code error;
  if (!std::filesystem::is_empty(typed, error) && !error) {
    return absl::InvalidArgumentError(
        "a folder that is literally named so has files. Move them, or to use it write \"./" +
        typed + "\"");
  }
  const bool has_braces = typed.starts_with("${");
  const size_t end = has_braces ? typed.find('}') + 1 : std::min(typed.find('/'), typed.size());
  const std::string head = typed.substr(0, end);
  const std::string name = head == "~"              ? "HOME"
                           : !head.starts_with('$') ? ""
                           : has_braces             ? head.substr(2, end - 3)
                                                    : head.substr(1);
  const auto is_letter = [](char c) { return absl::ascii_isalnum(c) || c == '_'; };
  if (name.empty() || !std::ranges::all_of(name, is_letter) ||
      typed.find("${", end) != std::string::npos)
    return absl::InvalidArgumentError(
        "only a leading ~/ or ${NAME} is replaced: write the whole path");
  const char* const value =
      std::getenv(name.c_str());  // NOLINT(concurrency-mt-unsafe): Quern sets no variable
  if (value == nullptr || *value == '\0')
    return absl::InvalidArgumentError("the variable " + name + " is not set");
  return value + typed.substr(end);
}

}  // namespace quern::internal
