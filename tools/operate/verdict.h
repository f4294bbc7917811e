// The result of `quern check`, and its formats for people and for monitoring systems. A plain value.

#ifndef QUERN_TOOLS_OPERATE_VERDICT_H_
#define QUERN_TOOLS_OPERATE_VERDICT_H_

#include <cstdint>
#include <string>
#include <vector>

#include "tools/output/terminal.h"

namespace quern::tools {

struct Verdict {
  enum class Level : uint8_t { kOk, kWarning, kCritical, kUnknown };  // Nagios' exit codes

  struct Problem {
    Level level = Level::kCritical;
    std::string id = {};
    std::string node = {};
    std::string text = {};
    std::string advice = {};
    bool text_names_node = false;
  };

  struct Figure {
    std::string name;
    std::string help;
    double value = 0;
  };

  Level level() const;  // the highest of the problems

  std::string ToText(const Terminal& terminal) const;
  std::string ToNagios() const;
  std::string ToJson() const;
  std::string ToPrometheus() const;

  std::string cluster;  // may be unknown
  std::string summary;
  std::vector<Problem> problems;
  std::vector<Figure> figures;
};

}  // namespace quern::tools

#endif  // QUERN_TOOLS_OPERATE_VERDICT_H_
