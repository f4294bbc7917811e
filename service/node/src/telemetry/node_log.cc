#include "telemetry/node_log.h"

#include <string_view>

#include <absl/strings/str_cat.h>

#include "options/environment.h"

namespace quern::internal {
namespace {

Status SetLevel(std::string_view entry, LogLevels& levels) {
  const size_t equals = entry.rfind('=');
  if (equals == entry.npos) {
    return absl::InvalidArgumentError("each entry must be KIND=LEVEL, such as cart=debug");
  }
  const StatusOr<LogLevel> level = ParseLogLevel(entry.substr(equals + 1));
  return level.ok() ? levels.Set(entry.substr(0, equals), *level) : level.status();
}

}  // namespace

NodeLog::NodeLog(const ClusterNodeOptions& options) {
  Logger* const own = options.system.logger;
  LogLevels* const given = options.system.extensions.Find<LogLevels>();
  if (given != nullptr && (own == nullptr || given->StandsFor(own))) {
    // Extensions hands out no shared_ptr, so a copy of them keeps the object alive.
    levels_ = {std::make_shared<Extensions>(options.system.extensions), given};
  } else if (own != nullptr) {
    levels_ = std::make_shared<LogLevels>(*own, std::nullopt);
  } else {
    standard_error_ =
        StderrLogger(options.node, LogLevel::kTrace, options.log_format, SystemClock());
    levels_ = std::make_shared<LogLevels>(*standard_error_, options.log);
  }
}

Status NodeLog::SetLevels(const std::vector<std::string>& entries) const {
  for (const std::string& entry : entries) {
    const Status set = SetLevel(entry, *levels_);
    if (absl::IsFailedPrecondition(set)) {
      logger().Log(LogLevel::kWarn, "the log level of a kind has no effect",
                   {{"entry", entry}, {"why", std::string(set.message())}});
    } else if (!set.ok()) {
      return absl::InvalidArgumentError(
          absl::StrCat(OptionName("log_levels"), ": ", set.message()));
    }
  }
  return absl::OkStatus();
}

void NodeLog::GiveTo(SystemOptions& options) const {
  options.logger = &logger();
  options.extensions.Add(levels_);
}

}  // namespace quern::internal
