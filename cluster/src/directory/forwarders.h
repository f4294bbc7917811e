// The hosts that still forward messages of an activation that has ended: this one, and those that have
// announced it to this member as the owner of a partition. A caller that locates the successor flushes
// that host first (ARCHITECTURE.md, D16). Each is remembered for one to two times kTellPatience.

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

  // Announces that this member forwards the messages of that activation.
  void Announce(const GrainId& id, const Epoch& epoch) {
    const Member* const self = core_.self_member();
    Remember(id, self != nullptr ? self->peer() : remoting::PeerAddress{"", core_.self}, epoch);
    SendToOwner(id, epoch);
  }

  // Repeats the announcements to new owners. It precedes the reports, without which they serve nothing.
  // `before` is null if a view was skipped.
  void OnView(const PartitionMap* before) {
    for (const Hosts* hosts : {&older_, &newer_}) {
      for (const auto& [id, host] : *hosts) {
        if (host.peer.process_id != core_.self) continue;
        const uint32_t partition = PartitionOf(id, *core_.view);
        const Member* const owner = core_.map.Owner(partition);
        const Member* const former = before == nullptr ? nullptr : before->Owner(partition);
        const bool stays = owner != nullptr && former != nullptr && owner->peer() == former->peer();
        if (!stays) SendToOwner(id, host.epoch);
      }
    }
  }

  void OnForwarding(const remoting::NodeIdentity& from, const v1::ForwardingAnnounced& announced) {
    const StatusOr<GrainId> id = FromProto(announced.grain());
    if (id.ok())
      Remember(*id, {from.advertised_address, from.process_id}, FromProto(announced.epoch()));
  }

  // Sets LocateReply::previous, if there is such a host. The messages of one that has crashed may be under way.
  void AddTo(const GrainId& id, v1::LocateReply* reply) const {
    const Host* const host = Find(id);
    if (host == nullptr || host->peer.address.empty()) return;
    SetLocation({.peer = host->peer, .epoch = host->epoch}, reply->mutable_previous());
  }

  void Reset() {
    newer_ = Hosts();
    older_ = Hosts();
  }

 private:
  struct Host {
    remoting::PeerAddress peer;
    Epoch epoch;
    LocalActivations::Claim claim;  // only the owner's answer names this host
  };
  using Hosts = std::unordered_map<GrainId, Host, GrainIdHash>;

  const Host* Find(const GrainId& id) const {
    const Hosts& hosts = newer_.contains(id) ? newer_ : older_;
    const auto found = hosts.find(id);
    return found == hosts.end() ? nullptr : &found->second;
  }

  void Remember(const GrainId& id, const remoting::PeerAddress& peer, const Epoch& epoch) {
    const Host* const known = Find(id);
    if ((known != nullptr && known->epoch >= epoch) || newer_.size() >= kAnnouncedMovesMax) return;
    if (newer_.empty() && older_.empty()) AgeLater();
    newer_[id] = {peer, epoch, core_.local->Take(id)};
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
  Hosts newer_;
  Hosts older_;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_DIRECTORY_FORWARDERS_H_
