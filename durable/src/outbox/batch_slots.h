// BatchSlots limit the batches that all outboxes of a System have under way to one receiver. Without
// them, a backlog of many senders would wait in the receiver's mailbox, in front of the closes that keep
// its marks small. Thread-safe.

#ifndef QUERN_DURABLE_SRC_OUTBOX_BATCH_SLOTS_H_
#define QUERN_DURABLE_SRC_OUTBOX_BATCH_SLOTS_H_

#include <functional>
#include <memory>

#include "quern/runtime/grain_id.h"
#include "quern/runtime/system_service.h"

namespace quern {
class System;
}

namespace quern::outbox {

class BatchSlots final : public SystemService {
 public:
  using Slot = std::shared_ptr<void>;  // is free again when its last copy is destroyed

  explicit BatchSlots(System& system);
  void Stop() override {}

  // Returns a slot. If none is free, returns null, and calls `later` with one on any thread.
  Slot Take(const GrainId& receiver, std::function<void(Slot)> later);

 private:
  class Lines;

  const std::shared_ptr<Lines> lines_;  // shared with the slots, which may outlive the System
};

}  // namespace quern::outbox

#endif  // QUERN_DURABLE_SRC_OUTBOX_BATCH_SLOTS_H_
