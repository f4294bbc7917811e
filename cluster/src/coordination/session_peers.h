// The peers of global locks: a claim lasts as long as its session. This class reads the sessions that the
// locks ask about, and ends those that have been silent for the length of their lease by this node's clock.
// It has no timer for that, so it does nothing while no caller waits.
//
// A claim is gone once its session has ended or was replaced. That never becomes false again, so a
// stale read is safe.
//
// Executor only.

#ifndef QUERN_CLUSTER_SRC_COORDINATION_SESSION_PEERS_H_
#define QUERN_CLUSTER_SRC_COORDINATION_SESSION_PEERS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "coordination/lock_peers.h"
#include "coordination/session_records.h"
#include "quern/cluster/lock_limits.h"

namespace quern::cluster {

class SessionPeers final : public LockPeers {
 public:
  // `changed` is called when IsGone() or Examine() may have a new result.
  SessionPeers(SessionRecords& records, std::function<void()> changed)
      : records_(records), changed_(std::move(changed)) {}

  // Ends the session of a process that has left this cluster's view, if it has one.
  void OnRemoved(const std::string& process) {
    EndRemoved(process, TimeAfter(node_.clock.Now(), node_.lease.length));
  }

  bool IsGone(const v1::LockClaim& claim) override;
  bool Examine(const v1::LockClaim& holder) override;
  void Locate(const std::string& process, Located done) override;

 private:
  struct Peer {
    bool HasEnded(uint64_t number) const {
      return number < state.value.number() ||
             (number == state.value.number() && state.value.ended());
    }

    StoredSession state{};
    Time since = kNever;  // when this revision was first seen, which is after its write began
    Time answered_at = Time::min();  // of the control plane
    Time tried_at = Time::min();
    Time named_at{};  // by a lock
    bool busy = false;
  };

  Peer& Find(const std::string& process);
  bool IsFresh(const Peer& peer) const;
  bool IsOverdue(const Peer& peer) const;
  bool IsDue(const Peer& peer, Duration interval) const;
  void Inquire(const v1::LockClaim& claim, Peer& peer);
  void OnAnswer(const std::string& process, const std::optional<StoredSession>& state);
  void EndRemoved(const std::string& process, Time deadline);

  SessionRecords& records_;
  const LockNode& node_ = records_.node();
  const std::function<void()> changed_;
  std::map<std::string, Peer> peers_;  // by process
  size_t sweep_at_ = kLockSessionsKept;
  Time next_waiter_read_ = Time::min();
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_COORDINATION_SESSION_PEERS_H_
