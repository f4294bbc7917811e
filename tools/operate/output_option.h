// An OutputOption is --output and --json of one command. Owner only.

#ifndef QUERN_TOOLS_OPERATE_OUTPUT_OPTION_H_
#define QUERN_TOOLS_OPERATE_OUTPUT_OPTION_H_

#include <string>

#include "tools/command_line.h"

namespace quern::tools {

enum class OutputFormat { kText, kJson, kJsonLines, kNagios, kPrometheus };

class OutputOption {
 public:
  enum class Result { kRows, kVerdict };

  // Offers the formats in which such a result can be printed.
  void AddTo(CommandLine& line, Result result) {
    if (result == Result::kRows) {
      line.AddChoice("--output,-o", {"table", "json", "jsonl"},
                     "text, one JSON document, or one per row", &name_);
    } else {
      line.AddChoice("--output,-o,--format", {"text", "nagios", "json", "prometheus"},
                     "the format of the result", &name_);
    }
    line.Add("--json", "the same as --output json", &json_);
  }

  // Returns the choice after CommandLine::Parse().
  OutputFormat format() const {
    if (name_ == "jsonl") return OutputFormat::kJsonLines;
    if (name_ == "json" || json_) return OutputFormat::kJson;
    if (name_ == "nagios") return OutputFormat::kNagios;
    return name_ == "prometheus" ? OutputFormat::kPrometheus : OutputFormat::kText;
  }

 private:
  std::string name_;
  bool json_ = false;
};

}  // namespace quern::tools

#endif  // QUERN_TOOLS_OPERATE_OUTPUT_OPTION_H_
