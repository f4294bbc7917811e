#include "tools/backup/cluster_arguments.h"

#include <algorithm>
#include <utility>

namespace quern::tools {
namespace {

void Default(StoreAccess& access, const std::string& ca, const std::string& credentials,
             const std::string& certificate, const std::string& private_key) {
  if (access.ca_file.empty()) access.ca_file = ca;
  if (access.credentials_file.empty()) access.credentials_file = credentials;
  if (!access.certificate_file.empty() || !access.private_key_file.empty()) return;
  access.certificate_file = certificate;
  access.private_key_file = private_key;
}

}  // namespace

void ClusterArguments::AddTo(CommandLine& line, bool copies) {
  if (copies) line.Add("--states-only", "leaves homes, jobs and topics out", &states_only_);
  line.BeginGroup("The cluster");
  line.Add("--cluster", "NAME", "the name of the cluster", &access_.owner.cluster);
  line.Add("--datacenter", "NAME", "for the store of a datacenter", &access_.owner.datacenter);
  line.Add("--global", "for the store that the datacenters share", &access_.owner.global);
  line.Add("--region", "NAME", "for the store of a region", &access_.owner.region);
  line.Add("--config", "FILE", "the configuration file of a node", &node_.config_file);
  line.Add("--control-plane", "URL", "has the members, homes and jobs beside PostgreSQL", &plane_);
  line.Add("--ca-file", "FILE", "authorities of NATS or etcd", &access_.ca_file);
  line.Add("--credentials-file", "FILE", "USER:PASSWORD, a token or a .creds file",
           &access_.credentials_file);
  line.Add("--certificate-file", "FILE", "a certificate, if the servers ask for one",
           &access_.certificate_file);
  line.Add("--private-key-file", "FILE", "its private key", &access_.private_key_file);
  line.Add("--key-file", "FILE", "the keys of the cluster, for members://", &access_.key_file);
  line.RefuseEmptyValues();
}

Status ClusterArguments::Complete() {
  StatusOr<ClusterNodeOptions> node = ClusterNode::FromEnvironment(node_);
  if (!node.ok()) return node.status();
  node_ = *std::move(node);
  StoreOwner& owner = access_.owner;
  if (owner.global && !owner.datacenter.empty()) {
    return absl::InvalidArgumentError("give either --datacenter or --global");
  }
  if (!owner.region.empty()) {
    if (owner.global || !owner.datacenter.empty())
      return absl::InvalidArgumentError("give only one of --datacenter, --region and --global");
    owner.global = states_only_ = true;  // homes are in the global control plane
  }
  if (owner.cluster.empty()) owner.cluster = node_.cluster;
  if (owner.cluster.empty()) return absl::InvalidArgumentError("give --cluster NAME");
  if (owner.datacenter.empty() && !owner.global) owner.datacenter = node_.datacenter;
  if (access_.key_file.empty()) access_.key_file = node_.key_file;
  access_.insecure = node_.insecure;
  access_.allow_clear_text = node_.insecure || node_.allow_clear_text_credentials;
  names_credentials_ = !access_.credentials_file.empty();
  access_.lease = node_.lease;
  access_.replicas = node_.replicas;
  access_.logger = logger_.get();
  own_access_ = access_;
  Default(own_access_, node_.control_plane_ca_file, node_.control_plane_credentials_file,
          node_.control_plane_certificate_file, node_.control_plane_private_key_file);
  if (owner.global) {
    Default(
        access_, node_.global_control_plane_ca_file, node_.global_control_plane_credentials_file,
        node_.global_control_plane_certificate_file, node_.global_control_plane_private_key_file);
    const int replicas = node_.global_control_plane_replicas;
    if (replicas != 0) access_.replicas = replicas;
  }
  Default(access_, own_access_.ca_file, own_access_.credentials_file, own_access_.certificate_file,
          own_access_.private_key_file);
  return absl::OkStatus();
}

StatusOr<ClusterData> ClusterArguments::DataIn(std::string store) const {
  if (const std::string& region = access_.owner.region; !region.empty())
    return RegionData(region, store);
  const bool global = access_.owner.global;
  const std::string& own_plane = global ? node_.global_control_plane : node_.control_plane;
  const std::string& plane = plane_.empty() ? own_plane : plane_;
  if (store.empty()) store = global ? node_.global_state_store : node_.state_store;
  if (store.empty()) store = plane.empty() ? "embedded" : plane;
  const StatusOr<StoreAddress> states = Parse(store);
  if (!states.ok()) return states.status();
  ClusterData data{.access = access_, .states = *states, .states_only = states_only_};
  if (states->kind != StoreAddress::Kind::kPostgres) return data;
  const StatusOr<StoreAddress> beside = Parse(plane.empty() ? "embedded" : plane);
  if (beside.ok() && beside->is_control_plane()) {
    data.plane = *beside;
  } else if (!plane_.empty() && plane_ != "embedded") {
    return absl::InvalidArgumentError(
        "--control-plane takes nats://.., etcd://.., members://.. or local");
  }
  return data;
}

StatusOr<ClusterData> ClusterArguments::RegionData(const std::string& region,
                                                   std::string store) const {
  if (store.empty() && node_.region == region) store = node_.region_state_store;
  if (store.empty()) {
    return absl::InvalidArgumentError(
        "name the store of the region " + region +
        " with --from or --to, or use the variables of one of its nodes");
  }
  const StatusOr<StoreAddress> states = Parse(store);
  if (!states.ok()) return states.status();
  if (states->kind != StoreAddress::Kind::kNats && states->kind != StoreAddress::Kind::kPostgres)
    return absl::InvalidArgumentError(
        "the store of a region is nats://.., tls://.. or postgres://..");
  ClusterData data{.access = access_, .states = *states, .states_only = true};
  data.access.owner.region = region;
  return data;
}

StatusOr<ClusterData> ClusterArguments::GlobalData() const {
  if (node_.global_control_plane.empty()) {
    return absl::FailedPreconditionError(
        "other datacenters find the states only in the global store: run this with the variables "
        "of "
        "a node of the new datacenter, which have QUERN_GLOBAL_CONTROL_PLANE");
  }
  if (node_.global_control_plane == "embedded")
    return absl::NotFoundError("the global control plane is embedded");
  ClusterArguments global;
  global.node_.config_file = node_.config_file;
  global.access_.owner = {.cluster = access_.owner.cluster, .global = true};
  global.states_only_ = true;
  const Status valid = global.Complete();
  StatusOr<ClusterData> data = valid.ok() ? global.DataIn("") : valid;
  if (!data.ok()) return data;
  data->access.logger = logger_.get();
  Default(data->access, access_.ca_file, access_.credentials_file, access_.certificate_file,
          access_.private_key_file);
  return data;
}

StatusOr<std::vector<ClusterData>> ClusterArguments::DatacentersIn(
    const std::vector<std::string>& stores) const {
  std::vector<ClusterData> datacenters;
  for (const std::string& pair : stores) {
    const size_t equals = pair.find_first_of("=:@");
    if (!access_.owner.global || equals == 0 || equals == pair.npos || pair[equals] != '=') {
      return absl::InvalidArgumentError("--datacenter-store takes NAME=STORE, and needs --global");
    }
    const StatusOr<StoreAddress> states = Parse(pair.substr(equals + 1));
    if (!states.ok()) return states.status();
    datacenters.push_back({.access = own_access_, .states = *states});
    datacenters.back().access.owner = {access_.owner.cluster, pair.substr(0, equals)};
  }
  return datacenters;
}

Status ClusterArguments::CheckCredentialsAreUsed(const std::vector<ClusterData>& stores) const {
  const auto uses = [](const ClusterData& data) {
    return data.plane.value_or(data.states).takes_credentials();
  };
  if (!names_credentials_ || std::ranges::any_of(stores, uses)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "--credentials-file would be ignored, because it is for a URL of NATS or etcd that has no "
      "login: remove one of the two. PostgreSQL reads PGPASSFILE");
}

StatusOr<StoreAddress> ClusterArguments::Parse(const std::string& store) const {
  return StoreAddress::Parse(store, access_.owner.cluster, node_.data);
}

}  // namespace quern::tools
