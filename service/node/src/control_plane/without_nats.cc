#include "control_plane/control_plane_source.h"
#include "control_plane/members.h"
#include "options/environment.h"

namespace quern::internal {
namespace {

Status WithoutNats(const ControlPlaneSource::Options& options) {
  return absl::FailedPreconditionError(
      OptionName(options.option) +
      ": this Quern was built without NATS: use embedded, or build it with "
      "QUERN_BUILD_NATS=ON");
}

}  // namespace

StatusOr<std::unique_ptr<ControlPlaneSource>> OpenLocal(std::string,
                                                        ControlPlaneSource::Options options) {
  return WithoutNats(options);
}

StatusOr<std::unique_ptr<ControlPlaneSource>> OpenNats(const std::string&,
                                                       ControlPlaneSource::Options options) {
  return WithoutNats(options);
}

Status CheckMembersList(const std::string&) { return absl::OkStatus(); }

StatusOr<std::unique_ptr<ControlPlaneSource>> OpenMembers(const std::string&,
                                                          ControlPlaneSource::Options options) {
  return WithoutNats(options);
}

}  // namespace quern::internal
