#include "quern/gossip/timing.h"

#include <string>
#include <tuple>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>

namespace quern::gossip {

using std::chrono::hours;
using std::chrono::milliseconds;
using std::chrono::seconds;

Timing Timing::Local() {
  return {.probe_interval = milliseconds(200),
          .probe_timeout = milliseconds(100),
          .gossip_interval = milliseconds(50),
          .sync_interval = seconds(5),
          .call_timeout = seconds(2)};
}

Timing Timing::Lan() { return {}; }

Timing Timing::Wan() {
  return {.probe_interval = seconds(5),
          .probe_timeout = seconds(3),
          .suspicion_factor = 6,
          .gossip_interval = milliseconds(500),
          .gossip_fanout = 4,
          .sync_interval = seconds(60),
          .call_timeout = seconds(10),
          .leave_timeout = seconds(5),
          .broadcast_retention = seconds(120)};
}

StatusOr<Timing> Timing::Profile(std::string_view name) {
  std::string word = absl::AsciiStrToLower(std::string(name));
  absl::StripAsciiWhitespace(&word);
  if (word == "local") return Local();
  if (word == "lan") return Lan();
  if (word == "wan") return Wan();
  return absl::InvalidArgumentError(
      absl::StrCat("there is no timing profile \"", word, "\": write local, lan or wan"));
}

Status Timing::Validate() const {
  const auto invalid = [](const auto&... parts) {
    return absl::InvalidArgumentError(absl::StrCat("timing.", parts...));
  };
  for (const auto& [name, value] :
       {std::pair("probe_interval", probe_interval), std::pair("probe_timeout", probe_timeout),
        std::pair("gossip_interval", gossip_interval), std::pair("sync_interval", sync_interval),
        std::pair("call_timeout", call_timeout), std::pair("leave_timeout", leave_timeout),
        std::pair("reconnect_min", reconnect_min), std::pair("reconnect_max", reconnect_max),
        std::pair("broadcast_retention", broadcast_retention)}) {
    if (value < milliseconds(1) || value > hours(24)) {
      return invalid(name, " must be between 1 ms and 24 h");
    }
  }
  for (const auto& [name, value, least] :
       {std::tuple("indirect_probes", indirect_probes, 0),
        std::tuple("suspicion_factor", suspicion_factor, 1),
        std::tuple("suspicion_max_factor", suspicion_max_factor, 1),
        std::tuple("suspicion_confirmations", suspicion_confirmations, 0),
        std::tuple("gossip_fanout", gossip_fanout, 1),
        std::tuple("retransmit_factor", retransmit_factor, 1)}) {
    if (value < least || value > 64) {
      return invalid(name, " is ", value, ", and must be between ", least, " and 64");
    }
  }
  if (probe_timeout >= probe_interval) {
    return invalid("probe_timeout must be below probe_interval: indirect probes need the rest");
  }
  if (reconnect_max < reconnect_min) return invalid("reconnect_max is below reconnect_min");
  if (metadata_delay < Duration::zero() || metadata_delay > hours(24)) {
    return invalid("metadata_delay must be between 0 and 24 h");
  }
  if (failed_retention < seconds(1)) return invalid("failed_retention must be at least 1 s");
  if (left_retention < seconds(1)) return invalid("left_retention must be at least 1 s");
  return absl::OkStatus();
}

}  // namespace quern::gossip
