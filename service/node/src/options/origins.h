// Remembers where the values of settings came from. Plain values and pure functions.

#ifndef QUERN_NODE_SRC_OPTIONS_ORIGINS_H_
#define QUERN_NODE_SRC_OPTIONS_ORIGINS_H_

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "options/setting.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/status.h"

namespace quern::internal {

struct SettingOrigin {
  enum class Layer : uint8_t { kFile, kVariable, kFlag };

  Layer layer = Layer::kFile;
  std::string name = {};     // "quern.toml:3", "QUERN_LEASE" or "--lease"
  std::string excerpt = {};  // kFile: the line with a caret
  SettingValue value = {};   // shows whether the program has changed the option since
};

struct SettingOrigins {
  // Notes the origin of the value that the setting has now.
  void Note(const Setting& setting, const ClusterNodeOptions& options, SettingOrigin origin);

  std::map<std::string, SettingOrigin, std::less<>> noted;  // by key
  // The values of the program's own settings before the first layer, by key.
  std::map<std::string, SettingValue, std::less<>> app_defaults;
  std::string file;                            // that has been applied
  std::vector<std::string> unknown_variables;  // begin with QUERN_ but have no meaning
  bool has_environment = false;                // the variables have been applied
  bool has_command_line = false;               // Configure() has made the options
};

// Returns "default", "program", or the name of the origin.
std::string OriginOf(const Setting& setting, const ClusterNodeOptions& options);

// Adds the place in the file, or the flag, to an error that begins with the name of an option as
// OptionName() writes it. Hides the secrets of that option's value.
Status WithOrigin(const Status& error, const ClusterNodeOptions& options);

// Logs the names of the file, the variables and the flags that have set options, without their values.
void LogOrigins(const ClusterNodeOptions& options, Logger& logger);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_OPTIONS_ORIGINS_H_
