#include "options/node_settings.h"

#include <algorithm>

#include <absl/strings/ascii.h>

#include "options/program_variable.h"
#include "options/shown_text.h"
#include "quern/cluster_node.h"

namespace quern::internal {
namespace {

bool IsSettingName(std::string_view name) {
  const auto is_allowed = [](char c) {
    return absl::ascii_isalnum(c) || c == '_' || c == '-' || c == '.';
  };
  return !name.empty() && std::ranges::all_of(name, is_allowed) && !name.starts_with('.') &&
         !name.ends_with('.') && name.find("..") == name.npos;
}

// Returns the mistake in the declaration of `row`, or "".
std::string_view MistakeOf(const Setting& row, std::span<const Setting> rows) {
  const AppSetting& own = *row.own;
  if (!IsSettingName(own.name)) return "needs a name of letters, digits and '_'";
  if (std::visit([](const auto* variable) { return variable == nullptr; }, own.value)) {
    return "has no variable";
  }
  if (own.secret && !std::holds_alternative<std::string*>(own.value)) {
    return "is secret, so its variable must be a std::string";
  }
  if (FindSetting(row.key) != nullptr) return "is the option app_version: set that one";
  for (const Setting& other : rows) {
    if (&other != &row && PlainName(other.key) == PlainName(row.key)) return "is declared twice";
    if (other.key.starts_with(std::string(row.key) + ".")) return "is also the table of another";
  }
  return {};
}

}  // namespace

NodeSettings::NodeSettings(const ClusterNodeOptions& options) {
  keys_.reserve(options.app_settings.size());  // so that no key moves
  for (const AppSetting& own : options.app_settings) {
    rows_.push_back({.key = keys_.emplace_back(std::string(kAppPrefix) + own.name),
                     .access = {TypeOfVariable(own.value), nullptr, nullptr},
                     .help = own.help,
                     .group = rows_.empty() ? "Application" : "",
                     .own = &own});
  }
  rows_.insert(rows_.end(), AllSettings().begin(), AllSettings().end());
}

Status NodeSettings::Check() const {
  for (const Setting& row : rows().first(keys_.size())) {
    const std::string_view mistake = MistakeOf(row, rows_);
    if (mistake.empty()) continue;
    return absl::InvalidArgumentError("app_settings: the setting " + Quoted(row.own->name) + " " +
                                      std::string(mistake));
  }
  return absl::OkStatus();
}

}  // namespace quern::internal
