#include "membership/session_plan.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace quern::cluster::internal {

void SessionPlan::OnView(const View& view) {
  std::map<remoting::ProcessId, Peer> earlier = std::exchange(peers_, {});
  for (const Member& member : view.members) {
    if (member.process_id == context_.self()) continue;
    Peer& peer = peers_[member.process_id] = std::move(earlier[member.process_id]);
    peer.address = member.peer();
    peer.watched = !member.gossips || !context_.options.self.gossips;
  }
  const std::ptrdiff_t count = std::ssize(peers_);
  // The number of steps on the ring from this member's successor to the peer.
  std::ptrdiff_t steps = std::distance(peers_.upper_bound(context_.self()), peers_.end());
  for (auto& [process, peer] : peers_) {
    steps %= count;
    peer.watched |= std::min(steps, count - 1 - steps) < kLeaseObservers;
    ++steps;
    Apply(peer);
  }
}

void SessionPlan::OnSession(const remoting::ProcessId& process, bool stands) {
  const auto found = peers_.find(process);
  if (found == peers_.end()) return;
  found->second.lost = !stands;
  Apply(found->second);
}

void SessionPlan::Apply(Peer& peer) {
  const bool keep = peer.watched || peer.lost;
  if (std::exchange(peer.kept, keep) != keep) context_.port->SetSession(peer.address, keep);
}

}  // namespace quern::cluster::internal
