#include "tools/help/help_page.h"

#include <algorithm>
#include <sstream>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/str_replace.h>
#include <absl/strings/str_split.h>

namespace quern::tools {
namespace {

using Words = std::vector<std::string>;

std::string Trimmed(const std::string& text) {
  return std::string(absl::StripAsciiWhitespace(text));
}

HelpPage PageOf(CommandLine::Description description) {
  HelpPage page;
  page.options = std::move(description.options);
  std::istringstream text(description.help);
  std::string line;
  while (std::getline(text, line) && !line.starts_with("Usage: ")) {
    page.summary = Trimmed(page.summary + " " + line);
  }
  while (text && !line.empty()) {
    page.usages.push_back(Trimmed(absl::StrReplaceAll(line, {{"Usage: ", ""}})));
    std::getline(text, line);
  }
  while (std::getline(text, line)) page.body.push_back(line);
  return page;
}

// Returns the alternatives of "[NODE|DATACENTER..]".
Words AlternativesOf(const std::string& slot) {
  return absl::StrSplit(absl::StrReplaceAll(slot, {{"[", ""}, {"]", ""}, {"..", ""}}), '|');
}

Words NextOfUsage(const std::string& usage, const Words& before) {
  Words slots = absl::StrSplit(usage, ' ', absl::SkipEmpty());
  std::erase(slots, "[options]");
  size_t given = 0;
  for (size_t i = 2; i < slots.size();) {  // behind "quern COMMAND"
    const Words alternatives = AlternativesOf(slots[i]);
    if (alternatives.front().starts_with('-')) break;
    if (given == before.size()) return alternatives;
    const std::string& word = before[given++];
    if (!IsPlaceholder(alternatives.front()) && std::ranges::count(alternatives, word) == 0) break;
    if (!absl::StrContains(slots[i], "..")) ++i;
  }
  return {};
}

}  // namespace

HelpPage HelpPage::Of(const Command& command, const std::string& subcommand) {
  return PageOf(CommandLine::Describe(
      [&] { command.run(subcommand.empty() ? Words{"--help"} : Words{subcommand, "--help"}); }));
}

Words HelpPage::NextArguments(const Words& before) const {
  Words all;
  for (const std::string& usage : usages) {
    for (std::string& word : NextOfUsage(usage, before)) all.push_back(std::move(word));
  }
  return all;
}

Words HelpPage::Subcommands() const {
  Words words = NextArguments({});
  std::erase_if(words, IsPlaceholder);
  return words;
}

const HelpPage::Option* HelpPage::Find(std::string_view name) const {
  for (const Option& option : options) {
    if (std::ranges::count(option.names, name) > 0) return &option;
  }
  return nullptr;
}

bool IsPlaceholder(std::string_view word) {
  return !word.empty() && absl::ascii_isupper(word.front());
}

void MoveCommandToFront(Words& arguments) {
  size_t at = 0;
  while (at < arguments.size() && arguments[at].starts_with('-')) {
    if (arguments[at] == "--help" || arguments[at] == "-h" || arguments[at] == "--version") return;
    at += absl::StrContains(arguments[at], "=") ? 1 : 2;
  }
  if (at >= arguments.size()) return;
  std::rotate(arguments.begin(), arguments.begin() + static_cast<ptrdiff_t>(at), arguments.end());
}

}  // namespace quern::tools
