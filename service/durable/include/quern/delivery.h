// Reliable delivery between actors and grains, and work pulling (docs/use/channels/delivery.md).
//
//   ReliableProducer  sends messages to one consumer: in order, once, until they are confirmed
//   Batch, Marks      the consumer's side of it
//   WorkPool          gives jobs to whichever worker is free, and to another one if that dies

#ifndef QUERN_DELIVERY_H_
#define QUERN_DELIVERY_H_

#include "quern/delivery/batch.h"
#include "quern/delivery/limits.h"
#include "quern/delivery/marks.h"
#include "quern/delivery/metric_names.h"
#include "quern/delivery/reliable_producer.h"
#include "quern/delivery/work_pool.h"

#endif  // QUERN_DELIVERY_H_
