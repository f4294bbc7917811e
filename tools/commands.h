// The commands of `quern`. Each takes the arguments behind its name, prints, and returns one of the exit
// codes in command_line.h. A new one is also listed in main.cc and in tests/tools/harness.py.

#ifndef QUERN_TOOLS_COMMANDS_H_
#define QUERN_TOOLS_COMMANDS_H_

#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace quern::tools {

struct Command {
  std::string_view name;
  std::string_view help;
  int (*run)(std::vector<std::string> arguments);
};

int RunAcceptLoss(std::vector<std::string> arguments);
int RunAddLayouts(std::vector<std::string> arguments);
int RunActors(std::vector<std::string> arguments);
int RunAsk(std::vector<std::string> arguments);
int RunBackup(std::vector<std::string> arguments);
int RunBench(std::vector<std::string> arguments);
int RunCertificates(std::vector<std::string> arguments);
int RunCheck(std::vector<std::string> arguments);
int RunConfig(std::vector<std::string> arguments);
int RunDatacenters(std::vector<std::string> arguments);
int RunDeadLetters(std::vector<std::string> arguments);
int RunDeploy(std::vector<std::string> arguments);
int RunDescribe(std::vector<std::string> arguments);
int RunDown(std::vector<std::string> arguments);
int RunDrain(std::vector<std::string> arguments);
int RunDropSubscription(std::vector<std::string> arguments);
int RunEnd(std::vector<std::string> arguments);
int RunDismiss(std::vector<std::string> arguments);
int RunFree(std::vector<std::string> arguments);
int RunErase(std::vector<std::string> arguments);
int RunExplain(std::vector<std::string> arguments);
int RunGrains(std::vector<std::string> arguments);
int RunKeys(std::vector<std::string> arguments);
int RunKinds(std::vector<std::string> arguments);
int RunLabel(std::vector<std::string> arguments);
int RunLogLevel(std::vector<std::string> arguments);
int RunMembers(std::vector<std::string> arguments);
int RunMigrate(std::vector<std::string> arguments);
int RunNew(std::vector<std::string> arguments);
int RunParked(std::vector<std::string> arguments);
int RunRepair(std::vector<std::string> arguments);
int RunReplicas(std::vector<std::string> arguments);
int RunRestore(std::vector<std::string> arguments);
int RunStack(std::vector<std::string> arguments);
int RunState(std::vector<std::string> arguments);
int RunTell(std::vector<std::string> arguments);
int RunTimeline(std::vector<std::string> arguments);
int RunTop(std::vector<std::string> arguments);
int RunWaits(std::vector<std::string> arguments);
int RunWorkflows(std::vector<std::string> arguments);

// These two describe all `commands`.
int RunCompletion(std::span<const Command> commands, std::vector<std::string> arguments);
int RunManual(std::span<const Command> commands, std::vector<std::string> arguments);

}  // namespace quern::tools

#endif  // QUERN_TOOLS_COMMANDS_H_
