// The options and the counters of a ReliableProducer (reliable_producer.h). Value types.

#ifndef QUERN_DELIVERY_PRODUCER_OPTIONS_H_
#define QUERN_DELIVERY_PRODUCER_OPTIONS_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "quern/channel/limits.h"
#include "quern/delivery/limits.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/epoch.h"
#include "quern/runtime/status.h"

namespace quern {

class StateStore;

struct ProducerOptions {
  // Names the producer in errors, logs and dumps, and its queue if it is durable. Up to 255 bytes of
  // UTF-8 without control characters.
  std::string name = {};
  // Keeps unconfirmed messages in a state store. The next producer with this name, on any node that
  // sees the store, takes over the queue and sends them. The former one can store nothing more.
  // Where schedules are hosted, a grain that opens it in OnActivate() is woken while messages wait.
  bool durable = false;
  // For a durable producer of a grain: its epoch(). Then a stale activation cannot take the queue
  // back. Without an epoch, the producer that was opened last has it.
  Epoch epoch = {};
  // The store of a durable queue; null: the system's. It must outlive the system.
  StateStore* store = nullptr;

  // Send() waits while this many messages, or bytes of them, are unconfirmed. A durable producer
  // keeps at most kDurableWindowBytesMax.
  size_t window = kWindowDefault;
  size_t window_bytes = kWindowBytesDefault;
  // A batch that is not confirmed within this time is sent again. It is also the deadline of the
  // asks that the consumer makes while it handles the batch.
  Duration confirm_timeout = kConfirmTimeoutDefault;
  // A message that the consumer refuses, or on which it throws, is given up after this many tries.
  // 0: never; it holds up all later messages. The default is kMessageTriesDefault for a producer with
  // the callback on_given_up and without `park_after`, and never for others. Errors that may pass use no try: UNAVAILABLE,
  // DEADLINE_EXCEEDED, RESOURCE_EXHAUSTED, ABORTED and CANCELLED.
  int tries = kTriesAutomatic;
  // The producer ends if its tries have brought no progress for this long. Its unconfirmed messages
  // are given up, or stay in the durable queue.
  Duration give_up_after = Duration::max();
  // After its handle is destroyed, the producer continues to send for at most this long. By default
  // it continues until all is confirmed. It ends after kProducerLingerDefault only if its queue is
  // durable, or if its consumer is an actor that has ended.
  Duration linger = Duration::max();
  // A message that has used tries for this long is parked in the system's durable store, and later
  // ones overtake it (docs/operate/parked.md). Without a store it holds them up. It excludes a limit
  // of `tries`, and needs a type with a name.
  Duration park_after = Duration::max();
};

struct ProducerStats {
  uint64_t accepted = 0;  // including those found in the durable queue
  uint64_t confirmed = 0;
  uint64_t given_up = 0;
  uint64_t resent = 0;      // counts a message each time it is sent again
  uint64_t duplicates = 0;  // dropped by the consumer, as far as its confirmations have arrived
  size_t unconfirmed = 0;
  size_t unconfirmed_bytes = 0;
  Status last_error = {};  // why the last batch was not confirmed; OK if it was
  uint64_t parked = 0;
};

}  // namespace quern

#endif  // QUERN_DELIVERY_PRODUCER_OPTIONS_H_
