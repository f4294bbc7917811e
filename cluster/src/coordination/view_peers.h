// The peers of a cluster's locks: a claim lasts as long as its process is in the view. Executor only.

#ifndef QUERN_CLUSTER_SRC_COORDINATION_VIEW_PEERS_H_
#define QUERN_CLUSTER_SRC_COORDINATION_VIEW_PEERS_H_

#include <cstdint>
#include <functional>
#include <string>
#include <unordered_set>
#include <utility>

#include "coordination/lock_peers.h"
#include "quern/cluster/process_id.h"
#include "quern/cluster/view.h"

namespace quern::cluster {

class ViewPeers final : public LockPeers {
 public:
  explicit ViewPeers(std::function<void(uint64_t at_least)> fetch_view)
      : fetch_view_(std::move(fetch_view)) {}

  void OnView(const ViewPtr& view) {
    view_ = view;
    members_.clear();
    for (const Member& member : view->members) members_.insert(ToBytes(member.process_id));
  }

  // A view that is older than the process says nothing about it, so a newer one is fetched.
  bool IsGone(const v1::LockClaim& claim) override {
    if (view_->version >= claim.incarnation()) return !members_.contains(claim.process_id());
    fetch_view_(claim.incarnation());
    return false;
  }

  bool Examine(const v1::LockClaim& /*holder*/) override { return true; }

  void Locate(const std::string& process, Located done) override {
    const Member* const member = view_->Find(ProcessIdFromBytes(process));
    member == nullptr ? done(std::nullopt) : done(member->peer());
  }

 private:
  const std::function<void(uint64_t)> fetch_view_;
  ViewPtr view_;
  std::unordered_set<std::string> members_;  // the process ids in `view_`
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_COORDINATION_VIEW_PEERS_H_
