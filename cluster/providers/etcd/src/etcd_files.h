// Reads the files that EtcdSecurity names. No error contains any part of a file.

#ifndef QUERN_CLUSTER_SRC_ETCD_FILES_H_
#define QUERN_CLUSTER_SRC_ETCD_FILES_H_

#include <string>
#include <string_view>

#include "etcd_url.h"
#include "quern/runtime/status.h"

namespace quern::cluster {

// Returns INVALID_ARGUMENT "the control plane's OPTION: PROBLEM". A ClusterNode replaces this name
// by that of its own option.
Status EtcdFileError(std::string_view option, const std::string& problem);

// Returns the contents of a file.
//   INVALID_ARGUMENT  It cannot be read, is no file, or has more than kEtcdFileBytesMax bytes.
StatusOr<std::string> ReadEtcdFile(std::string_view option, const std::string& path);

// Returns the USER:PASSWORD of a credentials_file. Blanks around the line are ignored.
StatusOr<EtcdCredentials> ReadEtcdCredentials(const std::string& path);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_ETCD_FILES_H_
