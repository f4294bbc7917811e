// The session of this process in the global control plane, which it renews while it uses global locks.
//
// Executor only.

#ifndef QUERN_CLUSTER_SRC_COORDINATION_OWN_SESSION_H_
#define QUERN_CLUSTER_SRC_COORDINATION_OWN_SESSION_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "coordination/session_records.h"
#include "quern/cluster/internal/lease_renewal.h"

namespace quern::cluster {

class OwnSession {
 public:
  // Renewals end while `in_use` returns false. `changed` is called when a result below may have changed.
  OwnSession(SessionRecords& records, std::function<bool()> in_use, std::function<void()> changed);

  // Starts the renewals if they have ended.
  void Use();

  // Ends the session for good, so that others need not wait for its lease. Returns true once that is
  // written or has failed.
  bool Close();

  uint64_t number() const { return number_; }
  Time valid_until() const { return renewal_.valid_until(); }
  // Returns true from a Use() that finds little of the lease left until a renewal succeeds or fails.
  bool opening() const { return opening_; }

 private:
  void Renew();
  void OnWritten(bool applied, const std::optional<StoredSession>& state);
  bool Learn(const StoredSession& state);
  void RenewAfter(Duration delay);

  SessionRecords& records_;
  const LockNode& node_ = records_.node();
  const std::string process_;
  const std::function<bool()> in_use_;
  const std::function<void()> changed_;
  uint64_t number_ = NumbersUsedBefore(node_) + 1;
  uint64_t revision_ = 0;
  internal::LeaseRenewal renewal_{records_.executor(), node_.clock, node_.lease,
                                  [this] { Renew(); }};
  bool renewing_ = false;  // a write or its timer is under way
  bool opening_ = false;
  bool end_was_tried_ = false;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_COORDINATION_OWN_SESSION_H_
