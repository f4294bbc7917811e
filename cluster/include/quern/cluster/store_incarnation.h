// The identity of a control plane's store. The first node that reaches an empty store gives it a
// random id, and all other nodes read that. The id is part of the keys of its records, the number
// part of every epoch.
//
//   OpenStoreIncarnation(plane, io, {.cluster = "flights"}, [&](StatusOr<StoreIdentity> store) {
//     if (store.ok()) keys.emplace("flights", store->id);
//   });
//
// Any number of nodes may call it at the same time and repeatedly: all get the same result.

#ifndef QUERN_CLUSTER_STORE_INCARNATION_H_
#define QUERN_CLUSTER_STORE_INCARNATION_H_

#include <cstdint>
#include <functional>
#include <iosfwd>
#include <string>

#include "quern/cluster/control_plane.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/executor.h"
#include "quern/runtime/random.h"
#include "quern/runtime/status.h"

namespace quern::cluster {

struct StoreIdentity {
  uint64_t id = 0;      // random, never 0
  uint64_t number = 0;  // starts at 1, rises when the store is rebuilt

  bool operator==(const StoreIdentity&) const = default;
};

// "store 3 (id 12345)"
std::ostream& operator<<(std::ostream& out, const StoreIdentity& identity);

struct StoreIncarnationOptions {
  std::string cluster;
  Duration timeout = std::chrono::seconds(10);
  Clock* clock = &SystemClock();
  Random* random = &SystemRandom();
  // The number for a store that has no identity yet. An in-memory store that starts empty, while
  // the data that its epochs guard are kept, needs a higher number each time.
  uint64_t number = 1;
};

// Reads or creates the identity. `done` is called once, on any thread; `plane` and `executor` (for
// retries) must live until then. Thread-safe.
//   UNAVAILABLE  The store could not be reached in time.
//   DATA_LOSS    The record is not a StoreIncarnation.
//   ABORTED      The store is being recovered (store_recovery.h).
//   CANCELLED    The plane was destroyed.
void OpenStoreIncarnation(ControlPlane& plane, Executor& executor, StoreIncarnationOptions options,
                          std::function<void(StatusOr<StoreIdentity>)> done);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_STORE_INCARNATION_H_
