#include "membership/evictor.h"

#include <algorithm>
#include <utility>

#include "fault_injection.h"
#include "quern/cluster/control_plane_limits.h"
#include "quern/cluster/unknown_write.h"
#include "view/view_record.h"

namespace quern::cluster::internal {

Evictor::Evictor(MembershipContext& context, ViewWriter& views, PeerVoter& voter)
    : context_(context),
      views_(views),
      leases_(context, [this](const remoting::ProcessId& process) { OnLeaseEnded(process); }),
      witness_(context,
               [this](const Member& member, const std::string& evidence) {
                 Evict({member, evidence, Ground::kExit});
               }),
      resets_(context,
              [this](const Member& member, const std::string& evidence) {
                Evict({member, evidence, Ground::kResets});
              }),
      rule_(context, leases_, witness_, voter) {}

void Evictor::OnView(const ViewPtr& view) {
  leases_.Track(*view);
  witness_.OnView(*view);
  resets_.OnView(*view);
  rule_.OnView(view);
  std::erase_if(proved_evictions_,
                [&](const auto& entry) { return view->Find(entry.first) == nullptr; });
}

// The process lives, so all evidence of its exit is void. A lease that has been taken stays so.
void Evictor::OnSessionUp(const remoting::ProcessId& peer) {
  witness_.OnSessionUp(peer);
  resets_.OnSessionUp(peer);
  leases_.OnSession(peer, true);
  const auto found = running_.find(peer);
  if (found == running_.end() || found->second.ground == Ground::kSilence) return;
  if (!found->second.taken) return Drop(peer);
  found->second.ground = Ground::kSilence;
}

void Evictor::OnSessionDown(const remoting::SessionEnd& end) {
  witness_.Watch(end.peer.process_id);
  resets_.OnSessionDown(end);
  leases_.OnSession(end.peer.process_id, false);
}

void Evictor::OnWitness(const remoting::NodeIdentity& from, const v1::ExitWitnessed& message) {
  if (message.process_id() != ToBytes(from.process_id)) return resets_.OnWitness(from, message);
  if (context_.options.proof_of_exit) witness_.Declare(from.process_id, "it has said goodbye");
}

void Evictor::OnSuspicion(const remoting::ProcessId& process, bool suspected) {
  leases_.OnSuspicion(process, suspected);
  if (!suspected || context_.phase != Phase::kMember) return;
  witness_.Watch(process);
  resets_.OnSuspicion(process);
}

void Evictor::OnPromise(const remoting::NodeIdentity& from, const v1::PromiseReply& reply) {
  rule_.OnPromise(from, reply);
  const remoting::ProcessId victim = ProcessIdFromBytes(reply.process_id());
  const auto found = running_.find(victim);
  if (found != running_.end() && found->second.taken) Begin(victim);
}

void Evictor::EvictIfSilent(const Member& member) {
  if (leases_.HasEnded(member)) {
    Evict({member, "its lease has ended"});
  } else if (leases_.IsSilent(member)) {
    Evict({member, "its lease did not move"});
  }
}

void Evictor::EvictIfGone(const Member& member) {
  if (const auto proof = witness_.ProofFor(member)) Evict({member, *proof, Ground::kExit});
}

void Evictor::OnLeaseEnded(const remoting::ProcessId& process) {
  if (process == context_.self()) return;  // our next renewal will find out
  const Member* member = context_.view == nullptr ? nullptr : context_.view->Find(process);
  if (member == nullptr || context_.phase != Phase::kMember || !leases_.HasEnded(*member)) return;
  Evict({*member, "its lease has ended"});
}

ViewPtr Evictor::WithoutPeerLeasesOfExited(const ViewPtr& view) const {
  if (view == nullptr) return nullptr;
  auto result = std::make_shared<View>(*view);
  for (Member& member : result->members) {
    if (IsGone(member)) member.outage_max = Duration::zero();
  }
  return result;
}

// ---- Evictions

// Starts an eviction, unless one for that process is in progress. The next live member begins at
// once, and the others wait a little, so usually one member does the work.
void Evictor::Evict(const Case& eviction) {
  const remoting::ProcessId victim = eviction.victim.process_id;
  if (const auto [found, is_new] = running_.try_emplace(victim, eviction); !is_new) {
    if (eviction.ground <= found->second.ground) return;
    found->second.ground = eviction.ground;
    found->second.evidence = eviction.evidence;
    return;
  }
  context_.After(Patience(victim), [this, victim] { Begin(victim); });
}

// Members wait in the order of the ring, so that usually only the first one evicts.
Duration Evictor::Patience(const remoting::ProcessId& victim) const {
  const SeenLease* seen = leases_.Find(victim);
  return std::min(seen == nullptr ? 0 : seen->rank, 8) * context_.options.lease.renew_every / 8;
}

bool Evictor::StillMember(const Case& eviction) const {
  const Member* member = context_.view->Find(eviction.victim.process_id);
  const bool same_lease = member != nullptr && (member->lease_id == eviction.victim.lease_id ||
                                                Injected(ProtocolFault::kEvictAnyLease));
  return same_lease && member->incarnation == eviction.victim.incarnation;
}

void Evictor::Begin(const remoting::ProcessId& victim) {
  const auto found = running_.find(victim);
  if (found == running_.end()) return;
  const Case& eviction = found->second;
  const SeenLease* seen = leases_.Find(victim);
  if (!StillMember(eviction) || seen == nullptr) return Drop(victim);
  if (eviction.taken || leases_.HasEnded(eviction.victim)) return Remove(victim);
  // After a proved exit there can be no more renewals, so the newest revision may be taken. Silence
  // was observed only at one revision, and a renewal that we have not seen must win.
  const bool newest =
      eviction.ground != Ground::kSilence || Injected(ProtocolFault::kEvictAtFreshRevision);
  if (newest) return Read(victim, true);
  if (!leases_.IsSilent(eviction.victim)) return Drop(victim);  // renewed while we waited
  Take(victim, *seen);
}

void Evictor::Read(const remoting::ProcessId& victim, bool then_take) {
  leases_.Read(victim, [this, victim, then_take](const Status& read) {
    const auto found = running_.find(victim);
    if (found == running_.end()) return;
    if (!read.ok()) return Again(victim);
    const SeenLease* seen = leases_.Find(victim);
    if (seen == nullptr || !StillMember(found->second)) return Drop(victim);
    if (leases_.HasEnded(found->second.victim)) return Remove(victim);
    if (then_take) return Take(victim, *seen);
    const Case ended = std::move(found->second);
    running_.erase(found);
    OnFailed(ended);
  });
}

// Called when the victim's lease record has changed, which ends the eviction.
void Evictor::OnFailed(const Case& ended) {
  context_.logger.Log(LogLevel::kInfo, "eviction given up: the member has written its lease",
                      {{"node", ended.victim.node_id}, {"evidence", ended.evidence}});
  int& tries = proved_evictions_[ended.victim.process_id];
  if (ended.ground == Ground::kSilence || ++tries >= kProvedEvictionsMax) return;
  witness_.Watch(ended.victim.process_id);
  resets_.Recheck(ended.victim.process_id);
}

void Evictor::Take(const remoting::ProcessId& victim, const SeenLease& seen) {
  const Case& eviction = running_.find(victim)->second;
  v1::Lease lease = seen.record;
  const std::string self = ToHex(context_.options.self.process_id);
  lease.set_node_id(eviction.victim.node_id);
  lease.set_process_id(ToBytes(victim));
  lease.set_incarnation(eviction.victim.incarnation);
  lease.set_lease_id(eviction.victim.lease_id);
  lease.set_counter(lease.counter() + 1);
  lease.set_nonce(context_.Nonce());
  const bool has_stopped =
      eviction.ground == Ground::kExit || eviction.victim.outage_max == Duration::zero();
  lease.set_state(has_stopped ? v1::Lease::STATE_EVICTED : v1::Lease::STATE_TAKEN);
  lease.set_view_version(seen.view_version);
  lease.clear_taken_for_us();
  lease.clear_unreachable();
  lease.set_evicted_by(context_.options.self.node_id);
  lease.set_evidence(eviction.evidence);
  PushWriteMark(lease.mutable_recent_writes(), lease.counter(), self, lease.nonce(),
                kRecentWritesMax);
  context_.Write(context_.records, Table::kLease, context_.LeaseKey(victim),
                 lease.SerializeAsString(), seen.revision, context_.options.record_timeout,
                 [this, victim](const CasResult& result) { OnTaken(victim, result); });
}

void Evictor::OnTaken(const remoting::ProcessId& victim, const CasResult& result) {
  const auto found = running_.find(victim);
  if (found == running_.end()) return;
  if (result.outcome == CasOutcome::kApplied) return Remove(victim);
  // If it was refused, the member is alive, or another evictor was faster.
  if (result.outcome == CasOutcome::kRefused) return Read(victim, false);
  // Repeat it at the same revision. If the write was applied after all, the repetition is refused,
  // and the read that follows shows the record as evicted.
  Again(victim);
}

void Evictor::Again(const remoting::ProcessId& victim) {
  Executor::TimerId& timer = running_.find(victim)->second.timer;
  context_.executor.Cancel(timer);
  timer = context_.After(context_.options.lease.renew_every / 8, [this, victim] { Begin(victim); });
}

// Judges by the present view, which is the one that a change of the view has just read.
bool Evictor::MayRemove(const Case& eviction) const {
  const Member* const member = context_.view->Find(eviction.victim.process_id);
  return eviction.ground == Ground::kExit || (member != nullptr && rule_.Allows(*member));
}

// Returns true for a member whose lease, as named by the view, is known to have ended.
bool Evictor::Takes(const v1::Member& member) const {
  const StatusOr<remoting::ProcessId> process = ParseProcessId(member.process_id());
  if (!process.ok()) return false;
  const auto found = running_.find(*process);
  if (found == running_.end() || !found->second.taken) return false;
  const Member& victim = found->second.victim;
  const bool same_lease =
      member.lease_id() == victim.lease_id || Injected(ProtocolFault::kEvictAnyLease);
  return member.incarnation() == victim.incarnation && same_lease && MayRemove(found->second);
}

void Evictor::Remove(const remoting::ProcessId& victim) {
  const auto found = running_.find(victim);
  if (found == running_.end()) return;
  Case& eviction = found->second;
  eviction.taken = true;
  if (eviction.removing) return;
  if (!StillMember(eviction)) return Drop(victim);
  if (!MayRemove(eviction)) rule_.Pursue(*context_.view->Find(victim));
  if (!MayRemove(eviction)) return Again(victim);
  eviction.removing = true;
  if (!std::exchange(eviction.announced, true)) {
    context_.logger.Log(LogLevel::kWarn, "member evicted",
                        {{"node", eviction.victim.node_id},
                         {"incarnation", eviction.victim.incarnation},
                         {"evidence", eviction.evidence}});
  }
  views_.Change(
      context_.options.lease.length,
      [this](v1::View* record, bool) -> StatusOr<bool> {  // removes all such members at once
        auto* members = record->mutable_members();
        const auto gone = std::remove_if(members->begin(), members->end(),
                                         [this](const v1::Member& m) { return Takes(m); });
        const bool removed = gone != members->end();
        members->erase(gone, members->end());
        return removed;
      },
      [this, victim](const Status&) {
        const auto again = running_.find(victim);
        if (again == running_.end()) return;
        again->second.removing = false;
        if (StillMember(again->second)) return Again(victim);
        running_.erase(again);
      });
}

}  // namespace quern::cluster::internal
