#include "options/origins.h"

#include <map>
#include <utility>
#include <vector>

#include <absl/strings/str_join.h>
#include <absl/strings/str_replace.h>

#include "options/node_settings.h"
#include "options/shown_text.h"
#include "options/values.h"
#include "quern/cluster_node.h"
#include "quern/support/url.h"

namespace quern::internal {
namespace {

using Layer = SettingOrigin::Layer;

// Returns null if the value is the program's or the default.
const SettingOrigin* NotedOrigin(const Setting& setting, const ClusterNodeOptions& options) {
  if (options.origins == nullptr) return nullptr;
  const auto noted = options.origins->noted.find(setting.key);
  if (noted == options.origins->noted.end()) return nullptr;
  return noted->second.value == setting.Get(options) ? &noted->second : nullptr;
}

// Returns the setting of a message such as "lease (QUERN_LEASE): ..", or null.
const Setting* SubjectOf(std::string_view message) {
  constexpr std::string_view kBefore = " (QUERN_";
  message.remove_prefix(std::min(message.find(' '), message.size()));
  if (!message.starts_with(kBefore)) return nullptr;
  message.remove_prefix(kBefore.size());
  return FindSetting(message.substr(0, message.find(')')));
}

}  // namespace

void SettingOrigins::Note(const Setting& setting, const ClusterNodeOptions& options,
                          SettingOrigin origin) {
  origin.value = setting.Get(options);
  noted[std::string(setting.key)] = std::move(origin);
}

std::string OriginOf(const Setting& setting, const ClusterNodeOptions& options) {
  if (const SettingOrigin* origin = NotedOrigin(setting, options)) return origin->name;
  SettingValue initial = setting.Get(ClusterNodeOptions());
  if (options.origins != nullptr) {
    const auto own = options.origins->app_defaults.find(setting.key);
    if (own != options.origins->app_defaults.end()) initial = own->second;
  }
  return setting.Get(options) == initial ? "default" : "program";
}

Status WithOrigin(const Status& error, const ClusterNodeOptions& options) {
  std::string message(error.message());
  const Setting* setting = SubjectOf(message);
  if (setting == nullptr) return error;
  const std::string value(TrimSpace(setting->Get(options).text));
  const std::string hidden = support::HideSecrets(value);
  if (hidden != value) message = absl::StrReplaceAll(message, {{value, hidden}});
  message = Printable(message);
  if (const SettingOrigin* origin = NotedOrigin(*setting, options)) {
    if (origin->layer == Layer::kFile) message = origin->name + ": " + message + origin->excerpt;
    if (origin->layer == Layer::kFlag) message = origin->name + ": " + message;
  }
  return Status(error.code(), message);
}

void LogOrigins(const ClusterNodeOptions& options, Logger& logger) {
  if (options.origins == nullptr) return;
  std::map<Layer, std::vector<std::string>> names;
  const NodeSettings table(options);
  for (const Setting& setting : table.rows()) {
    const SettingOrigin* origin = NotedOrigin(setting, options);
    if (origin == nullptr) continue;
    names[origin->layer].emplace_back(origin->layer == Layer::kFile ? setting.key : origin->name);
  }
  for (const auto& [layer, of_layer] : names) {
    const std::string list = absl::StrJoin(of_layer, ",");
    if (layer == Layer::kVariable) {
      logger.Log(LogLevel::kInfo, "the environment sets options", {{"variables", list}});
    } else if (layer == Layer::kFlag) {
      logger.Log(LogLevel::kInfo, "flags set options", {{"flags", list}});
    } else {
      logger.Log(LogLevel::kInfo, "a file sets options",
                 {{"file", options.origins->file}, {"keys", list}});
    }
  }
  for (const std::string& name : options.origins->unknown_variables) {
    logger.Log(LogLevel::kWarn, "an environment variable is unknown and has no effect",
               {{"variable", name}});
  }
}

}  // namespace quern::internal
