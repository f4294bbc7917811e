#include "event/event_envelopes.h"

#include "memory/thread_blocks.h"
#include "scheduler/scheduler.h"
#include "scheduler/worker.h"

namespace quern::internal {

// In a forked child, a thread of the parent may have held the depot's lock.
void* EventEnvelopes::NewRareBlock(uint8_t block_class) const {
  if (Worker::Current() == nullptr && ThreadBlocks::Count(block_class) == 0 &&
      !environment_.foreign() && !environment_.forked()) {
    MagazineDepot& depot = environment_.scheduler().depot();
    if (depot.Has(block_class)) ThreadBlocks::Refill(depot);
  }
  return AllocateBlock(BlockBytes(block_class), block_class);
}

}  // namespace quern::internal
