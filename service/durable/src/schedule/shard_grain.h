// A shard is a grain that holds the schedules of some receivers in a ScheduleTable, stores their
// changes, and sends their ticks. It never waits for a receiver, so receivers may call it.
// A datacenter has shards, and so has each home that can fail over; see forwarder.h.

#ifndef QUERN_DURABLE_SRC_SCHEDULE_SHARD_GRAIN_H_
#define QUERN_DURABLE_SRC_SCHEDULE_SHARD_GRAIN_H_

#include <cstdint>

#include "quern/runtime/status.h"

namespace quern {
class System;
}

namespace quern::schedule {

enum class Site : uint8_t { kOneProcess, kCluster };

// Fails as System::Host() does. Thread-safe.
Status HostShards(System& system, Site site);

}  // namespace quern::schedule

#endif  // QUERN_DURABLE_SRC_SCHEDULE_SHARD_GRAIN_H_
