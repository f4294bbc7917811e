// The record of a store's identity while it is recovered. It has no id, so no node of any version can
// join; its number is that of the next incarnation. Pure functions.

#ifndef QUERN_CLUSTER_SRC_RECOVERY_CLOSED_RECORD_H_
#define QUERN_CLUSTER_SRC_RECOVERY_CLOSED_RECORD_H_

#include "quern/cluster/former_store.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/runtime/random.h"

namespace quern::cluster::internal {

inline bool IsClosed(const v1::StoreIncarnation& record) {
  return record.id() == 0 && record.has_recovery();
}

// Returns the record that closes `former`, or an empty one if the process knows no store.
v1::StoreIncarnation ClosedRecordFor(const FormerStore& former, Random& random);

// Returns `stored`, which may be open or empty, as a closed record that also covers `wanted`. It equals
// `stored` if that covers it already.
v1::StoreIncarnation Covering(v1::StoreIncarnation stored, const v1::StoreIncarnation& wanted);

// Returns true if `stored` is neither `closed`, nor that record opened, nor a later one.
bool Contradicts(const v1::StoreIncarnation& stored, const v1::StoreIncarnation& closed);

// Returns the record that replaces `closed` after the store has lost it. The store may have been opened
// meanwhile, so the incarnation that `closed` announces counts as lost, too.
v1::StoreIncarnation SuccessorOf(v1::StoreIncarnation closed, Random& random);

// Returns how long the leases of a closed record may last in the control plane.
Duration LeaseLengthIn(const v1::StoreIncarnation& closed);

// Returns how long its peer leases may last. Zero if so many members have ended that the others cannot
// acknowledge each other any more.
Duration PeerLeaseLengthIn(const v1::StoreIncarnation& closed);

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_RECOVERY_CLOSED_RECORD_H_
