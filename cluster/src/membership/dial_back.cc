#include "membership/dial_back.h"

#include <algorithm>

#include "quern/cluster/protocol_message.h"

namespace quern::cluster::internal {

std::vector<Member> DialBack::Missing(const View& view) const {
  std::vector<Member> missing;
  for (const Member& member : view.members) {
    if (member.departs() || member.state == MemberState::kJoining) continue;
    const auto found = asked_.find(member.process_id);
    if (found != asked_.end() && found->second.cleared) continue;
    if (!evictor_.leases().HasEnded(member) && !evictor_.IsGone(member)) missing.push_back(member);
  }
  return missing;
}

void DialBack::Pursue(const Member& member, bool may_dial) {
  if (may_dial) context_.port->SendToMember(member.peer(), Pack(v1::DialBackRequest()));
  // Nearly all members confirm at once, so the lease is read only from the second call on.
  if (asked_.try_emplace(member.process_id, Asked{context_.clock.Now()}).second) return;
  evictor_.leases().Read(member.process_id, [this, member](const Status& read) {
    if (read.ok()) OnLeaseRead(member);
  });
}

// A lease is renewed ten times per length. The wait begins again with each renewal, because a member that
// lives now may still die before the join ends.
void DialBack::OnLeaseRead(const Member& member) {
  const SeenLease* const seen = evictor_.leases().Find(member.process_id);
  const auto found = asked_.find(member.process_id);
  if (seen == nullptr || found == asked_.end()) return;
  Asked& asked = found->second;
  const Time now = context_.clock.Now();
  if (const auto before = std::exchange(asked.moves, seen->moves);
      before && *before < seen->moves) {
    asked.lives = true;
    asked.since = now;
  }
  const Duration wait = asked.lives ? seen->length / 2 : std::min(seen->length / 5, patience_);
  asked.cleared |= !asked.has_failed && now - asked.since >= wait;
  WarnOnce();
}

void DialBack::WarnOnce() {
  if (has_warned_ || context_.phase != Phase::kEntering) return;
  const std::optional<std::string> obstacle = Obstacle(*context_.view);
  if (!obstacle) return;
  has_warned_ = true;
  context_.logger.Log(LogLevel::kWarn, "the join waits", {{"why", *obstacle}});
}

std::optional<std::string> DialBack::Obstacle(const View& view) const {
  for (const Member& member : Missing(view)) {
    const auto found = asked_.find(member.process_id);
    if (found == asked_.end()) continue;
    const std::string subject = "member " + member.node_id + " at " + member.address;
    if (found->second.has_failed) {
      return subject + " cannot reach this node at " + context_.options.self.address +
             ": check the firewall, this node's advertised address (advertise), and that both "
             "have the same keys";
    }
    if (found->second.lives) {
      return subject +
             " lives, but does not answer: check the firewall, and its advertised address "
             "(advertise)";
    }
  }
  return std::nullopt;
}

void DialBack::OnRequest(const remoting::NodeIdentity& from) {
  if (probing_.size() >= kMembersMax || !probing_.insert(from.process_id).second) return;
  const remoting::PeerAddress joiner{from.advertised_address, from.process_id};
  context_.port->ProbeMember(joiner, context_.options.lease.length / 2,
                             context_.Posted([this, joiner](remoting::ProbeResult result) {
                               probing_.erase(joiner.process_id);
                               v1::DialBackReply reply;
                               reply.set_reached(result == remoting::ProbeResult::kSameProcess);
                               context_.port->SendToMember(joiner, Pack(reply));
                             }));
}

void DialBack::OnReply(const remoting::NodeIdentity& from, const v1::DialBackReply& reply) {
  const auto found = asked_.find(from.process_id);
  if (found == asked_.end() || found->second.cleared) return;
  found->second.has_failed = !reply.reached();
  found->second.cleared = reply.reached();
  if (reply.reached() && Missing(*context_.view).empty()) confirmed_();
}

}  // namespace quern::cluster::internal
