// A DurableStore in the memory of one process, for tests and simulations. It behaves as
// JetStreamStore does, and the same conformance suite tests both.
//
// Thread-safe.

#ifndef QUERN_CHANNEL_MEMORY_DURABLE_STORE_H_
#define QUERN_CHANNEL_MEMORY_DURABLE_STORE_H_

#include <cstddef>
#include <memory>

#include "quern/channel/durable_store.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/executor.h"

namespace quern {

struct MemoryDurableStoreOptions {
  // The clock, and the executor whose timers follow it. Both must outlive the store. Without an
  // executor, the store starts a thread, and throws absl::BadStatusOrAccess if it gets none.
  // A store with its own thread suits a real System, but not a StepSystem.
  const Clock* clock = &SystemClock();
  Executor* executor = nullptr;
  // The default is that of a nats-server.
  size_t value_bytes_max = (1u << 20) - durable_limits::kRecordOverheadBytes;
};

// Returns an empty store. With an executor, destroy it there, or while that runs nothing.
std::shared_ptr<DurableStore> MemoryDurableStore(const MemoryDurableStoreOptions& options = {});

}  // namespace quern

#endif  // QUERN_CHANNEL_MEMORY_DURABLE_STORE_H_
