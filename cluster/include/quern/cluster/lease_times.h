// The durations that govern a node's lease. Members may use different ones, because each is judged
// by its own. To change them, restart one node after the other.
//
//   NodeOptions options;
//   options.lease = LeaseTimes().DividedBy(10);
//
// A value type.

#ifndef QUERN_CLUSTER_LEASE_TIMES_H_
#define QUERN_CLUSTER_LEASE_TIMES_H_

#include <chrono>

#include "quern/cluster/limits.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern::cluster {

struct LeaseTimes {
  Duration length = std::chrono::seconds(20);        // observers evict after this much silence
  Duration renew_every = std::chrono::seconds(2);    // between the starts of two renewals
  Duration renew_timeout = std::chrono::seconds(1);  // of one attempt
  Duration fence_at = std::chrono::seconds(16);      // the holder stops serving after this
  // A holder that cannot renew continues to serve while a majority of the members acknowledges it,
  // but at most this long after its last renewal (the peer lease). Zero switches that off. If half
  // of the members or more vanish without proof of exit, the others may have to wait this long.
  Duration outage_max = kOutageMaxDefault;

  // Returns these times divided by `divisor`. Tests use 10.
  LeaseTimes DividedBy(int divisor) const {
    return {length / divisor, renew_every / divisor, renew_timeout / divisor, fence_at / divisor,
            outage_max / divisor};
  }

  // Returns INVALID_ARGUMENT if a node with these times might still serve after others took over,
  // or could not renew in time.
  Status Validate() const;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_LEASE_TIMES_H_
