#include "membership/removal_rule.h"

#include <algorithm>
#include <string>
#include <utility>

#include "fault_injection.h"
#include "view/view_record.h"
#include "view/voters.h"

namespace quern::cluster::internal {

void RemovalRule::OnView(const ViewPtr& view) {
  if (first_version_ == 0) first_version_ = view->version;
  promises_.OnView(view);
  std::erase_if(waits_, [&](const auto& entry) {
    const Member* const victim = view->Find(entry.first);
    return victim == nullptr || victim->lease_id != entry.second.lease_id;
  });
}

bool RemovalRule::Allows(const Member& victim) const {
  if (!victim.has_peer_lease || victim.state == MemberState::kJoining) return true;
  if (leases_.HasStopped(victim) || Injected(ProtocolFault::kEvictWithoutPromises)) return true;
  const auto wait = waits_.find(victim.process_id);
  if (wait != waits_.end() &&
      context_.clock.Now() >= wait->second.taken_before + PeerLeaseLengthOf(victim)) {
    return true;
  }
  const SeenLease* const seen = leases_.Find(victim.process_id);
  return promises_.Suffice(victim, seen == nullptr ? 0 : seen->view_version) || HasExited(victim);
}

bool RemovalRule::WasNeverSeenAlive(const Member& member) const {
  const SeenLease* const seen = leases_.Find(member.process_id);
  return member.incarnation <= first_version_ && seen != nullptr && seen->moves == 0;
}

std::string RemovalRule::Advice() const {
  std::string names;
  std::string ids;
  for (const Member& member : context_.view->members) {
    if (member.state == MemberState::kJoining || !WasNeverSeenAlive(member)) continue;
    names += (names.empty() ? "" : ", ") + member.node_id;
    ids += (ids.empty() ? "" : ",") + GoneIdOf(member.process_id);
  }
  if (ids.empty())
    return "if they have all exited, start a node: it logs the ids for QUERN_GONE_MEMBERS";
  return SilentMembersAdvice("the silent members " + names, ids);
}

bool RemovalRule::HasExited(const Member& victim) const {
  if (context_.port->ProcessIsGone(victim) || witness_.ProofFor(victim)) return true;
  const bool trusts_names = Injected(ProtocolFault::kEqualHostIsExit) &&
                            victim.host_name == context_.options.self.host_name;
  return WasNeverSeenAlive(victim) && (leases_.IsDeclaredGone(victim.process_id) || trusts_names);
}

std::vector<MembershipHealth::WaitingEviction> RemovalRule::Waiting() const {
  std::vector<MembershipHealth::WaitingEviction> waiting;
  for (const auto& [process, wait] : waits_) {
    const Member* const victim = context_.FindMember(process);
    if (!wait.warned || victim == nullptr) continue;
    const Duration left = wait.taken_before + PeerLeaseLengthOf(*victim) - context_.clock.Now();
    waiting.push_back({victim->node_id, std::max(left, Duration::zero())});
  }
  return waiting;
}

void RemovalRule::Pursue(const Member& victim) {
  const Time now = context_.clock.Now();
  const Duration every = context_.options.lease.length / 4;
  Wait& wait =
      waits_.try_emplace(victim.process_id, Wait{victim.lease_id, now, TimeAfter(now, every)})
          .first->second;
  if (leases_.HasEnded(victim)) {
    const uint64_t noted = leases_.Find(victim.process_id)->record.taken_for_us();
    wait.taken_before = std::min(wait.taken_before, now - LeaseLengthFrom(noted));
  }
  promises_.Ask(victim);
  if (now < wait.note_at) return;
  wait.note_at = TimeAfter(now, every);
  Note(victim, wait);
}

void RemovalRule::Note(const Member& victim, Wait& wait) {
  const Duration taken_for = context_.clock.Now() - wait.taken_before;
  if (!std::exchange(wait.warned, true)) {
    std::string advice;
    // Only a member can carry out the command.
    if (context_.phase == Phase::kMember)
      advice = "if its process has ended: quern down " + victim.node_id + " --exited";
    if (advice.empty() || WasNeverSeenAlive(victim))
      advice += (advice.empty() ? "" : "; ") + Advice();
    context_.logger.Log(
        LogLevel::kWarn,
        "an eviction waits: so many members are silent that they may serve on each other's word",
        {{"node", victim.node_id},
         {"at_most_s", (PeerLeaseLengthOf(victim) - taken_for) / std::chrono::seconds(1)},
         {"advice", advice}});
  }
  // If the write is refused, another evictor has noted the time, or the record was forgotten.
  const auto read_again = [this, process = victim.process_id](const CasResult&) {
    leases_.Read(process, [](const Status&) {});
  };
  if (!leases_.HasEnded(victim) || leases_.HasStopped(victim)) return read_again({});
  const SeenLease& seen = *leases_.Find(victim.process_id);
  v1::Lease lease = seen.record;
  lease.set_taken_for_us(ToMicroseconds(taken_for));
  context_.Write(context_.records, Table::kLease, context_.LeaseKey(victim.process_id),
                 lease.SerializeAsString(), seen.revision, context_.options.record_timeout,
                 read_again);
}

}  // namespace quern::cluster::internal
