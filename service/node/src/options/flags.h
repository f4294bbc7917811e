// Splits a command line into the flags of settings, the flags of the program and its arguments. These
// forms are flags, with '-', '_' or '.' between the words of a name:
//
//   --lease 5s    --lease=5s    --insecure    --insecure=no    --insecure no    --no-insecure
//
// The last of several values counts, but those of a list add up.

#ifndef QUERN_NODE_SRC_OPTIONS_FLAGS_H_
#define QUERN_NODE_SRC_OPTIONS_FLAGS_H_

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "options/setting.h"
#include "quern/config.h"
#include "quern/runtime/status.h"

namespace quern::internal {

struct SettingFlag {
  const Setting* setting;
  std::string value;
};

struct ParsedFlags {
  std::vector<SettingFlag> settings;  // each one once; their values are not checked yet
  bool print_config = false;
};

// Returns true if --help or -h precedes any "--".
bool AsksForHelp(std::span<const std::string_view> words);

// Sets the program's flags and arguments, and returns the rest. `words` lacks the program's name. The
// result refers to `table`.
// INVALID_ARGUMENT names an unknown flag, a missing or wrong value, or a word that is too many.
StatusOr<ParsedFlags> ParseFlags(std::span<const std::string_view> words,
                                 const CommandLine& command_line, std::span<const Setting> table);

// Returns the flag of the program with that name, or null.
const ProgramFlag* FindProgramFlag(std::string_view name, const CommandLine& command_line);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_OPTIONS_FLAGS_H_
