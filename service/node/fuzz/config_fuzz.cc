#include "config_fuzz.h"

#include <algorithm>
#include <string>

#include "options/config_file.h"
#include "options/data_folder.h"
#include "options/listing.h"
#include "options/settings.h"
#include "quern/runtime/check.h"

namespace quern::internal {
namespace {

Status Load(std::string_view bytes, ClusterNodeOptions& options) {
  SettingOrigins origins;
  return ApplyConfigFile("fuzz.toml", bytes, options, origins);
}

void CheckPrintable(const Status& status) {
  const auto is_control = [](unsigned char c) { return c < ' ' && c != '\n'; };
  QUERN_CHECK(std::ranges::none_of(status.message(), is_control));
}

void FuzzValues(std::string_view input) {
  ClusterNodeOptions options;
  ClusterNodeOptions again;
  for (const Setting& setting : AllSettings()) {
    if (!setting.access.set({std::string(input)}, options)) continue;
    const SettingValue value = setting.access.get(options);
    QUERN_CHECK(setting.access.set(value, again) && setting.access.get(again) == value);
  }
  CheckPrintable(CheckEachValue(options));
  const Status loaded = Load(ToToml(options), again);
  CheckPrintable(loaded);
  const bool is_refused_path = !ExpandDataFolder(std::string(input)).ok();  // such as "~ann"
  QUERN_CHECK(loaded.ok() || absl::IsUnimplemented(loaded) || is_refused_path);
}

}  // namespace

bool FuzzConfig(std::string_view input) {
  FuzzValues(input);
  ClusterNodeOptions options;
  const Status loaded = Load(input, options);
  CheckPrintable(loaded);
  return loaded.ok();
}

}  // namespace quern::internal
