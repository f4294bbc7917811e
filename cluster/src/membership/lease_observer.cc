#include "membership/lease_observer.h"

#include <algorithm>
#include <utility>

#include "view/view_record.h"
#include "view/voters.h"

namespace quern::cluster::internal {
namespace {

bool IsOver(const v1::Lease& lease) {
  return lease.state() > v1::Lease::STATE_LIVE || lease.state() == v1::Lease::STATE_TAKEN;
}

}  // namespace

void LeaseObserver::Track(const View& view) {
  for (const Member& member : view.members) {
    if (member.process_id == context_.options.self.process_id) continue;
    const auto [found, is_new] = seen_.try_emplace(member.process_id);
    SeenLease& seen = found->second;
    // A member that has just replaced its lease was alive then. Give it a full lease length to
    // write the new record.
    if (is_new || seen.lease_id != member.lease_id) {
      seen.lease_id = member.lease_id;
      seen.known_at = history_.total();
      seen.read_at.reset();
    }
    seen.length = context_.LeaseLengthOf(member);
    seen.can_observe = member.state != MemberState::kJoining;
  }
  std::erase_if(seen_, [&](const auto& entry) { return view.Find(entry.first) == nullptr; });
}

void LeaseObserver::OnSession(const remoting::ProcessId& process, bool stands) {
  SetDoubt(process, &SeenLease::session_ended, !stands);
}

void LeaseObserver::OnSuspicion(const remoting::ProcessId& process, bool suspected) {
  SetDoubt(process, &SeenLease::suspected, suspected);
}

void LeaseObserver::SetDoubt(const remoting::ProcessId& process, bool SeenLease::* cause,
                             bool holds) {
  const auto found = seen_.find(process);
  if (found == seen_.end()) return;
  SeenLease& seen = found->second;
  seen.*cause = holds;
  if (!seen.session_ended && !seen.suspected) {
    seen.doubted_at.reset();
  } else if (!seen.doubted_at) {
    seen.doubted_at = history_.total();
  }
}

void LeaseObserver::OnOwnRenewal(Time sent, uint64_t revision) {
  last_sent_ = sent;
  const LeaseTimes& times = context_.options.lease;
  const Duration gap_max = 2 * times.renew_every + times.renew_timeout;
  if (history_.Add(revision, context_.clock.Now(), gap_max)) return;
  // The store may have expired leases during the gap, so read them again.
  for (auto& [process, seen] : seen_) seen.read_at.reset();
}

Duration LeaseObserver::Silence(const SeenLease& seen) const {
  const Duration written = seen.revision == 0 ? Duration::zero() : history_.At(seen.revision);
  return history_.total() - std::max(seen.known_at, written);
}

// A lease that has been taken keeps changing while its eviction waits (RemovalRule).
bool LeaseObserver::IsLate(const SeenLease& seen) {
  const bool taken =
      seen.record.state() == v1::Lease::STATE_TAKEN && seen.record.lease_id() == seen.lease_id;
  return taken || seen.silent_when_read >= seen.length / 2;
}

// ---- Which leases are due

void LeaseObserver::ReadDue() { Visit(context_.options.lease.renew_every / 2, false); }

void LeaseObserver::Visit(Duration pause_max, bool only_unread) {
  int rank = 0;
  const auto visit = [&](const remoting::ProcessId& process, SeenLease& seen) {
    seen.rank = rank;
    if (seen.can_observe && !seen.doubted_at && !IsLate(seen)) ++rank;
    if (seen.reading || (only_unread && seen.read_at) || !IsDue(process, seen)) return;
    seen.reading = true;
    const auto pause = static_cast<uint64_t>(pause_max.count());
    context_.After(Duration(pause == 0 ? 0 : context_.random.Below(pause)),
                   [this, process] { Read(process, nullptr); });
  };
  const auto after_us = seen_.upper_bound(context_.options.self.process_id);
  for (auto it = after_us; it != seen_.end(); ++it) visit(it->first, it->second);
  for (auto it = seen_.begin(); it != after_us; ++it) visit(it->first, it->second);
}

bool LeaseObserver::IsDeclaredGone(const remoting::ProcessId& process) const {
  const std::vector<std::string>& ids = context_.options.gone_members;
  return context_.options.silent_members_are_gone ||
         (!ids.empty() && std::ranges::count(ids, GoneIdOf(process)) > 0);
}

bool LeaseObserver::IsDue(const remoting::ProcessId& process, const SeenLease& seen) const {
  const Duration step = context_.options.lease.renew_every;
  // Read the lease shortly before it can have run out, so that our next renewal can confirm the
  // silence.
  const bool declared = seen.moves == 0 && IsDeclaredGone(process);
  if (seen.rank < kLeaseObservers || declared) {
    return !seen.read_at || Silence(seen) + 3 * step / 2 >= seen.length;
  }
  if (!seen.doubted_at) return false;
  // Beyond the regular observers, the threshold grows with the distance, so that one member at a
  // time joins in.
  const Duration written = seen.read_at ? history_.At(seen.revision) : Duration::zero();
  const Duration since = std::max({*seen.doubted_at, seen.known_at, written});
  return history_.total() - since >= seen.length + (seen.rank - kLeaseObservers + 1) * step / 8;
}

// ---- Reading

void LeaseObserver::Read(const remoting::ProcessId& process,
                         std::function<void(const Status&)> done) {
  context_.records.Get(
      Table::kLease, context_.LeaseKey(process), context_.options.record_timeout,
      context_.Posted([this, process, done = std::move(done)](const StatusOr<Record>& read) {
        const bool answered = read.ok() || absl::IsNotFound(read.status());
        if (const auto found = seen_.find(process); found != seen_.end()) {
          found->second.reading = false;
          if (answered) Took(process, found->second, read);
        }
        if (done) return done(answered ? absl::OkStatus() : read.status());
        const auto found = seen_.find(process);
        if (!answered || found == seen_.end()) return;
        const SeenLease& seen = found->second;
        if (IsOver(seen.record)) return ended_(process);
        if (IsLate(seen)) Visit(Duration::zero(), true);  // it cannot observe: others must
      }));
}

void LeaseObserver::Took(const remoting::ProcessId& process, SeenLease& seen,
                         const StatusOr<Record>& read) {
  const uint64_t revision = read.ok() ? read->revision : 0;
  const bool news = !seen.read_at || seen.revision != revision;
  if (news) seen.read_at = context_.clock.Now();
  // The store may have expired the record, or the member has not written it yet. The member counts
  // as silent only if that lasts.
  if (news && revision == 0) seen.known_at = history_.total();
  const bool moved = seen.revision != 0 && revision > seen.revision;
  seen.revision = revision;
  // Any other record says nothing about the member, and an evictor must not copy its fields.
  const bool is_its_lease = read.ok() && seen.record.ParseFromString(read->value) &&
                            seen.record.process_id() == ToBytes(process);
  if (!is_its_lease) seen.record.Clear();
  if (moved && !IsOver(seen.record) && seen.record.state() != v1::Lease::STATE_REVOKED)
    ++seen.moves;
  seen.view_version = std::max(seen.view_version, seen.record.view_version());
  seen.silent_when_read = Silence(seen);
}

// ---- Results of the reads

bool LeaseObserver::HasEnded(const Member& member) const {
  const SeenLease* seen = Find(member.process_id);
  return seen != nullptr && IsOver(seen->record) && seen->record.lease_id() == member.lease_id;
}

bool LeaseObserver::HasStopped(const Member& member) const {
  return HasEnded(member) && Find(member.process_id)->record.state() != v1::Lease::STATE_TAKEN;
}

bool LeaseObserver::IsSilent(const Member& member) const {
  const SeenLease* seen = Find(member.process_id);
  // A renewal of ours, sent after that read, has succeeded. So the store had not lost any writes at
  // the time of the read.
  return seen != nullptr && seen->read_at && *seen->read_at <= last_sent_ && IsLate(*seen) &&
         Silence(*seen) >= seen->length;
}

const SeenLease* LeaseObserver::Find(const remoting::ProcessId& process) const {
  const auto found = seen_.find(process);
  return found == seen_.end() ? nullptr : &found->second;
}

std::map<remoting::ProcessId, uint64_t> LeaseObserver::ViewVersions() const {
  std::map<remoting::ProcessId, uint64_t> versions;
  for (const auto& [process, seen] : seen_) {
    if (seen.view_version != 0) versions[process] = seen.view_version;
  }
  return versions;
}

}  // namespace quern::cluster::internal
