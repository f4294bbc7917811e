// The answer to --help. A pure function.

#ifndef QUERN_NODE_SRC_OPTIONS_HELP_H_
#define QUERN_NODE_SRC_OPTIONS_HELP_H_

#include <string>

#include "quern/config.h"

namespace quern::internal {

// Lists the flags of the program and of all settings, with the defaults that the program has given.
std::string HelpText(const std::string& program, const ClusterNodeOptions& defaults,
                     const CommandLine& command_line);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_OPTIONS_HELP_H_
