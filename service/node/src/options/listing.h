// Lists the values of all settings without their secrets. Pure functions.

#ifndef QUERN_NODE_SRC_OPTIONS_LISTING_H_
#define QUERN_NODE_SRC_OPTIONS_LISTING_H_

#include <string>
#include <vector>

#include "options/setting.h"
#include "options/settings.h"
#include "quern/admin/server.h"

namespace quern::internal {

// Returns one row per setting, with the values that a node uses. An origin is "default", "program",
// "quern.toml:3", "QUERN_LEASE" or "--lease".
std::vector<admin::Setting> SettingRows(const Settings& settings);

// Returns a value as a variable would give it, with "***" for secrets.
std::string ShownValue(const Setting& setting, const ClusterNodeOptions& options);

// Returns a configuration file that sets these options, with their origins as comments. Secrets are left
// out. A value that only a program can set stands in a comment.
std::string ToToml(const ClusterNodeOptions& options);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_OPTIONS_LISTING_H_
