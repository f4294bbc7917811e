// `quern replicas` in a build without NATS.

#include "tools/command_line.h"
#include "tools/commands.h"

namespace quern::tools {

int RunReplicas(std::vector<std::string> arguments) {
  CommandLine line("replicas",
                   "Raises the replicas of streams in NATS.\n\nUsage: quern replicas\n");
  if (const std::optional<int> code = line.Parse(std::move(arguments))) return *code;
  return Fail(absl::UnimplementedError(
      "\"quern replicas\" needs NATS: install libnats, and build with -DQUERN_BUILD_NATS=ON"));
}

}  // namespace quern::tools
