#include "grain/store_run.h"

#include <utility>

#include "grain/store_call.h"
#include "quern/runtime/internal/row_store.h"

namespace quern::internal {

void StoreRun::Begin(Duration timeout) {
  store_.BeginRun(timeout, [self = shared_from_this()](const StatusOr<uint64_t>& number) {
    if (number.ok()) self->Keep(*number);
  });
}

void StoreRun::Keep(uint64_t number) {
  uint64_t unknown = kUnknown;
  number_.compare_exchange_strong(unknown, number, std::memory_order_acq_rel);
}

StatusOr<Epoch> StoreRun::ClaimEpoch(Activation& activation, Duration timeout) {
  const Epoch& epoch = activation.epoch();
  // Only the epochs of a cluster have more than a counter.
  const bool local = epoch == Epoch{.counter = epoch.counter};
  if (!local) return epoch;
  if (number_.load(std::memory_order_acquire) == kUnknown) {
    const StatusOr<uint64_t> number = AwaitStore<uint64_t>(
        activation, timeout, [&](auto done) { store_.BeginRun(timeout, std::move(done)); });
    if (!number.ok()) return number.status();
    Keep(*number);
  }
  return Epoch{.view_version = number_.load(std::memory_order_acquire), .counter = epoch.counter};
}

}  // namespace quern::internal
