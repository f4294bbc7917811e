// Deletes the records of Table::kLease that nodes have left behind. It lists the table at intervals,
// and deletes a record by compare-and-set if it has the same revision as one interval before.
//
// etcd's own leases would do this too, but a renewal would then depend on a second request, and on
// timers of the server. I/O thread only.

#ifndef QUERN_CLUSTER_SRC_LEASE_SWEEPER_H_
#define QUERN_CLUSTER_SRC_LEASE_SWEEPER_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "etcd_records.h"

namespace quern::cluster {

class LeaseSweeper {
 public:
  LeaseSweeper(Executor& executor, const EtcdLink& link, EtcdRecords& records, Duration interval)
      : executor_(executor), link_(link), records_(records), interval_(interval) {}

  // Both are idempotent. It does not start again after Stop().
  void Start();
  void Stop();

 private:
  void Sweep();
  void OnListed(const StatusOr<std::vector<Record>>& listed);

  Executor& executor_;
  const EtcdLink& link_;
  EtcdRecords& records_;
  const Duration interval_;
  std::map<std::string, uint64_t> revisions_;  // of the last list
  uint64_t connection_ = 0;                    // that made it
  Executor::TimerId timer_ = 0;
  bool started_ = false;
  bool stopped_ = false;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_LEASE_SWEEPER_H_
