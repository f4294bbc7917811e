#include "options/settings.h"

#include <unistd.h>

#include <algorithm>
#include <utility>

#include "options/address_option.h"
#include "options/default_name.h"
#include "options/layers.h"
#include "options/node_settings.h"
#include "options/option_errors.h"
#include "options/origins.h"
#include "options/values.h"
#include "quern/cluster/limits.h"
#include "quern/cluster/option_text.h"
#include "quern/cluster/option_timeout.h"
#include "quern/support/ip_address.h"
#include "quern/support/url.h"

namespace quern::internal {
namespace {

Status Missing(const char* option, const char* advice) {
  return absl::InvalidArgumentError(OptionName(option) + " is missing: " + advice);
}

// The exporter checks the rest of the URL when it starts.
Status CheckOtlpScheme(const std::string& endpoint) {
  const std::string scheme = support::Url::Split(TrimSpace(endpoint)).scheme;
  if (scheme.empty() || scheme == "http" || scheme == "https") return absl::OkStatus();
  return absl::InvalidArgumentError(
      OptionName("otlp_endpoint") +
      ": spans are sent by OTLP/HTTP, so the scheme must be http or https; write a URL such as "
      "http://localhost:4318");
}

template <typename Text>
Status Invalid(const char* option, const Text& why) {
  return absl::InvalidArgumentError(OptionName(option) + ": " + std::string(why));
}

Status CheckDatacenter(const ClusterNodeOptions& options) {
  if (options.datacenter.empty() && !options.global_control_plane.empty()) {
    return Missing("datacenter", "name this datacenter, or leave out the global control plane");
  }
  if (!options.datacenter.empty() && options.global_control_plane.empty()) {
    return Missing("global_control_plane", "datacenters find each other there");
  }
  if (options.datacenter.empty() && !options.global_state_store.empty()) {
    return Missing("datacenter",
                   "name this datacenter, or set state_store instead of the global one");
  }
  if (!options.region_state_store.empty()) {
    if (options.datacenter.empty())
      return Missing("datacenter", "only datacenters have a store per region");
    if (options.region.empty())
      return Missing("region", "the datacenters of one region share its store");
    if (options.home == nullptr) {
      return Invalid("region_state_store",
                     "the program has no home rule, which says in which region each grain stays: "
                     "set ClusterNodeOptions::home");
    }
  }
  if (options.gateway_weight < 0) return Invalid("gateway_weight", "it is negative");
  if (options.failover_after < Duration::zero()) return Invalid("failover_after", "it is negative");
  if (options.system.final_level > options.final_level && options.final_level >= 0) {
    return Invalid(
        "final_level",
        "set it instead of system.final_level, which is only for a System outside a cluster");
  }
  if (options.final_level < 0 ||
      std::cmp_greater(options.final_level, cluster::kProtocolLevelMax)) {
    return Invalid("final_level", "this version speaks the protocol levels up to " +
                                      std::to_string(cluster::kProtocolLevelMax));
  }
  return cluster::CheckTimeout(OptionName("mirror_every"), options.mirror_every);
}

// The message leaves the value out, which may have a password in any form.
Status CheckStateStore(const char* option, const std::string& url,
                       const ClusterNodeOptions& options) {
  if (url.empty()) return absl::OkStatus();
  if (!IsDatabaseUrl(url)) {
    return Invalid(option, "write postgres://USER@HOST/DATABASE; for SQLite, set the option data");
  }
  if (options.system.state_store == nullptr) return absl::OkStatus();
  return Invalid(option, "the program has a state store of its own (system.state_store)");
}

Status CheckRegionStore(const ClusterNodeOptions& options) {
  const std::string& url = options.region_state_store;
  if (url.empty() || IsDatabaseUrl(url)) return CheckStateStore("region_state_store", url, options);
  if (options.system.state_store != nullptr)
    return Invalid("region_state_store",
                   "the program has a state store of its own (system.state_store)");
  const StatusOr<ControlPlaneUrl> plane = ParseControlPlaneUrl("", url);
  if (plane.ok() && plane->kind == ControlPlaneUrl::Kind::kNats) return absl::OkStatus();
  return Invalid("region_state_store",
                 "write nats://HOST:PORT, tls://HOST:PORT or postgres://USER@HOST/DATABASE");
}

Status CheckLabels(const char* option, const std::vector<std::string>& labels) {
  Status valid;
  for (const std::string& label : labels) {
    valid.Update(cluster::CheckText(OptionName(option), label));
    if (const size_t equals = label.find('='); equals != 0 && equals != std::string::npos) continue;
    valid.Update(absl::InvalidArgumentError(OptionName(option) + ": \"" + label +
                                            "\" is not of the form key=value"));
  }
  return valid;
}

Status CheckNames(const ClusterNodeOptions& options) {
  Status valid = cluster::CheckName(OptionName("cluster"), options.cluster);
  valid.Update(cluster::CheckName(OptionName("node"), options.node));
  valid.Update(cluster::CheckName(OptionName("datacenter"), options.datacenter));
  valid.Update(cluster::CheckText(OptionName("region"), options.region));
  valid.Update(cluster::CheckText(OptionName("zone"), options.zone));
  valid.Update(cluster::CheckText(OptionName("app_version"), options.app_version));
  for (const std::string& role : options.roles) {
    valid.Update(cluster::CheckText(OptionName("roles"), role));
  }
  for (const std::string& name : options.successors) {
    valid.Update(cluster::CheckName(OptionName("successors"), name));
  }
  valid.Update(CheckLabels("labels", options.labels));
  valid.Update(CheckLabels("datacenter_labels", options.datacenter_labels));
  return valid;
}

// Validates the options of the wire, and adds the variable to the name that begins the error.
Status CheckWire(const remoting::WireOptions& wire) {
  constexpr std::string_view kWirePrefix = "wire.";
  Status valid = wire.Validate();
  const std::string option = LeadingOption(valid);
  if (!option.starts_with(kWirePrefix) || option.starts_with("wire.compressors")) return valid;
  return WithLeadingOption(
      valid, std::string(kWirePrefix) + OptionName(option.substr(kWirePrefix.size())));
}

StatusOr<std::vector<remoting::ClientRule>> ClientRulesOf(const ClusterNodeOptions& options) {
  std::vector<remoting::ClientRule> rules;
  for (const std::string& text : options.client_rules) {
    auto rule = remoting::ClientRule::Parse(text);
    if (!rule.ok()) return Invalid("client_rules", rule.status().message());
    rules.push_back(*std::move(rule));
  }
  return rules;
}

StatusOr<ControlPlaneUrl> GlobalUrlOf(const ClusterNodeOptions& options) {
  if (options.global_control_plane.empty()) return ControlPlaneUrl();
  auto url = ParseControlPlaneUrl(OptionName("global_control_plane"), options.global_control_plane);
  if (!url.ok() || url->kind != ControlPlaneUrl::Kind::kMembers) return url;
  return Invalid("global_control_plane",
                 "members:// serves one datacenter: name nats:// or etcd://");
}

Status CheckLease(Duration lease, Duration outage_max, const char* option) {
  const Status valid = LeaseOf(lease, outage_max).Validate();
  return valid.ok() ? valid : Invalid(option, valid.message());
}

Status CheckStop(const ClusterNodeOptions& options) {
  if (options.stop_pause > std::max(options.system.stop_timeout / 2, Duration::zero())) {
    return Invalid("stop_pause", "it may be at most half of " + OptionName("stop_timeout"));
  }
  Status valid = cluster::CheckTimeout(OptionName("stop_pause"), options.stop_pause);
  valid.Update(
      cluster::CheckTimeout(OptionName("stop_handler_timeout"), options.stop_handler_timeout));
  return valid;
}

// The other nodes could not dial this one.
Status CheckWebSocketToken(const ClusterNodeOptions& options) {
  const remoting::WebSocketOptions& websocket = options.wire.websocket;
  const support::Url dialled =
      support::Url::Split(options.advertise.empty() ? options.listen : options.advertise);
  if (websocket.token_file.empty() || websocket.allow_clear_text || dialled.scheme != "ws" ||
      support::IsLoopbackHost(dialled.host)) {
    return absl::OkStatus();
  }
  return Invalid("websocket.token_file",
                 "ws:// would send the token to other machines in clear text: use wss://, or "
                 "accept that with QUERN_ALLOW_CLEAR_TEXT_CREDENTIALS=yes");
}

// Fills in the defaults and the parsed values. CheckEachValue() has accepted the options.
Status Complete(Settings& settings) {
  ClusterNodeOptions& options = settings.options;
  settings.url = *ParseControlPlaneUrl("", options.control_plane);
  settings.global_url = *GlobalUrlOf(options);
  settings.security = {.key_file = options.key_file,
                       .certificate_file = options.certificate_file,
                       .private_key_file = options.private_key_file,
                       .ca_file = options.ca_file,
                       .insecure = options.insecure};
  settings.security.client_rules = *ClientRulesOf(options);
  if (options.cluster.empty()) {
    if (settings.url.kind != ControlPlaneUrl::Kind::kEmbedded) {
      return Missing("cluster", "nodes that give the same name form a cluster");
    }
    options.cluster = "embedded";
  }
  if (options.node.empty()) options.node = DefaultName(options.certificate_file);
  if (options.system.name == SystemOptions().name) options.system.name = options.node;
  options.listen = *CompleteAddress("", options.listen);
  options.advertise = *CompleteAdvertised("", options.advertise);
  options.wire.websocket.allow_clear_text |=
      options.insecure || options.allow_clear_text_credentials;
  Status valid = CheckNames(options);
  valid.Update(CheckDatacenter(options));
  valid.Update(settings.security.Validate());
  valid.Update(CheckLease(options.lease, options.outage_max, "outage_max"));
  valid.Update(CheckStop(options));
  valid.Update(CheckWebSocketToken(options));
  return WithOrigin(valid, options);
}

}  // namespace

cluster::LeaseTimes LeaseOf(Duration length, Duration outage_max) {
  return {.length = length,
          .renew_every = length / 10,
          .renew_timeout = length / 20,
          .fence_at = length / 5 * 4,
          .outage_max = outage_max};
}

Status CheckEachValue(const ClusterNodeOptions& options) {
  Status stores = CheckStateStore("state_store", options.state_store, options);
  stores.Update(CheckStateStore("global_state_store", options.global_state_store, options));
  stores.Update(CheckRegionStore(options));
  if (!stores.ok()) return stores;
  Status valid = ParseControlPlaneUrl(OptionName("control_plane"), options.control_plane).status();
  valid.Update(CompleteAddress(OptionName("listen"), options.listen).status());
  valid.Update(CompleteAdvertised(OptionName("advertise"), options.advertise).status());
  valid.Update(CompleteAddress(OptionName("admin.listen"), options.admin.listen).status());
  valid.Update(CompleteAddress(OptionName("http.listen"), options.http.listen).status());
  valid.Update(CheckNames(options));
  valid.Update(CheckWire(options.wire));
  valid.Update(ClientRulesOf(options).status());
  valid.Update(GlobalUrlOf(options).status());
  valid.Update(CheckLease(options.lease, Duration::zero(), "lease"));
  valid.Update(cluster::CheckTimeout(OptionName("join_timeout"), options.join_timeout));
  valid.Update(CheckOtlpScheme(options.otlp_endpoint));
  return WithOrigin(valid, options);
}

StatusOr<Settings> CompleteOptions(ClusterNodeOptions given) {
  Status valid = ApplyLayers({.environment = given.read_environment ? environ : nullptr}, given);
  if (valid.ok()) valid = CheckEachValue(given);
  if (!valid.ok()) return valid;
  Settings settings{.options = std::move(given)};
  const NodeSettings table(settings.options);
  for (const Setting& setting : table.rows()) {
    settings.origins.push_back(OriginOf(setting, settings.options));
  }
  if (valid = Complete(settings); !valid.ok()) return valid;
  return settings;
}

}  // namespace quern::internal
