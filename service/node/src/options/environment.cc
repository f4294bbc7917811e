#include "options/environment.h"

#include <algorithm>
#include <string_view>

#include <absl/strings/ascii.h>

#include "options/node_settings.h"
#include "options/setting.h"
#include "options/shown_text.h"
#include "options/values.h"

namespace quern::internal {
namespace {

constexpr std::string_view kPrefix = "QUERN_";

// Variables that other parts of the project read.
constexpr std::string_view kOthers[] = {"NATS_SERVER"};

// Kubernetes sets variables of this form for each service, including one named "quern"
// (https://kubernetes.io/docs/concepts/services-networking/service/#environment-variables).
bool NamesAService(std::string_view name) {
  return name.find("SERVICE_") != std::string_view::npos || name.ends_with("PORT") ||
         name.find("PORT_") != std::string_view::npos;
}

// Removes surrounding spaces and one pair of quotes, which files of variables leave around values.
std::string_view Trim(std::string_view value) {
  value = TrimSpace(value);
  const bool quoted = value.size() >= 2 && value.front() == value.back() &&
                      (value.front() == '"' || value.front() == '\'');
  return quoted ? value.substr(1, value.size() - 2) : value;
}

}  // namespace

StatusOr<AppliedVariables> ApplyEnvironment(const char* const* environment,
                                            ClusterNodeOptions& options) {
  const NodeSettings table(options);
  AppliedVariables applied;
  for (; *environment != nullptr; ++environment) {
    const std::string_view entry = *environment;
    if (!entry.starts_with(kPrefix)) continue;
    const std::string variable(entry.substr(0, entry.find('=')));
    const std::string_view name = std::string_view(variable).substr(kPrefix.size());
    const std::string_view value = Trim(entry.substr(std::min(variable.size() + 1, entry.size())));
    if (const Setting* setting = FindSetting(name, table.rows())) {
      if (value.empty()) continue;
      if (!setting->Set({std::string(value)}, options)) {
        return absl::InvalidArgumentError(variable + " is " + Quoted(value) + ": write " +
                                          std::string(setting->access.type.advice));
      }
      applied.set.push_back(variable);
    } else if (std::ranges::find(kOthers, name) == std::end(kOthers) && !NamesAService(name)) {
      if (const Setting* meant = MeantSetting(name, table.rows())) {
        return absl::InvalidArgumentError(Printable(variable) +
                                          " is set, but there is no such variable: did you mean " +
                                          meant->variable() + "?");
      }
      applied.unknown.push_back(variable);
    }
  }
  return applied;
}

const Setting* SettingOfVariable(std::string_view variable, std::span<const Setting> table) {
  return FindSetting(variable.substr(kPrefix.size()), table);
}

std::string OptionName(std::string_view option) {
  return std::string(option) + " (" + std::string(kPrefix) +
         absl::AsciiStrToUpper(PlainName(option)) + ")";
}

}  // namespace quern::internal
