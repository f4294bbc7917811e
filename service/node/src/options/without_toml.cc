// Replaces toml_reader.cc in a build without toml++.

#include "options/toml_reader.h"

namespace quern::internal {

StatusOr<TomlDocument> ReadToml(std::string_view) {
  return absl::UnimplementedError(
      "this build of Quern reads no configuration file: install toml++ and configure with "
      "-DQUERN_BUILD_TOML=ON, or use variables and flags");
}

}  // namespace quern::internal
