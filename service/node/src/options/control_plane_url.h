// Parses the URL of a control plane.
//
//   ParseControlPlaneUrl("control_plane (QUERN_CONTROL_PLANE)", "NATS://u:p@a/, b:4223")
//       -> {kNats, "nats://u:p@a/,b:4223"}
//
// A pure function.

#ifndef QUERN_NODE_SRC_OPTIONS_CONTROL_PLANE_URL_H_
#define QUERN_NODE_SRC_OPTIONS_CONTROL_PLANE_URL_H_

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "quern/runtime/status.h"

namespace quern::internal {

struct ControlPlaneUrl {
  enum class Kind : uint8_t { kEmbedded, kLocal, kNats, kEtcd, kMembers };

  Kind kind = Kind::kEmbedded;
  // kLocal: folder or empty; kNats, kEtcd: the url, with credentials; kMembers: the list
  std::string address;
};

struct ControlPlaneScheme {
  std::string_view name;
  ControlPlaneUrl::Kind kind;  // OpenControlPlane() does not compile without a case for it
  bool names_servers = false;  // the provider gets the whole URL, which may have credentials
};

inline constexpr auto kControlPlaneSchemes = std::to_array<ControlPlaneScheme>({
    {"embedded", ControlPlaneUrl::Kind::kEmbedded},
    {"local", ControlPlaneUrl::Kind::kLocal},
    {"members", ControlPlaneUrl::Kind::kMembers},
    {"nats", ControlPlaneUrl::Kind::kNats, true},
    {"tls", ControlPlaneUrl::Kind::kNats, true},
    {"etcd", ControlPlaneUrl::Kind::kEtcd, true},
    {"etcds", ControlPlaneUrl::Kind::kEtcd, true},
});

// One form of each kind, for errors and --help.
inline constexpr std::string_view kControlPlaneForms =
    "embedded, local, members://HOST,HOST,HOST, nats://HOST:PORT or etcd://HOST:PORT";

// Returns INVALID_ARGUMENT if `text` is malformed. The message begins with `option`, says what to
// write instead, and never shows credentials.
StatusOr<ControlPlaneUrl> ParseControlPlaneUrl(const std::string& option, std::string_view text);

// Returns true for the URL of PostgreSQL.
bool IsDatabaseUrl(std::string_view text);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_OPTIONS_CONTROL_PLANE_URL_H_
