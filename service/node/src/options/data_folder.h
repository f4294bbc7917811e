// Reads the data folder of a configuration file, in which no shell has replaced ~ and variables.

#ifndef QUERN_NODE_SRC_OPTIONS_DATA_FOLDER_H_
#define QUERN_NODE_SRC_OPTIONS_DATA_FOLDER_H_

#include <string>

#include "quern/runtime/status.h"

namespace quern::internal {

// Replaces a leading ~, $NAME or ${NAME}. Blocks the thread.
//   INVALID_ARGUMENT  The variable is not set, the text has another such form, or the folder as it is typed
//                     has files, which may be the state of the node.
StatusOr<std::string> ExpandDataFolder(const std::string& typed);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_OPTIONS_DATA_FOLDER_H_
