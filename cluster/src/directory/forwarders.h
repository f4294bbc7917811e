// The hosts that still forward messages of an activation that has ended: this one, and those that have
// announced it to this member as the owner of a partition. A caller that locates the successor flushes
// these hosts first (ARCHITECTURE.md, D16). Each is remembered for one to two times kTellPatience.
//
// A period keeps only the first and the last activation of each host. A flush of the first covers
// all that the host forwards. The last is for callers that forward a later activation themselves.

#ifndef QUERN_CLUSTER_SRC_DIRECTORY_FORWARDERS_H_
#define QUERN_CLUSTER_SRC_DIRECTORY_FORWARDERS_H_

#include <algorithm>
#include <functional>
#include <unordered_map>
#include <utility>
#include <vector>

#include "directory/directory_core.h"
#include "directory/located.h"
#include "quern/cluster/call_limits.h"

namespace quern::cluster::internal {

class Forwarders {
 public:
  explicit Forwarders(DirectoryCore& core) : core_(core) {}

  // Announces that this member forwards the messages of that activation.
  void Announce(const GrainId& id, const Epoch& epoch) {
    const Member* const self = core_.self_member();
    Remember(id, self != nullptr ? self->peer() : remoting::PeerAddress{"", core_.self}, epoch);
    SendToOwner(id, epoch);
  }

  // Repeats the announcements to new owners. It precedes the reports, without which they serve nothing.
  // `before` is null if a view was skipped.
  void OnView(const PartitionMap* before) {
    for (const Period* period : {&older_, &newer_}) {
      for (const auto& [id, entry] : *period) {
        const uint32_t partition = PartitionOf(id, *core_.view);
        const Member* const owner = core_.map.Owner(partition);
        const Member* const former = before == nullptr ? nullptr : before->Owner(partition);
        const bool stays = owner != nullptr && former != nullptr && owner->peer() == former->peer();
        for (const Location& host : entry.hosts) {
          if (!stays && host.peer.process_id == core_.self) SendToOwner(id, host.epoch);
        }
      }
    }
  }

  void OnForwarding(const remoting::NodeIdentity& from, const v1::ForwardingAnnounced& announced) {
    const StatusOr<GrainId> id = FromProto(announced.grain());
    if (id.ok())
      Remember(*id, {from.advertised_address, from.process_id}, FromProto(announced.epoch()));
  }

  // Sets LocateReply::previous, if there are such hosts. The messages of one that has crashed may be under way.
  void AddTo(const GrainId& id, v1::LocateReply* reply) const {
    std::vector<Location> hosts = Find(id);
    std::erase_if(hosts, [](const Location& host) { return host.peer.address.empty(); });
    std::ranges::sort(hosts, std::greater<>(), &Location::epoch);
    SetForwarders(hosts, reply);
  }

  void Reset() {
    newer_ = Period();
    older_ = Period();
  }

 private:
  struct Entry {
    std::vector<Location> hosts;    // by rising epoch
    LocalActivations::Claim claim;  // only the owner's answer names them
  };
  using Period = std::unordered_map<GrainId, Entry, GrainIdHash>;

  std::vector<Location> Find(const GrainId& id) const {
    std::vector<Location> hosts;
    for (const Period* period : {&older_, &newer_}) {
      const auto found = period->find(id);
      if (found == period->end()) continue;
      hosts.insert(hosts.end(), found->second.hosts.begin(), found->second.hosts.end());
    }
    return hosts;
  }

  void Remember(const GrainId& id, const remoting::PeerAddress& peer, const Epoch& epoch) {
    if (std::ranges::count(Find(id), epoch, &Location::epoch) != 0) return;
    if (newer_.empty() && older_.empty()) AgeLater();
    if (!newer_.contains(id)) {
      if (newer_.size() >= kAnnouncedMovesMax) return;
      newer_[id].claim = core_.local->Take(id);
    }
    std::vector<Location>& hosts = newer_[id].hosts;
    hosts.insert(std::ranges::upper_bound(hosts, epoch, {}, &Location::epoch),
                 Location{.peer = peer, .epoch = epoch});
    if (std::ranges::count(hosts, peer, &Location::peer) <= 2) return;
    const auto first = std::ranges::find(hosts, peer, &Location::peer);
    hosts.erase(std::ranges::find(first + 1, hosts.end(), peer, &Location::peer));
  }

  void SendToOwner(const GrainId& id, const Epoch& epoch) {
    const Member* const owner = core_.map.Owner(PartitionOf(id, *core_.view));
    if (owner == nullptr) return;
    v1::ForwardingAnnounced announced;
    announced.set_view_version(core_.version());
    ToProto(id, announced.mutable_grain());
    ToProto(epoch, announced.mutable_epoch());
    core_.Send(owner->peer(), std::move(announced));
  }

  void AgeLater() {
    core_.After(kTellPatience, [this] {
      older_ = std::exchange(newer_, {});
      if (!older_.empty()) AgeLater();
    });
  }

  DirectoryCore& core_;
  Period newer_;
  Period older_;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_DIRECTORY_FORWARDERS_H_
