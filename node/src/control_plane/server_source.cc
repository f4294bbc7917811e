#include "control_plane/server_source.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "options/environment.h"
#include "quern/cluster/control_plane_state_store.h"

namespace quern::internal {

StatusOr<StateStore*> ServerStates::Open(ControlPlaneSource& source,
                                         const ControlPlaneSource::Options& options) {
  if (states_ != nullptr) return states_.get();
  auto plane = source.Connect();
  if (!plane.ok()) return plane.status();
  auto io = remoting::AsioIo::Start({.name = "quern-state"});
  if (!io.ok()) return io.status();
  plane_ = *std::move(plane);
  io_ = *std::move(io);
  states_ = std::make_unique<cluster::ControlPlaneStateStore>(
      *plane_, *io_,
      cluster::ControlPlaneStateStoreOptions{.cluster = options.cluster, .writer = options.node});
  return states_.get();
}

Status WithOptionNames(const Status& error, const std::string& option) {
  constexpr std::string_view kProvidersOption = "the control plane's ";
  std::string text(error.message());
  if (!text.starts_with(kProvidersOption)) text = OptionName(option) + ": " + text;
  for (size_t at = 0; (at = text.find(kProvidersOption, at)) != std::string::npos;) {
    const size_t name = at + kProvidersOption.size();
    const size_t end =
        std::min(text.find_first_not_of("abcdefghijklmnopqrstuvwxyz_", name), text.size());
    const std::string here = OptionName(option + "_" + text.substr(name, end - name));
    text.replace(at, end - at, here);
    at += here.size();
  }
  return Status(error.code(), text);
}

}  // namespace quern::internal
