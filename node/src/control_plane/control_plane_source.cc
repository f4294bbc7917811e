#include "control_plane/control_plane_source.h"

#include <utility>

namespace quern::internal {

StatusOr<std::unique_ptr<ControlPlaneSource>> OpenControlPlane(
    const ControlPlaneUrl& url, ControlPlaneSource::Options options) {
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

}  // namespace quern::internal
