// The name of a node or client that the program has not named.
//
//   DefaultName("")           -> "web-1-3fa2c1"  // the host's name helps when reading logs
//   DefaultName("web-1.pem")  -> "web-1"         // of the certificate, which others compare with it

#ifndef QUERN_NODE_SRC_OPTIONS_DEFAULT_NAME_H_
#define QUERN_NODE_SRC_OPTIONS_DEFAULT_NAME_H_

#include <string>

namespace quern::internal {

// Returns the name in the certificate, or else a new one that distinguishes the processes of a host.
std::string DefaultName(const std::string& certificate_file);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_OPTIONS_DEFAULT_NAME_H_
