// The requests that wait at the owner of a partition until their grain is active, or until they expire.

#ifndef QUERN_CLUSTER_SRC_DIRECTORY_WAITING_LOCATES_H_
#define QUERN_CLUSTER_SRC_DIRECTORY_WAITING_LOCATES_H_

#include <deque>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "directory/directory_core.h"
#include "directory/owned_partitions.h"
#include "directory/owner_entries.h"

namespace quern::cluster::internal {

class WaitingLocates {
 public:
  // `partitions` and `entries` explain why a request has expired.
  WaitingLocates(DirectoryCore& core, const OwnedPartitions& partitions, OwnerEntries& entries)
      : core_(core), partitions_(partitions), entries_(entries) {}

  void Add(const GrainId& id, const remoting::ProcessId& asker,
           const ReplyTo<v1::LocateReply>& reply);

  bool Has(const GrainId& id) const { return waiters_.contains(id); }
  // Returns the member that has asked first. A request waits for the grain.
  const remoting::ProcessId& FirstAsker(const GrainId& id) const;
  size_t size() const { return size_; }

  // These answer all requests for the grain.
  void Answer(const GrainId& id, v1::LocateReply answer);
  void Fail(const GrainId& id, const Status& status);
  void Fail(const GrainId& id, const v1::ActivationFailure& failure);

  // Forgets the timer. No request waits.
  void Reset();

 private:
  struct Waiter {
    Time expires;
    remoting::ProcessId asker{};
    ReplyTo<v1::LocateReply> reply;
  };

  std::vector<Waiter> Take(const GrainId& id);
  void ExpireLater();
  void Expire(const GrainId& id, Time now);
  std::string WhyWaiting(const GrainId& id) const;

  DirectoryCore& core_;
  const OwnedPartitions& partitions_;
  OwnerEntries& entries_;
  std::unordered_map<GrainId, std::vector<Waiter>, GrainIdHash> waiters_;  // no vector is empty
  size_t size_ = 0;
  std::deque<std::pair<Time, GrainId>> expiries_;  // of the waiters, in order; some are answered
  bool expiring_ = false;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_DIRECTORY_WAITING_LOCATES_H_
