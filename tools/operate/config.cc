// `quern config`: the settings of a running node, and the check of a file.

#include <iostream>
#include <string>
#include <utility>
#include <vector>

#include "quern/config.h"
#include "tools/commands.h"
#include "tools/operate/session.h"
#include "tools/output/text.h"
#include "tools/output/text_table.h"

namespace quern::tools {
namespace {

constexpr char kConfigHelp[] =
    R"(Shows the settings of a running node and where each came from, or checks a file.

Usage: quern config [options]
       quern config check FILE

Examples
  quern config --node web-1        the settings of one node, without its secrets
  quern config --changed           only those that are not defaults
  quern config check quern.toml    finds unknown keys and wrong values; it needs no node
)";

constexpr char kCheckHelp[] = R"(Checks the keys and values of a configuration file.

Usage: quern config check FILE

A node checks more when it starts: settings that need each other, the files that they name, and
the URL of the collector. The exit code is 1 if the file is wrong, and 3 if it does not exist.
)";

int CheckFile(std::vector<std::string> arguments) {
  std::string path;
  CommandLine line("config check", kCheckHelp);
  line.Add("FILE", &path);
  if (const std::optional<int> code = line.Parse(std::move(arguments))) return *code;

  if (const Status status = CheckConfigFile(path); !status.ok()) {
    const int code = Fail(status);
    return absl::IsNotFound(status) ? kExitNotFound : code;
  }
  std::cout << Printable(path) << " is valid.\n";
  return kExitOk;
}

}  // namespace

int RunConfig(std::vector<std::string> arguments) {
  if (!arguments.empty() && arguments.front() == "check") {
    return CheckFile({arguments.begin() + 1, arguments.end()});
  }
  bool changed = false;
  Session session("config", kConfigHelp, Session::kScoped);
  session.line().Add("--changed", "leaves out the defaults", &changed);
  if (const std::optional<int> code = session.Parse(std::move(arguments))) return *code;

  v1::ConfigResponse all;
  if (Status status = session.Call("Config", v1::ConfigRequest(), &all); !status.ok()) {
    return session.Fail(status);
  }
  v1::ConfigResponse shown = all;
  shown.clear_settings();
  TextTable table({{"KEY"}, {"ORIGIN"}, {"VALUE", TextTable::kProse}});
  for (const v1::Setting& setting : all.settings()) {
    if (changed && setting.origin() == "default") continue;
    *shown.add_settings() = setting;
    table.Add({setting.key(), setting.origin(), setting.value()});
  }
  const int code = session.Show(shown, table.Format(session.terminal()));
  session.Remark("These are the settings of " + all.node() + ".");
  return code;
}

}  // namespace quern::tools
