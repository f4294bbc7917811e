#include "node/node_options.h"

#include <string>

#include "quern/cluster/option_text.h"
#include "quern/cluster/option_timeout.h"
#include "quern/remoting/internal/address.h"

namespace quern::cluster {
namespace {

// These names go into handshakes and the view record, which are text. If they were not UTF-8, the
// node could not be reached, or no node could change the view any more.
Status ValidateNames(const NodeOptions& options) {
  if (options.cluster_id.empty())
    return absl::InvalidArgumentError("node: NodeOptions::cluster_id is empty");
  if (options.node_id.empty())
    return absl::InvalidArgumentError("node: NodeOptions::node_id is empty");
  Status valid = CheckName("node: NodeOptions::cluster_id", options.cluster_id);
  if (valid.ok()) valid = CheckName("node: NodeOptions::datacenter", options.datacenter);
  if (valid.ok()) valid = CheckName("node: NodeOptions::node_id", options.node_id);
  for (size_t i = 0; valid.ok() && i < options.roles.size(); ++i) {
    valid = CheckText("node: NodeOptions::roles[" + std::to_string(i) + "]", options.roles[i]);
  }
  return valid;
}

Status ValidateAdvertised(const std::string& text) {
  if (text.empty()) return absl::OkStatus();
  const std::string option = "node: NodeOptions::advertised_address: ";
  const StatusOr<remoting::Address> address = remoting::Address::Parse(text);
  if (!address.ok()) {
    return absl::InvalidArgumentError(option + std::string(address.status().message()));
  }
  if (!address->IsWildcard()) return absl::OkStatus();
  return absl::InvalidArgumentError(option + "no node can dial " + text +
                                    ": name one address of this machine");
}

Status ValidatePlacement(const NodeOptions& options) {
  for (const std::string& label : options.labels) {
    if (Status valid = CheckText("node: NodeOptions::labels", label); !valid.ok()) return valid;
    if (const size_t equals = label.find('='); equals == 0 || equals == std::string::npos) {
      return absl::InvalidArgumentError("node: the label \"" + label +
                                        "\" is not of the form key=value");
    }
  }
  if (options.min_members < 1 || static_cast<size_t>(options.min_members) > kMembersMax) {
    return absl::InvalidArgumentError("node: min_members must be from 1 to " +
                                      std::to_string(kMembersMax));
  }
  if (options.expected_members < 0 || static_cast<size_t>(options.expected_members) > kMembersMax) {
    return absl::InvalidArgumentError("node: expected_members must be from 0 to " +
                                      std::to_string(kMembersMax));
  }
  if (options.moves_per_second < 1) {
    return absl::InvalidArgumentError(
        "node: moves_per_second must be at least 1; disable_relocation keeps grains where they "
        "are");
  }
  return CheckTimeout("node: min_members_timeout", options.min_members_timeout);
}

}  // namespace

Status Validate(const NodeOptions& options) {
  if (Status valid = ValidateNames(options); !valid.ok()) return valid;
  if (options.listen_address.empty()) {
    return absl::InvalidArgumentError(
        "node: NodeOptions::listen_address is empty, and the other members could not reach this "
        "node; use HOST:PORT, with port 0 for any free one");
  }
  if (Status valid = ValidateAdvertised(options.advertised_address); !valid.ok()) return valid;
  if (options.records == nullptr || options.leases == nullptr) {
    return absl::InvalidArgumentError(
        "node: NodeOptions::records and ::leases, two connections to the control "
        "plane, are required");
  }
  if (Status valid = CheckTimeout("node: NodeOptions::join_timeout", options.join_timeout);
      !valid.ok()) {
    return valid;
  }
  if (Status valid = options.gossip.timing.Validate(); !valid.ok()) {
    return absl::InvalidArgumentError("node: gossip.timing: " + std::string(valid.message()));
  }
  if (Status valid = ValidatePlacement(options); !valid.ok()) return valid;
  return options.lease.Validate();
}

remoting::Network::Options NetworkOptionsFrom(const NodeOptions& options,
                                              const remoting::ProcessId& process) {
  remoting::Network::Options network;
  network.identity.cluster_id = options.cluster_id;
  network.identity.datacenter = options.datacenter;
  network.identity.node_id = options.node_id;
  network.identity.process_id = process;
  network.identity.advertised_address = options.advertised_address;
  network.listen_address = options.listen_address;
  network.security = options.security;
  network.logger = options.logger;
  network.wire = options.wire;
  return network;
}

MembershipOptions MembershipOptionsFrom(const NodeOptions& options) {
  MembershipOptions membership;
  membership.cluster_id = options.cluster_id;
  membership.lease = options.lease;
  membership.proof_of_exit = options.proof_of_exit;
  membership.trust_connection_resets = options.trust_connection_resets;
  membership.silent_members_are_gone = options.silent_members_are_gone;
  membership.gone_members = options.gone_members;
  membership.beyond_loopback = options.security.beyond_loopback();
  return membership;
}

}  // namespace quern::cluster
