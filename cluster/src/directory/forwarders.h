// The hosts that still forward messages of an activation that has ended: this one, and those that have
// announced it to this member as the owner of a partition. A caller that locates the successor flushes
// these hosts first (docs/internals/cluster.md). A host is forgotten only after this member has flushed it,
// however long its messages wait.
//
// Only the first and the last activation of each host are kept. A flush of the first covers all that
// the host forwards. The last is for callers that forward a later activation themselves.

#ifndef QUERN_CLUSTER_SRC_DIRECTORY_FORWARDERS_H_
#define QUERN_CLUSTER_SRC_DIRECTORY_FORWARDERS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <unordered_map>
#include <vector>

#include "directory/directory_core.h"
#include "directory/located.h"

namespace quern::cluster::internal {

class Forwarders {
 public:
  explicit Forwarders(DirectoryCore& core) : core_(core) {}

  // Announces that this member forwards the messages of that activation. Calls `done` when the owner
  // has the announcement, or when this member has no lease. It may do so at once.
  void Announce(const GrainId& id, const Epoch& epoch, std::function<void()> done);
  // Does so unless that activation is announced already, in which case it stays so for longer.
  void KeepAnnounced(const GrainId& id, const Epoch& epoch);

  // Repeats the announcements to new owners, because one of an older version does not read them in a report.
  // `before` is null if a view was skipped.
  void OnView(const PartitionMap* before);

  void OnForwarding(const remoting::NodeIdentity& from, const v1::ForwardingAnnounced& announced);

  // Sets LocateReply::previous, if there are such hosts. The messages of one that has crashed may be under way.
  void AddTo(const GrainId& id, v1::LocateReply* reply) const;

  void ForEachOwn(const std::function<void(const GrainId&, const Epoch&)>& visit) const;

  // Returns this member's announcements for its reports, without which a new owner serves nothing.
  std::map<uint32_t, std::vector<v1::ForwardingAnnounced>> OwnByPartition() const;

 private:
  struct Host : Location {
    bool is_renewed = false;  // since its flush began, which therefore may have missed messages
  };
  struct Entry {
    std::vector<Host> hosts;        // by rising epoch
    LocalActivations::Claim claim;  // only the owner's answer names them
  };

  Host* Find(const GrainId& id, const Epoch& epoch);
  void Remember(const GrainId& id, const remoting::PeerAddress& peer, const Epoch& epoch);
  void FlushLater(const GrainId& id, const Epoch& epoch);
  void OnFlushed(const GrainId& id, const Epoch& epoch);
  void SendToOwner(const GrainId& id, const Epoch& epoch, std::function<void()> done,
                   int64_t retries = 0);

  DirectoryCore& core_;
  std::unordered_map<GrainId, Entry, GrainIdHash> entries_;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_DIRECTORY_FORWARDERS_H_
