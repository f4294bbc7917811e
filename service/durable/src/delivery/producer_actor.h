// The actor behind a ReliableProducer does its I/O: it asks the consumer, calls the store, keeps the
// timer, and runs the callbacks. It has no timer while nothing is unconfirmed.

#ifndef QUERN_DURABLE_SRC_DELIVERY_PRODUCER_ACTOR_H_
#define QUERN_DURABLE_SRC_DELIVERY_PRODUCER_ACTOR_H_

#include <memory>

#include "delivery/actor_parts.h"
#include "delivery/producer_queue.h"
#include "quern/delivery/internal/producer_core.h"
#include "quern/runtime/protocol.h"
#include "quern/runtime/ref.h"

namespace quern::delivery {

// The handle is destroyed.
struct Linger {};

struct ProducerApi : Protocol<void(Wake), void(Linger), void(Await), void(ConsumerLink)> {};

// Starts the actor. It begins `queue` with the stored record, unless the producer is not durable.
StatusOr<Ref<ProducerApi>> SpawnProducer(System& system, std::shared_ptr<ProducerQueue> queue,
                                         ConsumerLink consumer, EncodedCallbacks callbacks);

}  // namespace quern::delivery

#endif  // QUERN_DURABLE_SRC_DELIVERY_PRODUCER_ACTOR_H_
