// The table of the settings of one node: those of its program, and then AllSettings(). Immutable.

#ifndef QUERN_NODE_SRC_OPTIONS_NODE_SETTINGS_H_
#define QUERN_NODE_SRC_OPTIONS_NODE_SETTINGS_H_

#include <span>
#include <string>
#include <vector>

#include "options/setting.h"
#include "quern/runtime/status.h"

namespace quern::internal {

// The keys of a program's settings begin with this, so that no later version of Quern can take one.
inline constexpr std::string_view kAppPrefix = "app.";

class NodeSettings {
 public:
  // The rows refer to `options.app_settings`, which must outlive them.
  explicit NodeSettings(const ClusterNodeOptions& options);
  NodeSettings(const NodeSettings&) = delete;
  NodeSettings& operator=(const NodeSettings&) = delete;

  // Returns INVALID_ARGUMENT if the program has declared a setting wrongly. Its variable must then not
  // be used.
  Status Check() const;

  std::span<const Setting> rows() const { return rows_; }

 private:
  std::vector<std::string> keys_;
  std::vector<Setting> rows_;
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_OPTIONS_NODE_SETTINGS_H_
