// Implements JsonTree in a build without nlohmann/json.

#include "json/json_tree.h"

namespace quern::admin {

StatusOr<JsonTree> JsonTree::Parse(std::string_view /*json*/) {
  return absl::UnimplementedError(
      "this build of Quern reads no JSON: install nlohmann-json3-dev, and build it again");
}

}  // namespace quern::admin
