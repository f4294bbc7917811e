// Says that a System is that of a datacenter's node, so its shards of schedules have peers. The node sets it
// before it hosts kinds. Users never include this header. Thread-safe.

#ifndef QUERN_SCHEDULE_INTERNAL_IN_DATACENTER_H_
#define QUERN_SCHEDULE_INTERNAL_IN_DATACENTER_H_

#include <atomic>

#include "quern/runtime/system_service.h"

namespace quern {
class System;
}

namespace quern::schedule {

struct InDatacenter final : SystemService {
  explicit InDatacenter(System& /*system*/) {}
  void Stop() override {}

  std::atomic<bool> is_set{false};
};

}  // namespace quern::schedule

#endif  // QUERN_SCHEDULE_INTERNAL_IN_DATACENTER_H_
