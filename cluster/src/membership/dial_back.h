// Admits a process only if it and each live member can dial each other. The joiner sends a request, which
// shows one direction, and the member probes the joiner's advertised address, which shows the other. A member
// that does not confirm is passed over only if it does not renew its lease. So a node that was removed for a
// network partition returns only after the partition has ended.

#ifndef QUERN_CLUSTER_SRC_MEMBERSHIP_DIAL_BACK_H_
#define QUERN_CLUSTER_SRC_MEMBERSHIP_DIAL_BACK_H_

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "membership/context.h"
#include "membership/evictor.h"
#include "quern/cluster/v1/cluster.pb.h"

namespace quern::cluster::internal {

class DialBack {
 public:
  // `confirmed` is called when the last member that was asked has confirmed.
  DialBack(MembershipContext& context, Evictor& evictor, std::function<void()> confirmed)
      : context_(context), evictor_(evictor), confirmed_(std::move(confirmed)) {}

  // Sets the time after which a silent member is passed over at the latest.
  void SetPatience(Duration patience) { patience_ = patience; }

  // Returns the members that still have to confirm.
  std::vector<Member> Missing(const View& view) const;

  // Asks the member again, if `may_dial`, and reads its lease. Call it repeatedly while it is missing.
  void Pursue(const Member& member, bool may_dial);

  // Returns why a live member has not confirmed, if there is one.
  std::optional<std::string> Obstacle(const View& view) const;

  void OnRequest(const remoting::NodeIdentity& from);
  void OnReply(const remoting::NodeIdentity& from, const v1::DialBackReply& reply);

 private:
  struct Asked {
    Time since;
    std::optional<int> moves{};  // of its lease, at the first read
    bool lives = false;
    bool has_failed = false;  // it has answered that it cannot dial this process
    bool cleared = false;
  };

  void OnLeaseRead(const Member& member);
  void WarnOnce();

  MembershipContext& context_;
  Evictor& evictor_;
  const std::function<void()> confirmed_;
  Duration patience_{};
  bool has_warned_ = false;
  std::map<remoting::ProcessId, Asked> asked_;
  std::set<remoting::ProcessId> probing_;  // joiners that this process dials at present
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_MEMBERSHIP_DIAL_BACK_H_
