// The number of this system's run of a state store. The store hands out increasing numbers
// (StateStore::BeginRun). Without a cluster, the number is the most significant part of the epochs
// under which grains claim their state. A new system can thus claim what an earlier one owned, even
// if the wall clock was set back in between.
//
//   auto run = std::make_shared<StoreRun>(store);
//   run->Begin(5s);                                                  // when a kind is hosted
//   StatusOr<Epoch> epoch = run->ClaimEpoch(activation, 5s);
//
// Thread-safe. The store must outlive it.

#ifndef QUERN_RUNTIME_SRC_GRAIN_STORE_RUN_H_
#define QUERN_RUNTIME_SRC_GRAIN_STORE_RUN_H_

#include <atomic>
#include <cstdint>
#include <memory>

#include "quern/runtime/clock.h"
#include "quern/runtime/epoch.h"
#include "quern/runtime/state_store.h"
#include "quern/runtime/status.h"

namespace quern::internal {

class Activation;

class StoreRun : public std::enable_shared_from_this<StoreRun> {
 public:
  explicit StoreRun(StateStore& store) : store_(store) {}

  // Requests the number from the store. Called when a kind is hosted, so that numbers follow the
  // order in which systems started. If the store does not answer, the first claim asks again. Never
  // suspends.
  void Begin(Duration timeout);

  // Returns the epoch under which the activation claims its record: its own one if a cluster issued
  // it, otherwise one with the number of the run. Suspends until the number is known. Fails with
  // the store's error.
  StatusOr<Epoch> ClaimEpoch(Activation& activation, Duration timeout);

 private:
  static constexpr uint64_t kUnknown = UINT64_MAX;

  // Stores the number unless one is already known.
  void Keep(uint64_t number);

  StateStore& store_;
  std::atomic<uint64_t> number_{kUnknown};
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_STORE_RUN_H_
