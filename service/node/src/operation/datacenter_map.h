// The datacenters and their homes as one node knows them at one moment, and what follows from that for an
// operator's request. A plain value.

#ifndef QUERN_NODE_SRC_OPERATION_DATACENTER_MAP_H_
#define QUERN_NODE_SRC_OPERATION_DATACENTER_MAP_H_

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "quern/datacenter/homes.h"
#include "quern/datacenter/registry.h"
#include "quern/runtime/grain_id.h"
#include "quern/runtime/status.h"

namespace quern::internal {

struct DatacenterMap {
  using Info = datacenter::DatacenterInfo;
  using HomeRule = std::function<std::string(const GrainId&)>;

  // Returns the datacenter with this name, or else the only one with it in another letter case.
  //   NOT_FOUND  The message lists the names that exist.
  StatusOr<const Info*> Find(std::string_view name) const;

  // Returns why a datacenter is not active, such as "is drained", or "" if it is.
  std::string WhyNotActive(const Info& info) const;

  // Returns OK if `from` may be drained. `to` is null if the drain names no recipient. Fails as
  // Datacenters::Drain().
  Status CheckDrain(const Info& from, const Info* to) const;

  // Returns what the drain of `from` waits for, as a sentence, or "" if it is complete.
  std::string WhatDrainAwaits(const Info& from) const;

  std::vector<Info> datacenters{};  // empty while the node is evicted
  std::vector<datacenter::HomeInfo> homes{};
  HomeRule rule{};  // as ClusterNodeOptions::home
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_OPERATION_DATACENTER_MAP_H_
