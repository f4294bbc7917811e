#include "quern/support/cause.h"

#include <algorithm>
#include <string>
#include <string_view>

#include <absl/strings/cord.h>

namespace quern::support {
namespace {

using quern::internal::kCausePayload;

// Without this, a node of f4bfc071 would derive causes from the text of the error.
constexpr std::string_view kNoCauses = "none";

}  // namespace

std::string CausesToWire(const Status& status) {
  const auto causes = status.GetPayload(kCausePayload);
  if (!causes.has_value()) return std::string(status.ok() ? "" : kNoCauses);
  std::string lines(*causes);
  if (lines.size() <= kWireCausesBytesMax) return lines;
  return lines.substr(0, std::min(lines.rfind('\n', kWireCausesBytesMax), kWireCausesBytesMax));
}

Status WithWireCauses(Status status, std::string_view wire) {
  if (!wire.empty() && wire != kNoCauses && wire.size() <= kWireCausesBytesMax)
    status.SetPayload(kCausePayload, absl::Cord(std::string(wire)));
  return status;
}

}  // namespace quern::support
