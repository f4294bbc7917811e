// Shows a ClusterNode to its operators: to its admin port, and as Datacenters. Thread-safe.

#ifndef QUERN_NODE_SRC_OPERATION_ADMIN_HOST_H_
#define QUERN_NODE_SRC_OPERATION_ADMIN_HOST_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "control_plane/control_plane_source.h"
#include "membership/membership_keeper.h"
#include "operation/node_datacenters.h"
#include "quern/admin/server.h"
#include "quern/cluster_node.h"
#include "wire/node_wire.h"

namespace quern::internal {

class AdminHost final : public admin::Host {
 public:
  // The references must outlive it.
  AdminHost(const ClusterNodeOptions& options, const ControlPlaneSource& source,
            MembershipKeeper& keeper, NodeWire& wire)
      : options_(options), source_(source), keeper_(keeper), wire_(wire) {}

  // Starts the admin port, and fails as admin::Server::Start(). The message names the variable, too.
  StatusOr<std::unique_ptr<admin::Server>> StartServer(System& system,
                                                       std::vector<admin::Setting> settings);

  admin::Membership membership() override { return keeper_.Describe(); }
  bool ServerIsDown() override { return source_.ServerIsDown(); }
  Status CheckServerContact() override { return source_.CheckServerContact(); }
  remoting::NetworkStats network_stats() override { return wire_.stats(); }
  Status Drain(Duration timeout) override { return keeper_.Drain(timeout); }
  Status Undrain() override { return keeper_.Undrain(); }
  Status Down(const std::string& node, bool exited) override { return keeper_.Down(node, exited); }
  void AwaitView(const std::function<bool(const cluster::ViewInfo&)>& is_awaited,
                 Duration timeout) override {
    keeper_.WaitForView(is_awaited, timeout);
  }
  Status BeginDatacenterDrain(const std::string& name, const std::string& to) override {
    return datacenters_.BeginDrain(name, {.to = to, .timeout = Duration::zero()});
  }
  Status AwaitDatacenterDrain(const std::string& name, Duration timeout) override {
    return datacenters_.WaitUntilDrained(name, timeout);
  }
  Status UndrainDatacenter(const std::string& name) override { return datacenters_.Undrain(name); }
  Status LabelDatacenter(const std::string& name, const std::vector<std::string>& labels) override {
    return datacenters_.SetLabels(name, labels);
  }

  Datacenters& datacenters() { return datacenters_; }

 private:
  const ClusterNodeOptions& options_;
  const ControlPlaneSource& source_;
  MembershipKeeper& keeper_;
  NodeWire& wire_;
  NodeDatacenters datacenters_{keeper_, !options_.datacenter.empty(), options_.home};
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_OPERATION_ADMIN_HOST_H_
