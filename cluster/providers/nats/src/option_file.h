// Reads the files that options of a control plane name (NatsSecurity).
//
// No error contains any part of a file.

#ifndef QUERN_CLUSTER_SRC_OPTION_FILE_H_
#define QUERN_CLUSTER_SRC_OPTION_FILE_H_

#include <string>
#include <string_view>

#include "quern/runtime/status.h"

namespace quern::cluster {

// Returns INVALID_ARGUMENT "the control plane's OPTION" + `problem`. A ClusterNode replaces this
// name by that of its own option.
Status OptionError(std::string_view option, const std::string& problem);

// Returns the contents of a file.
//   INVALID_ARGUMENT  It cannot be read, is no file, or has more than kNatsFileBytesMax bytes.
StatusOr<std::string> ReadOptionFile(std::string_view option, const std::string& path);

// Does the same, but its errors do not begin with the name of the option.
StatusOr<std::string> ReadNamedFile(std::string_view option, const std::string& path);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_OPTION_FILE_H_
