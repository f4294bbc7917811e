#include "options/listing.h"

#include <algorithm>

#include <absl/strings/match.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_replace.h>

#include "options/node_settings.h"
#include "options/origins.h"
#include "options/shown_text.h"
#include "quern/cluster/option_text.h"
#include "quern/support/url.h"

namespace quern::internal {
namespace {

constexpr size_t kCommentColumn = 48;
constexpr char kHiddenSecret[] = "***";

// Other values may contain an '@' with another meaning, such as the path of a systemd credential.
bool MayHaveSecrets(const Setting& setting, const std::string& text) {
  if (absl::StartsWithIgnoreCase(text, "local:")) return false;
  return setting.kind() == ValueKind::kUrl || absl::StrContains(text, "://");
}

std::string Joined(const SettingValue& value) {
  return value.items ? absl::StrJoin(*value.items, ",") : value.text;
}

std::string TomlString(const std::string& text) {
  return "\"" + Printable(absl::StrReplaceAll(text, {{"\\", "\\\\"}, {"\"", "\\\""}})) + "\"";
}

std::string TomlValue(const Setting& setting, const SettingValue& value) {
  if (value.items) {
    const auto add = [](std::string* out, const std::string& item) { *out += TomlString(item); };
    return "[" + absl::StrJoin(*value.items, ", ", add) + "]";
  }
  const bool is_bare =
      setting.kind() == ValueKind::kNumber || setting.kind() == ValueKind::kYesOrNo;
  return is_bare ? value.text : TomlString(value.text);
}

bool CanBeLoaded(const Setting& setting, const SettingValue& value) {
  const std::string text = Joined(value);
  ClusterNodeOptions scratch;
  return setting.key != kConfigKey && cluster::CheckText("", text).ok() &&
         text.find('\0') == text.npos && (setting.own != nullptr || setting.Set(value, scratch));
}

std::string TomlLine(const Setting& setting, const ClusterNodeOptions& options) {
  SettingValue value = setting.Get(options);
  std::string comment = OriginOf(setting, options);
  const bool hides = setting.is_secret() && !value.text.empty();
  if (hides) {
    value.text = kHiddenSecret;
    comment += ", a secret";
  } else if (MayHaveSecrets(setting, value.text) &&
             support::RemoveSecrets(value.text) != value.text) {
    value.text = support::RemoveSecrets(value.text);
    comment += ", without its secrets";
  }
  if (setting.own != nullptr && value.items) {
    for (std::string& item : *value.items) {
      if (MayHaveSecrets(setting, item)) item = support::RemoveSecrets(item);
    }
  }
  std::string line = std::string(!hides && CanBeLoaded(setting, value) ? "" : "# ") +
                     std::string(setting.key) + " = " + TomlValue(setting, value);
  line.resize(std::max(line.size() + 2, kCommentColumn), ' ');
  return line + "# " + comment + "\n";
}

}  // namespace

std::vector<admin::Setting> SettingRows(const Settings& settings) {
  std::vector<admin::Setting> rows;
  const NodeSettings table(settings.options);
  for (const Setting& setting : table.rows()) {
    rows.push_back({.key = std::string(setting.key),
                    .value = ShownValue(setting, settings.options),
                    .origin = settings.origins.at(rows.size())});
  }
  return rows;
}

std::string ShownValue(const Setting& setting, const ClusterNodeOptions& options) {
  const std::string text = Joined(setting.Get(options));
  if (setting.is_secret() && !text.empty()) return kHiddenSecret;
  return Printable(MayHaveSecrets(setting, text) ? support::HideSecrets(text) : text);
}

std::string ToToml(const ClusterNodeOptions& options) {
  std::string toml;
  const NodeSettings table(options);
  for (const Setting& setting : table.rows()) {
    if (!setting.group.empty())
      toml += (toml.empty() ? "# " : "\n# ") + std::string(setting.group) + "\n";
    toml += TomlLine(setting, options);
  }
  return toml;
}

}  // namespace quern::internal
