// The peer leases in the record of a recovery. Each former member that takes part adds its view, and that
// it has ended. The record then shows whether the others may still be a majority. Pure functions.

#ifndef QUERN_CLUSTER_SRC_RECOVERY_LOST_VOTERS_H_
#define QUERN_CLUSTER_SRC_RECOVERY_LOST_VOTERS_H_

#include "quern/cluster/former_store.h"
#include "quern/cluster/v1/cluster.pb.h"

namespace quern::cluster::internal {

// Writes what a former member knows into `store`. It must have had a view.
void FillVoters(const FormerStore& former, v1::LostStore& store);

// Adds the knowledge in `from` to `to`, unless `to` has as new a view and rules out peer leases already:
// each change of the record begins the wait of the recovery again.
void MergeVoters(const v1::LostStore& from, v1::LostStore& to);

// Returns true if the members that have not ended may acknowledge each other.
bool MayHavePeerLeases(const v1::LostStore& store);

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_RECOVERY_LOST_VOTERS_H_
