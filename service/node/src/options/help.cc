#include "options/help.h"

#include <utility>

#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>

#include "options/flags.h"
#include "options/listing.h"
#include "options/node_settings.h"
#include "options/program_variable.h"
#include "options/shown_text.h"
#include "quern/support/url.h"

namespace quern::internal {
namespace {

constexpr size_t kHelpColumn = 34;
constexpr size_t kColumns = 100;

struct FlagHelp {
  std::string flag;
  std::string placeholder;  // empty: yes or no
  std::string help;
  std::string default_value = {};
};

FlagHelp HelpOfFlag(const ProgramFlag& flag) {
  const SettingValue value = ReadVariable(flag.value);
  const std::string text = value.items ? absl::StrJoin(*value.items, ",") : value.text;
  return {"--" + flag.name, std::string(TypeOfVariable(flag.value).placeholder), flag.help,
          Printable(absl::StrContains(text, "://") ? support::HideSecrets(text) : text)};
}

std::string Lines(FlagHelp one) {
  if (one.placeholder.empty() && one.default_value == "true") one.flag.insert(2, "[no-]");
  if (one.placeholder.empty()) one.default_value = one.default_value == "true" ? "yes" : "";
  std::vector<std::string> words = absl::StrSplit(one.help, ' ', absl::SkipEmpty());
  if (!one.default_value.empty()) words.push_back("(default: " + one.default_value + ")");
  std::string done;
  std::string line = "  " + one.flag + (one.placeholder.empty() ? "" : " ") + one.placeholder;
  bool is_full = line.size() >= kHelpColumn;
  for (const std::string& word : words) {
    is_full |= line.size() > kHelpColumn && line.size() + 1 + word.size() > kColumns;
    if (std::exchange(is_full, false)) {
      done.append(line).append("\n");
      line.clear();
    }
    line.resize(std::max(line.size(), kHelpColumn), ' ');
    line += " " + word;
  }
  return done + line + "\n";
}

}  // namespace

std::string HelpText(const std::string& program, const ClusterNodeOptions& defaults,
                     const CommandLine& command_line) {
  std::string text = command_line.about.empty() ? "" : command_line.about + "\n\n";
  absl::StrAppend(&text, "Usage: ", program, " [FLAGS]", command_line.usage.empty() ? "" : " ",
                  command_line.usage, "\n\nExamples:\n");
  for (const char* flags : {"--node web-1 --admin-listen 127.0.0.1:7070",
                            "--print-config > quern.toml", "--config quern.toml --log debug"}) {
    absl::StrAppend(&text, "  ", program, " ", flags, "\n");
  }
  text += "\nProgram:\n";
  for (const ProgramFlag& flag : command_line.flags) text += Lines(HelpOfFlag(flag));
  text += Lines({"--print-config", "", "Prints each setting and its origin as TOML, and ends"});
  text += Lines({"--help", "", "Prints this text, and ends"});
  const NodeSettings table(defaults);
  for (const Setting& setting : table.rows()) {
    if (!setting.group.empty()) text += "\n" + std::string(setting.group) + ":\n";
    if (FindProgramFlag(setting.key, command_line) != nullptr) continue;
    text += Lines({setting.flag(), std::string(setting.access.type.placeholder),
                   std::string(setting.help), ShownValue(setting, defaults)});
  }
  return text +
         "\nA flag such as --admin-listen overrides the variable QUERN_ADMIN_LISTEN, which "
         "overrides "
         "the key\nadmin.listen of the file. Times and sizes have units: 250ms, \"2 minutes\", "
         "64MiB.\n";
}

}  // namespace quern::internal
