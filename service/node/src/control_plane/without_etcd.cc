#include "control_plane/control_plane_source.h"
#include "options/environment.h"

namespace quern::internal {

StatusOr<std::unique_ptr<ControlPlaneSource>> OpenEtcd(const std::string&,
                                                       ControlPlaneSource::Options options) {
  return absl::FailedPreconditionError(
      OptionName(options.option) +
      ": this Quern was built without etcd: install libnghttp2 and build it with "
      "QUERN_BUILD_ETCD=ON");
}

}  // namespace quern::internal
