#include "membership/reach_monitor.h"

#include <algorithm>
#include <utility>

namespace quern::cluster::internal {

void ReachMonitor::OnView(const View& view) {
  std::map<remoting::ProcessId, Peer> earlier = std::exchange(peers_, {});
  for (const Member& member : view.members) {
    const remoting::ProcessId& process = member.process_id;
    if (process == context_.self() || member.state == MemberState::kJoining || member.departs()) {
      continue;
    }
    const auto known = earlier.find(process);
    peers_[process] =
        known != earlier.end() ? known->second : Peer{.untried = !sessions_.contains(process)};
  }
}

void ReachMonitor::OnSession(const remoting::ProcessId& process, bool stands) {
  if (stands) sessions_.insert(process);
  if (!stands) sessions_.erase(process);
  const auto found = peers_.find(process);
  if (found == peers_.end()) return;
  found->second.session_ended = !stands;
  found->second.untried = false;
}

void ReachMonitor::OnSuspicion(const remoting::ProcessId& process, bool suspected) {
  if (const auto found = peers_.find(process); found != peers_.end()) {
    found->second.suspected = suspected;
  }
}

void ReachMonitor::OnOwnRenewal(uint64_t revision) {
  own_revision_ = revision;
  for (auto& [process, peer] : peers_) {
    const bool is_doubted =
        peer.untried || peer.session_ended || peer.suspected || peer.failing_since;
    if (is_doubted && !peer.probing) Probe(*context_.FindMember(process), peer);
  }
  ReadLeases();
}

void ReachMonitor::Probe(const Member& member, Peer& peer) {
  peer.probing = true;
  const auto done = [this, process = member.process_id,
                     began = context_.clock.Now()](remoting::ProbeResult result) {
    const auto found = peers_.find(process);
    if (found == peers_.end()) return;
    Peer& probed = found->second;
    probed.probing = false;
    if (result == remoting::ProbeResult::kSameProcess) {
      probed.untried = false;
      probed.failing_since.reset();
    } else if (!probed.failing_since) {
      probed.failing_since = began;
      probed.own_revision = own_revision_;
    }
  };
  context_.port->ProbeMember(member.peer(), context_.options.lease.length / 5,
                             context_.Posted(done));
}

// Reads a few at a time, in turns, so that the loss of many members does not flood the store.
void ReachMonitor::ReadLeases() {
  if (MissesALiveMember(context_.options.lease.length / 2)) return;
  std::vector<remoting::ProcessId> unknown;
  for (const remoting::ProcessId& process : Unreachable()) {
    const bool has_ended = leases_.HasEnded(*context_.FindMember(process));
    if (!has_ended && !Lives(process, peers_.at(process))) unknown.push_back(process);
  }
  for (size_t i = 0; i < std::min<size_t>(unknown.size(), kLeaseObservers); ++i) {
    leases_.Read(unknown[reads_++ % unknown.size()], [](const Status&) {});
  }
}

bool ReachMonitor::HasFailedFor(const Peer& peer, Duration time) const {
  return peer.failing_since && context_.clock.Now() - *peer.failing_since >= time;
}

bool ReachMonitor::Lives(const remoting::ProcessId& process, const Peer& peer) const {
  const SeenLease* const seen = leases_.Find(process);
  return seen != nullptr && seen->revision > peer.own_revision &&
         seen->record.state() == v1::Lease::STATE_LIVE;
}

std::vector<remoting::ProcessId> ReachMonitor::Unreachable() const {
  std::vector<remoting::ProcessId> processes;
  for (const auto& [process, peer] : peers_) {
    if (HasFailedFor(peer, context_.options.lease.length / 5)) processes.push_back(process);
  }
  return processes;
}

bool ReachMonitor::MissesALiveMember(Duration time) const {
  return std::ranges::any_of(peers_, [&](const auto& entry) {
    return HasFailedFor(entry.second, time) && Lives(entry.first, entry.second);
  });
}

bool ReachMonitor::IsIsolated() const {
  return MissesALiveMember(Duration::zero()) && Unreachable().size() == peers_.size();
}

}  // namespace quern::cluster::internal
