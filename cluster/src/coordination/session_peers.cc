#include "coordination/session_peers.h"

#include <algorithm>
#include <chrono>

#include "quern/cluster/control_plane_limits.h"
#include "quern/cluster/process_id.h"

namespace quern::cluster {
namespace {

using std::chrono::microseconds;
using std::chrono::seconds;

// The session of a waiter is read so often in the length of a lease, and that of a holder twice per renewal.
constexpr int kWaiterReadsPerLease = 4;
// No session is read or written more often than this in the time between two renewals.
constexpr int kTriesPerRenewal = 8;

}  // namespace

SessionPeers::Peer& SessionPeers::Find(const std::string& process) {
  const Time now = node_.clock.Now();
  if (peers_.size() >= sweep_at_) {
    std::erase_if(peers_, [&](const auto& entry) {
      return !entry.second.busy && now - entry.second.named_at > node_.lease.length;
    });
    sweep_at_ = std::max(kLockSessionsKept, 2 * peers_.size());
  }
  Peer& peer = peers_[process];
  peer.named_at = now;
  return peer;
}

bool SessionPeers::IsFresh(const Peer& peer) const {
  return peer.answered_at >= node_.clock.Now() - node_.lease.renew_every;
}

// A record that is missing or corrupt names no length, so the own one counts for it.
bool SessionPeers::IsOverdue(const Peer& peer) const {
  const uint64_t named =
      std::min<uint64_t>(peer.state.value.lease_us(), kLeaseLengthMax / microseconds(1));
  const Duration length = named == 0 ? node_.lease.length : microseconds(named);
  return peer.since <= node_.clock.Now() - length;
}

bool SessionPeers::IsDue(const Peer& peer, Duration interval) const {
  if (IsOverdue(peer) || peer.answered_at < peer.tried_at)
    interval = node_.lease.renew_every / kTriesPerRenewal;
  return !peer.busy && peer.tried_at <= node_.clock.Now() - interval;
}

bool SessionPeers::IsGone(const v1::LockClaim& claim) {
  Peer& peer = Find(claim.process_id());
  if (peer.HasEnded(claim.incarnation())) return true;
  const Time now = node_.clock.Now();
  if (next_waiter_read_ <= now && IsDue(peer, node_.lease.length / kWaiterReadsPerLease)) {
    next_waiter_read_ = std::max(next_waiter_read_, now - seconds(1)) +
                        Duration(seconds(1)) / kWaiterSessionReadsMax;
    Inquire(claim, peer);
  }
  return false;
}

bool SessionPeers::Examine(const v1::LockClaim& holder) {
  Peer& peer = Find(holder.process_id());
  if (peer.HasEnded(holder.incarnation())) return true;
  if (IsDue(peer, node_.lease.renew_every / 2)) Inquire(holder, peer);
  return IsFresh(peer) && !IsOverdue(peer);
}

// The write is the verdict. A renewal that was applied meanwhile makes it fail, and once it is applied, the
// owner must read it before it can renew again.
void SessionPeers::Inquire(const v1::LockClaim& claim, Peer& peer) {
  peer.busy = true;
  peer.tried_at = node_.clock.Now();
  const std::string& process = claim.process_id();
  if (!IsOverdue(peer) || !IsFresh(peer)) {
    return records_.Read(process, std::bind_front(&SessionPeers::OnAnswer, this, process));
  }
  StoredSession verdict = peer.state;
  verdict.value.set_number(claim.incarnation());
  verdict.value.set_ended(true);
  records_.Write(process, verdict,
                 [this, process](bool, const auto& state) { OnAnswer(process, state); });
}

void SessionPeers::OnAnswer(const std::string& process, const std::optional<StoredSession>& state) {
  Peer& peer = peers_.at(process);
  peer.busy = false;
  if (!state.has_value()) return;
  const bool was_in_doubt = !IsFresh(peer) || IsOverdue(peer);
  const uint64_t number = peer.state.value.number();
  // A record that has vanished counts as a change, too. It is only ever created, so a stale read is safe.
  const bool vanished = state->revision == 0 && peer.state.revision != 0 && IsOverdue(peer);
  peer.answered_at = node_.clock.Now();
  if (state->revision > peer.state.revision || peer.since == kNever || vanished) {
    peer.state = *state;
    peer.since = peer.answered_at;
  }
  if (was_in_doubt || peer.state.value.ended() || peer.state.value.number() != number) changed_();
}

void SessionPeers::Locate(const std::string& process, Located done) {
  auto found = [process, done = std::move(done)](const std::optional<StoredSession>& state) {
    if (!state.has_value() || state->value.address().empty()) return done(std::nullopt);
    done(remoting::PeerAddress{state->value.address(), ProcessIdFromBytes(process)});
  };
  const Peer& peer = Find(process);
  peer.state.revision != 0 ? found(peer.state) : records_.Read(process, std::move(found));
}

// After the deadline, the waiters have ended the session themselves.
void SessionPeers::EndRemoved(const std::string& process, Time deadline) {
  if (node_.clock.Now() >= deadline) return;
  const auto again = [this, process, deadline] {
    records_.executor().PostAfter(node_.lease.renew_every / 2,
                                  [this, process, deadline] { EndRemoved(process, deadline); });
  };
  records_.Read(process, [this, process, again](const std::optional<StoredSession>& state) {
    if (!state.has_value()) return again();
    if (state->revision == 0 || state->value.ended()) return;
    StoredSession verdict = *state;
    verdict.value.set_ended(true);
    records_.Write(process, verdict, [again](bool applied, const auto&) {
      if (!applied) again();
    });
  });
}

}  // namespace quern::cluster
