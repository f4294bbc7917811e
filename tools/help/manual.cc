// `quern manual`: the man page, in the macros of groff_man(7).

#include <iostream>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/str_join.h>
#include <absl/strings/str_replace.h>
#include <absl/strings/str_split.h>

#include "quern/version.h"
#include "tools/command_line.h"
#include "tools/commands.h"
#include "tools/help/help_page.h"

namespace quern::tools {
namespace {

constexpr char kManualHelp[] = R"(Prints the man page, which is also installed with the program.

Usage: quern manual

Examples
  quern manual | man -l -    reads it
)";

constexpr char kCommonGroup[] = "Finding the node";

constexpr char kDescription[] = R"(.SH DESCRIPTION
Commands that look at a cluster talk to the admin port of one node, which answers for all nodes.
Without options they find a node of this user on this machine.
Results go to standard output; progress, remarks and the nodes that did not answer go to standard error.
.PP
A TARGET is KIND/KEY for a grain, or /PATH for an actor.
)";

constexpr char kEnd[] = R"(.SH ENVIRONMENT
.TP
.BR QUERN_ADMIN_LISTEN ", " QUERN_ADMIN_TOKEN_FILE ", " QUERN_CLUSTER
These are the variables of a node, and the defaults of the options above.
.TP
.B NO_COLOR
A terminal gets no colours if this is not empty.
.SH EXIT STATUS
.IP 0
The command has succeeded.
.IP 1
It has failed, or is not permitted.
.IP 2
An argument or the body of a message is wrong.
.IP 3
There is no such node, kind, actor, message or file.
.IP 4
No node was reached, the time is over, or a list lacks the part of a node.
.IP 5
The check has found the cluster unhealthy.
.IP 130
Ctrl-C has ended it.
.IP 141
The reader of its output has gone.
)";

// Returns one line of text in which no character is a request or turns into a typographic one.
std::string Roff(const std::string& text) {
  return "\\&" +
         absl::StrReplaceAll(
             text, {{"\\", "\\e"}, {"-", "\\-"}, {"'", "\\(aq"}, {"`", "\\(ga"}, {"~", "\\(ti"}}) +
         "\n";
}

std::string OptionEntry(const HelpPage::Option& option) {
  return ".TP\n.B " +
         Roff(absl::StrJoin(option.names, ", ") + (option.type.empty() ? "" : " ") + option.type) +
         Roff(option.text);
}

// An indented line is an example, with its explanation behind two spaces. Other lines are prose.
std::string Body(const std::vector<std::string>& lines) {
  std::string roff;
  bool in_prose = false;
  for (const std::string& line : lines) {
    if (line.starts_with("  ")) {
      const std::vector<std::string> parts = absl::StrSplit(line, "  ", absl::SkipWhitespace());
      roff += parts.size() > 1 ? ".TP\n" : ".PP\n";
      for (const std::string& part : parts) roff += Roff(part.substr(part.find_first_not_of(' ')));
    } else if (!line.empty()) {
      roff += (in_prose ? "" : ".PP\n") + Roff(line == "Examples" ? "Examples:" : line);
    }
    in_prose = !line.empty() && !line.starts_with("  ");
  }
  return roff;
}

// Returns the section of one command. The common options are stored in `common` instead.
std::string Section(const std::string& name, const HelpPage& page, std::string* common) {
  std::string roff = ".SS quern " + name + "\n" + Roff(page.summary) + ".PP\n";
  for (const std::string& usage : page.usages) roff += ".B " + Roff(usage) + ".br\n";
  std::string shared;
  for (const HelpPage::Option& option : page.options) {
    if (option.names.back() == "--help") continue;
    (option.group == kCommonGroup ? shared : roff) += OptionEntry(option);
  }
  if (!shared.empty()) *common = shared;
  return roff + Body(page.body);
}

}  // namespace

int RunManual(std::span<const Command> commands, std::vector<std::string> arguments) {
  if (const auto code = CommandLine("manual", kManualHelp).Parse(std::move(arguments)))
    return *code;

  std::string sections;
  std::string common;
  for (const Command& command : commands) {
    const std::string name(command.name);
    const HelpPage page = HelpPage::Of(command);
    sections += Section(name, page, &common);
    for (const std::string& subcommand : page.Subcommands()) {
      const HelpPage own = HelpPage::Of(command, subcommand);
      if (own.summary != page.summary) sections += Section(name + " " + subcommand, own, &common);
    }
  }
  std::cout << ".TH QUERN 1 \"\" \"Quern " << QUERN_VERSION_MAJOR << "." << QUERN_VERSION_MINOR
            << "." << QUERN_VERSION_PATCH << "\"\n.nh\n.ad l\n.SH NAME\nquern \\- "
            << kProgramSummary << "\n.SH SYNOPSIS\n.B quern\n.I COMMAND\n.RI [ options ]\n"
            << kDescription << ".SH COMMANDS\n"
            << sections << ".SH FINDING THE NODE\n"
            << "All commands that talk to a cluster have these options.\n"
            << common << kEnd;
  return kExitOk;
}

}  // namespace quern::tools
