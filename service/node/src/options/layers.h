// Applies the layers of a configuration in their order: the file, the variables, the flags.

#ifndef QUERN_NODE_SRC_OPTIONS_LAYERS_H_
#define QUERN_NODE_SRC_OPTIONS_LAYERS_H_

#include <span>

#include "options/flags.h"
#include "quern/cluster_node.h"
#include "quern/runtime/status.h"

namespace quern::internal {

struct Layers {
  const char* const* environment = nullptr;  // as environ; null: none
  std::span<const SettingFlag> flags = {};
  bool knows_program = true;      // false: the keys of a program's own settings are skipped
  bool has_command_line = false;  // even if it has no flags
};

// Changes `options`, including `origins` and `read_environment`, so that a further call without layers
// changes nothing. The file is the one that the flags, the variables or else the options name. Blocks the
// thread. Fails as CheckConfigFile().
Status ApplyLayers(const Layers& layers, ClusterNodeOptions& options);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_OPTIONS_LAYERS_H_
