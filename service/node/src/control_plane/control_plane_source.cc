#include "control_plane/control_plane_source.h"

#include <filesystem>
#include <utility>

#include "options/environment.h"
#include "quern/support/private_files.h"

namespace quern::internal {

StatusOr<std::unique_ptr<ControlPlaneSource>> OpenControlPlane(
    const ControlPlaneUrl& url, ControlPlaneSource::Options options) {
  if (const Status closed = support::ProtectDataFolder(options.data); !closed.ok())
    return Status(closed.code(), OptionName("data") + ": " + std::string(closed.message()));
  switch (url.kind) {
    case ControlPlaneUrl::Kind::kEmbedded:
      return OpenEmbedded(std::move(options));
    case ControlPlaneUrl::Kind::kLocal:
      return OpenLocal(url.address, std::move(options));
    case ControlPlaneUrl::Kind::kEtcd:
      return OpenEtcd(url.address, std::move(options));
    case ControlPlaneUrl::Kind::kMembers:
      return OpenMembers(url.address, std::move(options));
    case ControlPlaneUrl::Kind::kNats:
      break;
  }
  return OpenNats(url.address, std::move(options));
}

void WarnOfUnusedState(const ControlPlaneUrl& url, const std::string& data, Logger& logger) {
  const bool is_embedded = url.kind == ControlPlaneUrl::Kind::kEmbedded;
  const std::string unused = data + (is_embedded ? "/jetstream" : "/state.db");
  std::error_code ignored;
  if (data.empty() || !std::filesystem::exists(unused, ignored)) return;
  logger.Log(
      LogLevel::kWarn,
      "the data folder has grain state of another control plane, which this node does not read",
      {{"path", unused},
       {"advice", "copy the state (docs/use/state-stores.md), then move this away"}});
}

}  // namespace quern::internal
