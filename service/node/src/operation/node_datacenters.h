// The Datacenters of a ClusterNode. An eviction replaces the datacenter::Node, so this class keeps nothing
// of it, and asks the keeper each time. Thread-safe.

#ifndef QUERN_NODE_SRC_OPERATION_NODE_DATACENTERS_H_
#define QUERN_NODE_SRC_OPERATION_NODE_DATACENTERS_H_

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "membership/membership_keeper.h"
#include "operation/datacenter_map.h"
#include "quern/datacenters.h"

namespace quern::internal {

class NodeDatacenters final : public Datacenters {
 public:
  // The keeper must outlive it.
  NodeDatacenters(MembershipKeeper& keeper, bool is_datacenter, DatacenterMap::HomeRule rule)
      : keeper_(keeper), is_datacenter_(is_datacenter), rule_(std::move(rule)) {}

  std::vector<datacenter::DatacenterInfo> List() const override { return Map().datacenters; }
  std::vector<datacenter::HomeInfo> Homes() const override { return Map().homes; }
  Status WaitFor(const std::vector<std::string>& names, Duration timeout) const override;
  Status Drain(std::string_view name, const DatacenterDrainOptions& options) override;
  Status WaitUntilDrained(std::string_view name, Duration timeout) const override;
  Status Undrain(std::string_view name) override;
  Status SetLabels(std::string_view name, const std::vector<std::string>& labels) override;

  // Performs Drain() without its wait for the homes.
  Status BeginDrain(std::string_view name, const DatacenterDrainOptions& options);

 private:
  using Done = std::function<void(Status)>;
  // Changes the record of one datacenter. It does not block.
  using Write = std::function<void(datacenter::Registry&, const std::string& id, Done)>;

  DatacenterMap Map() const;

  // Repeats `look` as long as it returns DEADLINE_EXCEEDED, and returns its last result. It is not called
  // while the node is evicted; the result is then UNAVAILABLE.
  Status Poll(Time deadline, const std::function<Status(const DatacenterMap&)>& look) const;

  // Returns the map once this node is a member and knows the homes.
  StatusOr<DatacenterMap> AwaitMap(Time deadline) const;

  // Makes a change, and returns when it shows in the record that this node has.
  Status Change(std::string_view name, const Write& write);

  Status AwaitHomes(std::string_view name, Time deadline) const;
  Status CheckAndDrain(std::string_view name, const DatacenterDrainOptions& options);
  Status SetDrained(std::string_view name, bool drained, const std::string& to);
  // Checks a drain again that has been written, and undoes it if it fails. `from` is the former record.
  Status ConfirmDrain(const DatacenterMap::Info& from, const std::string& to);

  MembershipKeeper& keeper_;
  const bool is_datacenter_;
  const DatacenterMap::HomeRule rule_;
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_OPERATION_NODE_DATACENTERS_H_
