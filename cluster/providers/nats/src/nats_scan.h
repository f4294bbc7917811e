// Reads a bucket in the order of its sequences, up to the one that was the last when the scan began.
// For the loop's thread.

#ifndef QUERN_CLUSTER_SRC_NATS_SCAN_H_
#define QUERN_CLUSTER_SRC_NATS_SCAN_H_

#include <string>

#include "nats_batch_journal.h"
#include "nats_bucket.h"
#include "nats_loop.h"
#include "nats_requests.h"
#include "quern/cluster/control_plane.h"

namespace quern::cluster {

// Implements ControlPlane::Scan().
void ScanBucket(NatsLoop& loop, NatsRequests& requests, BatchJournal& journal,
                const NatsBucket& bucket, const std::string& cursor, Duration timeout,
                ControlPlane::ScanCallback done);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NATS_SCAN_H_
