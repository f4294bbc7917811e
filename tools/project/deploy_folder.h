// Writes a Deployment with its secrets into a folder. It adds the files that are missing, and never
// changes one that exists:
//
//   INSTALL.md    the steps for the operator
//   servers.txt   the hosts that store data, which later runs must repeat
//   secrets/      the originals of all secrets, and the authority's key
//   hosts/HOST/   all files of one host

#ifndef QUERN_TOOLS_PROJECT_DEPLOY_FOLDER_H_
#define QUERN_TOOLS_PROJECT_DEPLOY_FOLDER_H_

#include <cstddef>
#include <string>
#include <vector>

#include "quern/runtime/status.h"
#include "tools/project/deployment.h"

namespace quern::tools {

struct WrittenDeployment {
  size_t added = 0;
  std::vector<std::string> differing = {};  // paths of files that were kept with other contents
};

// After an error it can be called again.
//   FAILED_PRECONDITION  The folder is that of other servers, lacks secrets that its hosts have, or has
//                        a secret that other users can read.
//   INVALID_ARGUMENT     A secret that exists is malformed.
//   other codes          The system's error.
StatusOr<WrittenDeployment> WriteDeployment(const Deployment& deployment,
                                            const std::string& folder);

}  // namespace quern::tools

#endif  // QUERN_TOOLS_PROJECT_DEPLOY_FOLDER_H_
