// Sets options of a ClusterNode from environment variables.
//
//   ClusterNodeOptions options{.cluster = "shop"};
//   StatusOr<AppliedVariables> applied = ApplyEnvironment(environ, options);
//
// Pure functions: the environment is an argument.

#ifndef QUERN_NODE_SRC_OPTIONS_ENVIRONMENT_H_
#define QUERN_NODE_SRC_OPTIONS_ENVIRONMENT_H_

#include <span>
#include <string>
#include <vector>

#include "options/setting.h"
#include "quern/cluster_node.h"
#include "quern/runtime/status.h"

namespace quern::internal {

struct AppliedVariables {
  std::vector<std::string> set;      // variables that have set an option
  std::vector<std::string> unknown;  // begin with QUERN_ but have no meaning
};

// Applies the variables to `options`. `environment` is a list of NAME=VALUE that ends with a null
// pointer, like environ. INVALID_ARGUMENT if a value is invalid, or if an unknown name resembles a
// variable; the message says what to write.
StatusOr<AppliedVariables> ApplyEnvironment(const char* const* environment,
                                            ClusterNodeOptions& options);

// Returns the setting of a name in AppliedVariables::set.
const Setting* SettingOfVariable(std::string_view variable,
                                 std::span<const Setting> table = AllSettings());

// Returns the name of an option in messages, such as "control_plane (QUERN_CONTROL_PLANE)".
std::string OptionName(std::string_view option);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_OPTIONS_ENVIRONMENT_H_
