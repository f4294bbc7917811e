// A relay is a grain without state that passes requests on to the shard of its datacenter that has the same
// number. Unlike that shard, it can be called from other datacenters, because its key names its own.

#ifndef QUERN_DURABLE_SRC_SCHEDULE_SHARD_RELAY_H_
#define QUERN_DURABLE_SRC_SCHEDULE_SHARD_RELAY_H_

#include <chrono>

#include "schedule/shard_protocol.h"

namespace quern::schedule {

inline constexpr Duration kForwardTimeout = std::chrono::seconds(30);

// The requests that a shard passes on to a relay, or to the shard of a home.
struct ForwardedApi : Protocol<void(SetRequest), void(CancelRequest), void(PauseRequest),
                               Listing(ListRequest), void(AdoptRequest), Looked(LookRequest)> {
  static constexpr std::string_view kKind = "quern.schedules.relay";
};

// Fails as System::Host() does. Thread-safe.
Status HostShardRelays(System& system);

}  // namespace quern::schedule

#endif  // QUERN_DURABLE_SRC_SCHEDULE_SHARD_RELAY_H_
