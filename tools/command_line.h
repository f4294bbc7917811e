// The command line of one command of `quern`, with its help.
//
//   std::string file;
//   bool check = false;
//   CommandLine line("keys", kHelp);
//   line.Add("FILE", &file);
//   line.Add("--check", "validate the file", &check);
//   if (const std::optional<int> code = line.Parse(arguments)) return *code;
//
// Hides CLI11, which takes seconds to compile.

#ifndef QUERN_TOOLS_COMMAND_LINE_H_
#define QUERN_TOOLS_COMMAND_LINE_H_

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/status.h"

namespace quern::tools {

inline constexpr int kExitOk = 0;
inline constexpr int kExitFailure = 1;
inline constexpr int kExitUsage = 2;
inline constexpr int kExitNotFound = 3;
inline constexpr int kExitUnanswered = 4;
inline constexpr int kExitUnhealthy = 5;

class CommandLine {
 public:
  struct Option {
    std::vector<std::string> names;  // "-o", "--output"
    std::string type;                // "NODE" or "table|json"; empty for a flag
    std::string text;
    std::string group;
  };
  struct Description {
    std::string help;  // of the constructor
    std::vector<Option> options;
  };

  // Runs `command` up to its Parse(), which then describes its command line and ends the command.
  static Description Describe(const std::function<void()>& command);

  // `help` precedes the list of options in the output of --help: one sentence, the usage, examples.
  CommandLine(std::string command, std::string help);
  ~CommandLine();
  CommandLine(const CommandLine&) = delete;
  CommandLine& operator=(const CommandLine&) = delete;

  // Add an argument without a name: a required one, or any number of them.
  void Add(const std::string& type, std::string* value);
  void Add(const std::string& type, std::vector<std::string>* values);

  // Add an option. `type` is what --help calls its value.
  void Add(const std::string& name, const std::string& help, bool* value);
  void Add(const std::string& name, const std::string& type, const std::string& help,
           std::string* value);
  void Add(const std::string& name, const std::string& type, const std::string& help,
           std::vector<std::string>* values);

  // Adds an argument without a name that may be left out.
  void AddOptional(const std::string& type, std::string* value);
  // Adds an option that takes one value each time it is given.
  void AddRepeated(const std::string& name, const std::string& type, const std::string& help,
                   std::vector<std::string>* values);
  // Adds an option whose value is one of `choices`, in any letter case. The first is the default.
  void AddChoice(const std::string& name, const std::vector<std::string>& choices,
                 const std::string& help, std::string* value);
  // Adds an option for a whole number from `min` to `max`.
  void AddNumber(const std::string& name, const std::string& help, int min, int max, int* value);
  // Adds an option such as "250ms" or "5 seconds", from 1 ms to `max`.
  void AddDuration(const std::string& name, const std::string& help, std::chrono::milliseconds max,
                   std::chrono::milliseconds* value);

  // Lists the options that are added from now on under this heading.
  void BeginGroup(const std::string& heading);

  // Makes Parse() refuse empty values, which are mostly variables of a script that are not set.
  void RefuseEmptyValues();

  // Stores the values. Returns the exit code if the command ends here, because the help or an error
  // has been printed.
  std::optional<int> Parse(std::vector<std::string> arguments);

  // Prints what is wrong with the arguments and where the help is. Returns kExitUsage.
  int Refuse(std::string_view problem) const;

 private:
  class Impl;

  const std::string command_;
  const std::unique_ptr<Impl> impl_;
};

// Returns " Did you mean "NAME"?" with the most similar of `names`, or "" if none is similar.
std::string DidYouMean(std::string_view word, const std::vector<std::string>& names);

// Returns the one of `choices` that `word` is in any letter case.
//   INVALID_ARGUMENT  It is none of them. The message lists them.
StatusOr<std::string> OneOf(std::string_view word, const std::vector<std::string>& choices);

// Prints the error. Returns kExitFailure.
int Fail(const Status& status);

// Formats `rows` as aligned columns. The first row is the header.
std::string Table(const std::vector<std::vector<std::string>>& rows);

// Returns "2026-01-31T09:30:00Z".
std::string TimeText(std::chrono::sys_seconds time);

}  // namespace quern::tools

#endif  // QUERN_TOOLS_COMMAND_LINE_H_
