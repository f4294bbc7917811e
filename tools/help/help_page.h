// The parts of `quern COMMAND --help`. The man page and the completion are made of it, so
// they know each command, argument and option that the help knows. A plain value.

#ifndef QUERN_TOOLS_HELP_HELP_PAGE_H_
#define QUERN_TOOLS_HELP_HELP_PAGE_H_

#include <string>
#include <string_view>
#include <vector>

#include "tools/command_line.h"
#include "tools/commands.h"

namespace quern::tools {

inline constexpr std::string_view kProgramSummary =
    "Prepares, inspects and steers clusters of Quern.";

struct HelpPage {
  using Option = CommandLine::Option;

  // Returns the page of the command, or of a subcommand of it.
  static HelpPage Of(const Command& command, const std::string& subcommand = "");

  // Returns what the usages allow as the argument without a name that follows `before`: words in lower
  // case, and placeholders such as "NODE".
  std::vector<std::string> NextArguments(const std::vector<std::string>& before) const;

  // Returns the words that may follow the name of the command.
  std::vector<std::string> Subcommands() const;

  // Returns null if there is no option with this name.
  const Option* Find(std::string_view name) const;

  std::string summary;
  std::vector<std::string> usages;  // "quern ask TARGET MESSAGE [BODY] [options]"
  std::vector<std::string> body;    // the lines between the usages and the options
  std::vector<Option> options;
};

// Returns true for "NODE", and false for a word that stands for itself.
bool IsPlaceholder(std::string_view word);

// Turns "--cluster shop members" into "members --cluster shop". Options before the command must have
// values.
void MoveCommandToFront(std::vector<std::string>& arguments);

}  // namespace quern::tools

#endif  // QUERN_TOOLS_HELP_HELP_PAGE_H_
