// The logger of a ClusterNode and its levels. Thread-safe.

#ifndef QUERN_NODE_SRC_TELEMETRY_NODE_LOG_H_
#define QUERN_NODE_SRC_TELEMETRY_NODE_LOG_H_

#include <memory>
#include <string>
#include <vector>

#include "quern/cluster_node.h"
#include "quern/runtime/log_levels.h"

namespace quern::internal {

class NodeLog {
 public:
  // Uses the program's logger if the options have one, and otherwise standard error.
  explicit NodeLog(const ClusterNodeOptions& options);

  Logger& logger() const { return levels_->logger(); }

  // Applies ClusterNodeOptions::log_levels. A level that the program's logger would not write causes
  // only a warning.
  //   INVALID_ARGUMENT  An entry is wrong; the message names the option and its variable.
  Status SetLevels(const std::vector<std::string>& entries) const;

  // Makes a System use this logger and these levels. This object must outlive that System.
  void GiveTo(SystemOptions& options) const;

 private:
  std::unique_ptr<Logger> standard_error_;
  std::shared_ptr<LogLevels> levels_;  // shared with the System
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_TELEMETRY_NODE_LOG_H_
