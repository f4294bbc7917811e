#include "nats_server_diagnosis.h"

#include <absl/strings/match.h>

namespace quern::cluster {

Status DiagnoseNatsServer(const std::vector<std::string>& lines, const std::string& ended,
                          uint16_t port, const std::string& folder) {
  std::string last_words;
  for (const std::string& line : lines) {
    if (absl::StrContains(line, "address already in use")) {
      const bool for_routes = absl::StrContains(line, "router port");
      return absl::AlreadyExistsError("nats-server: port " +
                                      std::to_string(port + (for_routes ? 1 : 0)) +
                                      " is taken: stop what listens there or choose another port");
    }
    if (absl::StrContains(line, "cannot assign requested address")) {
      return absl::FailedPreconditionError(
          "nats-server: its host is no address of this machine: correct it, or listen on 0.0.0.0");
    }
    if (absl::StrContains(line, "no space left") ||
        absl::StrContains(line, "insufficient storage")) {
      return absl::ResourceExhaustedError("nats-server: no space for its data in " + folder +
                                          ": free some or choose another folder");
    }
    if (absl::StrContains(line, "permission denied") ||
        absl::StrContains(line, "could not create storage")) {
      return absl::PermissionDeniedError("nats-server: cannot write in " + folder +
                                         ": make it writable or choose another folder");
    }
    if (absl::StrContains(line, "[FTL]") || absl::StrContains(line, "[ERR]") ||
        last_words.empty()) {
      last_words = line;
    }
  }
  return absl::UnavailableError("nats-server ended (" + ended + ") before it was ready: " +
                                (last_words.empty() ? "it said nothing" : last_words));
}

}  // namespace quern::cluster
