// The options and the counters of a WorkPool (work_pool.h). Value types.

#ifndef QUERN_DELIVERY_WORK_POOL_OPTIONS_H_
#define QUERN_DELIVERY_WORK_POOL_OPTIONS_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "quern/channel/limits.h"
#include "quern/delivery/limits.h"
#include "quern/runtime/clock.h"

namespace quern {

struct WorkPoolOptions {
  // The name of the pool's actor under the root, by which workers find it:
  // system.Find<WorkPoolApi>("//node/name"). Empty: it has none.
  std::string name = {};
  // Submit() waits while this many jobs wait or run.
  size_t capacity = kPoolJobsDefault;
  // A job is given up after it has failed this often: its handler returned an error or threw, its
  // worker died, or its time was over. UNAVAILABLE and RESOURCE_EXHAUSTED mean that it has not run,
  // and use no try. Neither does the CANCELLED of a worker that is being stopped, up to 32 times.
  // The default is kJobTriesDefault for a pool with the callback OnDone. Others never give a job up.
  int tries = kTriesAutomatic;
  // Bounds each try. It is how long a worker that hangs keeps its job.
  Duration job_timeout = kJobTimeoutDefault;
  // A job that has used tries for this long is parked in the system's durable store
  // (docs/operate/parked.md). Only a pool without `tries` and OnDone parks, and only if its workers
  // could be on other nodes. A job that is not parked keeps its place in `capacity`, and runs again.
  Duration park_after = kJobParkAfterDefault;
};

struct WorkPoolStats {
  size_t workers = 0;
  size_t waiting = 0;
  size_t running = 0;
  uint64_t done = 0;
  uint64_t given_up = 0;
  uint64_t resent = 0;  // counts a job each time it goes to a worker again
  uint64_t parked = 0;
};

}  // namespace quern

#endif  // QUERN_DELIVERY_WORK_POOL_OPTIONS_H_
