// Collects, for members whose leases have been taken, the promises of the others not to acknowledge them.
// The promises suffice when those who have not promised are no majority of any view that the member may
// know, and when all earlier acknowledgements have run out.

#ifndef QUERN_CLUSTER_SRC_MEMBERSHIP_PROMISE_COLLECTOR_H_
#define QUERN_CLUSTER_SRC_MEMBERSHIP_PROMISE_COLLECTOR_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>

#include "membership/context.h"
#include "membership/peer_voter.h"
#include "quern/cluster/v1/cluster.pb.h"

namespace quern::cluster::internal {

class PromiseCollector {
 public:
  PromiseCollector(MembershipContext& context, PeerVoter& own_voter)
      : context_(context), own_voter_(own_voter) {}

  // Notes the members that have left.
  void OnView(const ViewPtr& view);

  // Asks the members that have not promised yet. Repeated calls send with a backoff.
  void Ask(const Member& victim);

  void OnReply(const remoting::NodeIdentity& from, const v1::PromiseReply& reply);

  // Returns true if the victim has no peer lease and can never get one again. It is known to have
  // reached the view `known_version`.
  bool Suffice(const Member& victim, uint64_t known_version) const;

 private:
  struct Collection {
    uint64_t lease_id = 0;
    std::map<remoting::ProcessId, Time> binding_from{};  // by the member that has promised
    Time ask_at = Time::min();
    int64_t rounds = 0;
  };
  struct Departure {
    Time seen;
    size_t members = 0;
    uint64_t version = 0;  // of a view without them
  };

  // Returns how many members may have left within that time and after that view, at most.
  size_t DepartedWithin(Duration time, uint64_t after_version) const;

  MembershipContext& context_;
  PeerVoter& own_voter_;
  std::map<remoting::ProcessId, Collection> collections_;
  ViewPtr view_;
  std::deque<Departure> departures_;  // the oldest first
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_MEMBERSHIP_PROMISE_COLLECTOR_H_
