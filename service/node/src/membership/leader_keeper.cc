#include "membership/leader_keeper.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace quern::internal {
namespace {

constexpr Duration kLeadersLookEvery = std::chrono::seconds(3);

}  // namespace

LeaderKeeper::LeaderKeeper(std::vector<Store> stores, const MembershipKeeper& membership,
                           std::string node, Logger& logger)
    : stores_(std::move(stores)), membership_(membership), node_(std::move(node)), logger_(logger) {
  std::erase_if(stores_, [](const Store& store) {
    return store.source == nullptr || !store.source->HasLeaders();
  });
  if (!stores_.empty()) LookAfter(kLeadersLookEvery);
}

void LeaderKeeper::LookAfter(Duration delay) {
  const Status set = alarm_.Set(delay, [this] {
    if (MayMove()) {
      for (const Store& store : stores_)
        store.source->PlaceLeaders(*store.connection, store.servers);
    }
    LookAfter(kLeadersLookEvery);
  });
  if (!set.ok())
    logger_.Log(LogLevel::kWarn, "the leaders of NATS stay where they are", {{"why", set}});
}

// While the link between two live datacenters is broken, only a leader on the witness reaches both.
bool LeaderKeeper::MayMove() const {
  const std::vector<cluster::MemberInfo> members = membership_.ActiveMembers();
  if (members.empty() || members.front().node_id != node_ || membership_.leaving()) return false;
  bool has_all_links = false;
  membership_.WithDatacenter([&](datacenter::Node& node) {
    has_all_links =
        std::ranges::none_of(node.Datacenters(), [](const datacenter::DatacenterInfo& info) {
          return info.unreachable && !info.stale &&
                 info.state != datacenter::DatacenterState::kInactive;
        });
  });
  return has_all_links;
}

}  // namespace quern::internal
