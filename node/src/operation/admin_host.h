// Shows a ClusterNode to its admin port. Thread-safe.

#ifndef QUERN_NODE_SRC_OPERATION_ADMIN_HOST_H_
#define QUERN_NODE_SRC_OPERATION_ADMIN_HOST_H_

#include <memory>
#include <string>
#include <vector>

#include "membership/membership_keeper.h"
#include "quern/admin/server.h"
#include "quern/cluster_node.h"
#include "wire/node_wire.h"

namespace quern::internal {

class AdminHost final : public admin::Host {
 public:
  // The references must outlive it.
  AdminHost(const ClusterNodeOptions& options, MembershipKeeper& keeper, NodeWire& wire)
      : options_(options), keeper_(keeper), wire_(wire) {}

  // Starts the admin port, and fails as admin::Server::Start(). The message names the variable, too.
  StatusOr<std::unique_ptr<admin::Server>> StartServer(System& system,
                                                       std::vector<admin::Setting> settings);

  admin::Membership membership() override { return keeper_.Describe(); }
  remoting::NetworkStats network_stats() override { return wire_.stats(); }
  Status Drain(Duration timeout) override { return keeper_.Drain(timeout); }
  Status Undrain() override { return keeper_.Undrain(); }

 private:
  const ClusterNodeOptions& options_;
  MembershipKeeper& keeper_;
  NodeWire& wire_;
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_OPERATION_ADMIN_HOST_H_
