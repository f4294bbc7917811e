// Ends all memberships in the lost incarnations of a store. It first seals the view, so that no member
// can join, replace its lease or remove another one. Then it marks each lease as evicted: those that
// the store lists, and those of the members that the record of the recovery names.
//
// Members of older versions understand both: a view without them, and an eviction. Executor only.

#ifndef QUERN_CLUSTER_SRC_RECOVERY_LEASE_SWEEP_H_
#define QUERN_CLUSTER_SRC_RECOVERY_LEASE_SWEEP_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "quern/cluster/v1/cluster.pb.h"
#include "recovery/recovery_calls.h"

namespace quern::cluster::internal {

class LeaseSweep {
 public:
  // The revisions of the sealed views and the ended leases, by key.
  using Ended = std::map<std::string, uint64_t>;
  using Done = std::function<void(StatusOr<Ended>)>;

  LeaseSweep(RecoveryCalls& calls, std::string cluster)
      : calls_(calls), cluster_(std::move(cluster)) {}

  // Sweeps once; one run at a time. UNAVAILABLE: run it again.
  void Run(const v1::StoreRecovery& recovery, Done done);

 private:
  struct Target {
    Table table = Table::kLease;
    Record record;                   // as last read; revision 0: missing
    v1::LostStore::Holder holder{};  // for a lease that is missing
    int attempts = 0;
  };

  void NextStore();
  void ListLeases(const v1::LostStore& store);
  // Ends the targets one after the other, then calls `then`.
  void EndTargets(const std::function<void()>& then);
  void ReadTarget(const std::function<void()>& then);
  void Fail(const std::string& why);

  RecoveryCalls& calls_;
  const std::string cluster_;
  std::deque<v1::LostStore> stores_;
  std::deque<Target> targets_;
  Ended ended_;
  Done done_;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_RECOVERY_LEASE_SWEEP_H_
