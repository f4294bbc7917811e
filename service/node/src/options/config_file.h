// Sets options of a ClusterNode from the contents of a TOML file. A pure function.

#ifndef QUERN_NODE_SRC_OPTIONS_CONFIG_FILE_H_
#define QUERN_NODE_SRC_OPTIONS_CONFIG_FILE_H_

#include <string>
#include <string_view>

#include "options/origins.h"
#include "quern/runtime/status.h"

namespace quern::internal {

// Applies the keys of a file to `options`, and notes their places. `path` is for messages. Without
// `knows_program`, the keys of a program's own settings are skipped.
//   INVALID_ARGUMENT  The first error of the file, as "PATH:LINE: .." with an excerpt.
//   UNIMPLEMENTED     Quern was built without toml++.
Status ApplyConfigFile(const std::string& path, std::string_view bytes, ClusterNodeOptions& options,
                       SettingOrigins& origins, bool knows_program = true);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_OPTIONS_CONFIG_FILE_H_
