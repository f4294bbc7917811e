// The hosts that still forward messages of an activation that has ended, as the owner of a partition
// knows them. A caller that locates the successor flushes that host first (ARCHITECTURE.md, D16).

#ifndef QUERN_CLUSTER_SRC_DIRECTORY_FORWARDERS_H_
#define QUERN_CLUSTER_SRC_DIRECTORY_FORWARDERS_H_

#include <unordered_map>
#include <utility>

#include "directory/directory_core.h"
#include "directory/located.h"
#include "quern/cluster/call_limits.h"

namespace quern::cluster::internal {

class Forwarders {
 public:
  explicit Forwarders(DirectoryCore& core) : core_(core) {}

  // Remembers the host for one to two times kTellPatience.
  void OnForwarding(const remoting::NodeIdentity& from, const v1::ForwardingAnnounced& announced,
                    const GrainDirectory::Reply&) {
    const StatusOr<GrainId> id = FromProto(announced.grain());
    if (!id.ok() || newer_.size() >= kAnnouncedMovesMax) return;
    if (newer_.empty() && older_.empty()) AgeLater();
    newer_[*id] = {from.process_id, FromProto(announced.epoch())};
  }

  // Sets LocateReply::previous, if there is such a host.
  void AddTo(const GrainId& id, v1::LocateReply* reply) const {
    const Hosts& hosts = newer_.contains(id) ? newer_ : older_;
    const auto found = hosts.find(id);
    const Member* host = found == hosts.end() ? nullptr : core_.view->Find(found->second.first);
    if (host == nullptr) return;
    SetLocation({.peer = host->peer(), .epoch = found->second.second}, reply->mutable_previous());
  }

  void Reset() { newer_ = older_ = {}; }

 private:
  using Hosts = std::unordered_map<GrainId, std::pair<remoting::ProcessId, Epoch>, GrainIdHash>;

  void AgeLater() {
    core_.After(kTellPatience, [this] {
      older_ = std::exchange(newer_, {});
      if (!older_.empty()) AgeLater();
    });
  }

  DirectoryCore& core_;
  Hosts newer_;
  Hosts older_;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_DIRECTORY_FORWARDERS_H_
