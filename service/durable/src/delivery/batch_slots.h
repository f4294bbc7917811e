// BatchSlots let the producers and outboxes of a System take turns at a consumer. A backlog of many
// senders waits here, and not in the consumer's mailbox, where it would time out and hold up the closes
// and all other messages. A BatchPace decides how many slots there are.
//
//   BatchSlots::Sender sender = system.Service<BatchSlots>().Join(consumer, timeout, slots_max);
//   if (auto slot = sender.Take(later)) Ask(window.Extend(sender.Begin(slot, now)));
//   sender.End(messages, answer, later);
//
// Thread-safe, but a Sender has one owner.

#ifndef QUERN_DURABLE_SRC_DELIVERY_BATCH_SLOTS_H_
#define QUERN_DURABLE_SRC_DELIVERY_BATCH_SLOTS_H_

#include <cstddef>
#include <functional>
#include <memory>
#include <string>

#include "delivery/batch_pace.h"
#include "quern/runtime/system_service.h"

namespace quern {
class System;
}

namespace quern::delivery {

class BatchSlots final : public SystemService {
  class Line;
  struct Lines;
  struct Place;

 public:
  using Slot = std::shared_ptr<Place>;  // is free again when its last copy is destroyed
  // Gets a slot, or the timeout of an earlier batch if the consumer answers nothing. Runs on any thread.
  using Later = std::function<void(StatusOr<Slot>)>;

  // A sender that has at most one batch under way.
  class Sender {
   public:
    explicit Sender(std::shared_ptr<Line> line) : line_(std::move(line)) {}

    // Returns a slot. If none is free, returns null and calls `later`.
    Slot Take(Later later);
    // Returns a slot even if none is free.
    Slot TakeAtOnce();

    // Keeps the slot for a batch that is sent now, and returns how many messages that may have.
    size_t Begin(Slot slot, Time now);
    // Frees the slot of a batch that had so many `messages`. No effect if the sender has none.
    void End(size_t messages, const StatusOr<Confirmation>& answer, Time now);
    // Counts a batch as timed out, although its ask continues. Until End() it occupies only one of
    // `slots_max`, so a batch that hangs does not hold up other senders.
    void NoteOverdue(size_t messages, Time now);

   private:
    std::shared_ptr<Line> line_;
    BatchPace::Sender history_;
    Slot slot_;
  };

  explicit BatchSlots(System& system);
  void Stop() override {}

  // Returns a sender that takes turns with all others that have the same arguments.
  Sender Join(const std::string& consumer, Duration timeout, size_t slots_max);

 private:
  const std::shared_ptr<Lines> lines_;  // shared with each line, which may outlive the System
};

}  // namespace quern::delivery

#endif  // QUERN_DURABLE_SRC_DELIVERY_BATCH_SLOTS_H_
