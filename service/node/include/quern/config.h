// Completes the options of a ClusterNode from a TOML file, the environment and the command line, each of
// which overrides the one before (docs/reference/configuration.md). The program gets --config, --print-config,
// --help and a flag for each setting, and may add flags and settings (quern/app_setting.h) of its own.
//
//   int main(int argc, char** argv) {
//     int port = 8080;
//     const quern::ClusterNodeOptions options = quern::Configure(
//         argc, argv, {.cluster = "shop"}, {.flags = {{"port", &port, "Port of the web shop"}}});
//     auto node = quern::ClusterNode::Start(options);
//     return node.ok() && (*node)->RunUntilSignal().ok() ? 0 : 1;
//   }
//
// The functions block the thread while they read the file. They are thread-safe as long as no thread
// changes the environment.

#ifndef QUERN_CONFIG_H_
#define QUERN_CONFIG_H_

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "quern/cluster_node.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern {

// A flag of the program itself. It hides a flag of Quern that has the same name.
struct ProgramFlag {
  std::string name;  // without the leading dashes
  // The variable that the flag sets. --help shows its present value as the default.
  ProgramVariable value;
  std::string help = {};
};

// The part of the command line that belongs to the program.
struct CommandLine {
  std::string about = {};  // the first line of --help
  std::vector<ProgramFlag> flags = {};
  // Receives the words that are not flags, and all that follow "--". Null: they are an error.
  std::vector<std::string>* arguments = nullptr;
  std::string usage = {};  // names them in --help, such as "[FILE..]"
  // Unknown flags go to `arguments` as well, for another parser.
  bool keep_unknown_flags = false;
};

// Returns `defaults` with the file, the variables and the flags applied. The program may change the result
// further; ClusterNode::Start() reads neither the file nor the environment again. After --help and
// --print-config, it writes to standard output and ends the process with status 0. After an error, it
// writes to standard error and ends the process with status 2. The node counts as a service, which
// saves into memory only with ClusterNodeOptions::allow_memory_store.
ClusterNodeOptions Configure(int argc, const char* const* argv, ClusterNodeOptions defaults = {},
                             const CommandLine& command_line = {});

struct Configuration {
  ClusterNodeOptions options;
  // The answer to --help or --print-config. Unless it is empty, the program prints it and ends.
  std::string output = {};
};

// As Configure(), but prints nothing and always returns. Fails as CheckConfigFile().
StatusOr<Configuration> TryConfigure(int argc, const char* const* argv,
                                     ClusterNodeOptions defaults = {},
                                     const CommandLine& command_line = {});

// Checks the keys and values of a file, without the environment. A program may supply what the file
// leaves out, so nothing counts as missing, and its own settings are not checked. The files that it names are not opened.
//   INVALID_ARGUMENT   A key or a value is wrong, or the file is not TOML. The message has several
//                      lines, which show the place.
//   NOT_FOUND          There is no such file.
//   PERMISSION_DENIED  The file may not be read.
//   UNIMPLEMENTED      Quern was built without toml++.
Status CheckConfigFile(const std::string& path);

}  // namespace quern

#endif  // QUERN_CONFIG_H_
