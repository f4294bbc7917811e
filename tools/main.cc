// `quern`, the command line tool of the project. Each command is a row here.

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <iostream>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/version.h"
#include "tools/command_line.h"
#include "tools/commands.h"
#include "tools/dev/dev.h"
#include "tools/help/help_page.h"
#include "tools/output/terminal.h"
#include "tools/output/text.h"

namespace quern::tools {
namespace {

using Arguments = std::vector<std::string>;

int Completion(Arguments arguments);
int Manual(Arguments arguments);

constexpr Command kCommands[] = {
    {"check", "says whether the cluster is healthy, and what to do", RunCheck},
    {"members", "lists the nodes", RunMembers},
    {"datacenters", "lists the datacenters and their homes", RunDatacenters},
    {"kinds", "lists the kinds that the nodes host", RunKinds},
    {"grains", "lists active grains", RunGrains},
    {"actors", "lists actors", RunActors},
    {"explain", "says where a grain or an actor is, and why", RunExplain},
    {"top", "shows the busiest actors and grains", RunTop},
    {"waits", "shows which handlers wait for what, with cycles", RunWaits},
    {"stack", "shows the stacks of handlers", RunStack},
    {"dead-letters", "shows messages that were not delivered", RunDeadLetters},
    {"parked", "lists, replays and discards messages that kept failing", RunParked},
    {"drop-subscription", "gives up the unread messages of a subscription", RunDropSubscription},
    {"timeline", "shows recent events", RunTimeline},
    {"config", "shows the settings of a node, or checks a file", RunConfig},
    {"describe", "shows the messages of a kind or an actor", RunDescribe},
    {"state", "prints the stored state of a grain", RunState},
    {"ask", "sends a message and prints the reply", RunAsk},
    {"tell", "sends a message that has no reply", RunTell},
    {"log-level", "shows or changes log levels", RunLogLevel},
    {"label", "shows or changes the labels of a datacenter", RunLabel},
    {"drain", "moves the grains off a node or a datacenter", RunDrain},
    {"end", "ends a grain whose handler does not return", RunEnd},
    {"free", "ends the quarantine of a grain that kept crashing", RunFree},
    {"workflows", "lists workflows, shows their steps, and cancels or retries one", RunWorkflows},
    {"erase", "removes the stored content of a grain for good", RunErase},
    {"down", "removes a node from its cluster", RunDown},
    {"dismiss", "ends the report of a lost node or actor", RunDismiss},
    {"accept-loss", "lets grains continue after their store has lost state", RunAcceptLoss},
    {"repair", "finds damaged records, and sets them aside", RunRepair},
    {"add-layouts", "lets stored states record the names of their fields", RunAddLayouts},
    {"bench", "measures a message on a cluster, or this machine", RunBench},
    {"dev", "runs a cluster on this machine, with faults on demand", RunDev},
    {"new", "makes a project with a grain and a test, or a whole service", RunNew},
    {"deploy", "writes the files that run two datacenters in production", RunDeploy},
    {"keys", "makes, replaces and checks the keys of a cluster", RunKeys},
    {"certificates", "makes, renews and checks the certificates of nodes and clients",
     RunCertificates},
    {"replicas", "raises the replicas of a cluster's streams in NATS", RunReplicas},
    {"backup", "writes the states, homes and jobs of a cluster to a file", RunBackup},
    {"restore", "fills a store from a backup", RunRestore},
    {"migrate", "moves a stopped cluster's data to another store", RunMigrate},
    {"completion", "prints the completion for bash, zsh or fish", Completion},
    {"manual", "prints the man page", Manual},
};

// Words that people try as commands, and where they find what they mean.
constexpr std::pair<std::string_view, std::string_view> kPointers[] = {
    {"metrics", "Each admin port serves /metrics; \"quern top\" shows what is busy."},
    {"logs",
     "Nodes log to standard error; \"quern log-level\" changes how much, and \"quern timeline\" "
     "shows events."},
    {"undrain", "Write \"quern drain NODE --undo\"."},
    {"deactivate", "Did you mean \"end\"?"},
    {"evict", "Did you mean \"down\"?"},
    {"status", "Try \"quern check\", \"quern members\" or \"quern dev status\"."},
    {"nodes", "Did you mean \"members\"?"},
};

int Completion(Arguments arguments) { return RunCompletion(kCommands, std::move(arguments)); }
int Manual(Arguments arguments) { return RunManual(kCommands, std::move(arguments)); }

int Help() {
  const size_t columns = Terminal::Of(STDOUT_FILENO).columns;
  std::cout << Paragraph("", kProgramSummary, columns)
            << "\nUsage: quern COMMAND [options]\n\nCommands\n";
  for (const Command& command : kCommands) {
    std::string lead = "  " + std::string(command.name);
    lead.resize(21, ' ');
    std::cout << Paragraph(lead, command.help, columns);
  }
  std::cout << "\n"
            << Paragraph("", "\"quern COMMAND --help\" shows examples and options.", columns);
  return kExitOk;
}

int Run(Arguments arguments) {
  if (arguments.size() > 1 && arguments.front() == "help") {
    arguments.erase(arguments.begin());
    arguments.emplace_back("--help");
  }
  MoveCommandToFront(arguments);
  const std::string name = arguments.empty() ? "--help" : arguments.front();
  if (name == "--help" || name == "-h" || name == "help") return Help();
  if (name == "--version" || name == "version") {
    std::cout << "quern " << QUERN_VERSION_MAJOR << "." << QUERN_VERSION_MINOR << "."
              << QUERN_VERSION_PATCH << "\n";
    return kExitOk;
  }
  std::vector<std::string> names;
  for (const Command& command : kCommands) {
    if (name == command.name) {
      arguments.erase(arguments.begin());
      return command.run(std::move(arguments));
    }
    names.emplace_back(command.name);
  }
  std::string hint = DidYouMean(name, names);
  for (const auto& [word, pointer] : kPointers) {
    if (name == word) hint = " " + std::string(pointer);
  }
  return CommandLine("", "").Refuse("unknown command \"" + name + "\"." + hint);
}

// Returns `code`, unless the output was lost. A closed pipe ends the program without a message, as
// SIGPIPE does if it is not ignored.
int CheckOutput(int code) {
  if (std::cout.flush()) return code;
  pollfd output = {.fd = STDOUT_FILENO, .events = 0, .revents = 0};
  if (poll(&output, 1, 0) > 0 && (output.revents & POLLNVAL) == 0) return 128 + SIGPIPE;
  return Fail(absl::DataLossError("cannot write to standard output"));
}

}  // namespace
}  // namespace quern::tools

int main(int argc, char** argv) {
  return quern::tools::CheckOutput(quern::tools::Run({argv + std::min(argc, 1), argv + argc}));
}
