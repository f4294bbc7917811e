#include "control_plane/source_options.h"

#include <algorithm>
#include <cstdlib>
#include <string>

#include "options/address_option.h"
#include "options/control_plane_url.h"
#include "options/origins.h"
#include "quern/remoting/internal/address.h"
#include "quern/support/ip_address.h"
#include "quern/support/url.h"

namespace quern::internal {
namespace {

// Replaces the files of the datacenter's control plane by those that are given for the global one.
void UseGlobalFiles(const ClusterNodeOptions& options, ControlPlaneFiles& files) {
  if (!options.global_control_plane_ca_file.empty()) {
    files.ca = options.global_control_plane_ca_file;
  }
  if (!options.global_control_plane_certificate_file.empty() ||
      !options.global_control_plane_private_key_file.empty()) {
    files.certificate = options.global_control_plane_certificate_file;
    files.private_key = options.global_control_plane_private_key_file;
  }
  const bool url_has_credentials = options.global_control_plane.find('@') != std::string::npos;
  if (!options.global_control_plane_credentials_file.empty() || url_has_credentials) {
    files.credentials = options.global_control_plane_credentials_file;
  }
}

// No client can be set up for a port that the kernel picks on loopback, so that serves a test or a tool.
bool HasServicePort(const HttpOptions& http) {
  if (http.listen.empty() || http.expose.empty()) return false;
  const StatusOr<remoting::Address> address =
      remoting::Address::Parse(CompleteAddress("", http.listen).value_or(""));
  return !address.ok() || address->kind == remoting::Address::Kind::kUnix ||
         !address->IsLoopback() || address->port != 0;
}

bool IsBeyondLoopback(const std::string& listen) {
  if (listen.empty()) return false;
  const StatusOr<remoting::Address> address =
      remoting::Address::Parse(CompleteAddress("", listen).value_or(""));
  return address.ok() && address->kind != remoting::Address::Kind::kUnix && !address->IsLoopback();
}

bool NamesOtherMachine(const std::string& store) {
  using Kind = ControlPlaneUrl::Kind;
  const StatusOr<ControlPlaneUrl> url = ParseControlPlaneUrl("", store);
  if (!url.ok() || (url->kind != Kind::kNats && url->kind != Kind::kEtcd)) return false;
  return std::ranges::any_of(support::SplitUrlList(support::RemoveSecrets(url->address)),
                             [](const std::string& server) {
                               return !support::IsLoopbackHost(support::Url::Split(server).host);
                             });
}

bool SpansMachines(const ClusterNodeOptions& options) {
  return IsBeyondLoopback(options.listen) || IsBeyondLoopback(options.admin.listen) ||
         NamesOtherMachine(options.control_plane) ||
         NamesOtherMachine(options.global_control_plane) ||
         NamesOtherMachine(options.region_state_store);
}

bool IsService(const ClusterNodeOptions& options) {
  // NOLINTNEXTLINE(concurrency-mt-unsafe): Quern sets no variable
  const bool has_systemd = options.notify_systemd && std::getenv("NOTIFY_SOCKET") != nullptr;
  return (options.origins != nullptr && options.origins->has_command_line) ||
         !options.config_file.empty() || has_systemd || HasServicePort(options.http) ||
         SpansMachines(options);
}

// The check of a release saves nothing, and an old server has the same risk as one that does not sync.
bool TrustsNatsSync(const ClusterNodeOptions& options) {
  return options.nats_syncs_always || options.allow_unsynced_database ||
         options.allow_old_nats_server || options.check_release || !IsService(options);
}

}  // namespace

ControlPlaneSource::Options SourceOptionsOf(const ClusterNodeOptions& options, Logger& logger,
                                            NodeGuards& guards) {
  return {.option = "control_plane",
          .cluster = options.cluster,
          .datacenter = options.datacenter,
          .node = options.node,
          .data = options.data,
          .lease = options.lease,
          .timeout = options.join_timeout,
          .replicas = options.replicas,
          .logger = &logger,
          .files = {.ca = options.control_plane_ca_file,
                    .certificate = options.control_plane_certificate_file,
                    .private_key = options.control_plane_private_key_file,
                    .credentials = options.control_plane_credentials_file},
          .key_file = options.key_file,
          .insecure = options.insecure,
          .listen = options.listen,
          .recovers = options.recover_control_plane,
          .guards = &guards,
          .allows_old_server = options.allow_old_nats_server,
          .allows_memory = options.allow_memory_store || !IsService(options),
          .allows_clear_text = options.insecure || options.allow_clear_text_credentials,
          .trusts_nats_sync = TrustsNatsSync(options),
          .allows_old_etcd =
              options.allow_unsynced_database || options.check_release || !IsService(options)};
}

ControlPlaneSource::Options GlobalSourceOptionsOf(const ClusterNodeOptions& options, Logger& logger,
                                                  NodeGuards& guards) {
  ControlPlaneSource::Options global = SourceOptionsOf(options, logger, guards);
  global.option = "global_control_plane";
  global.datacenter.clear();
  if (options.global_control_plane_replicas != 0)
    global.replicas = options.global_control_plane_replicas;
  UseGlobalFiles(options, global.files);
  return global;
}

ControlPlaneSource::Options RegionSourceOptionsOf(const ClusterNodeOptions& options,
                                                  ControlPlaneSource::Options global) {
  global.option = "region_state_store";
  global.region = options.region;
  if (options.region_state_store.find('@') != std::string::npos) global.files.credentials.clear();
  return global;
}

}  // namespace quern::internal
