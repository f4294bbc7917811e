// `quern dev`: runs a cluster on this machine, and steers it (docs/use/dev.md).

#ifndef QUERN_TOOLS_DEV_DEV_H_
#define QUERN_TOOLS_DEV_DEV_H_

#include <string>
#include <vector>

namespace quern::tools {

// Takes the arguments behind "dev", and returns the exit code.
int RunDev(std::vector<std::string> arguments);

}  // namespace quern::tools

#endif  // QUERN_TOOLS_DEV_DEV_H_
