// The letters and the route with which schedules use Parking. Thread-safe.

#ifndef QUERN_DURABLE_SRC_SCHEDULE_PARKED_TICKS_H_
#define QUERN_DURABLE_SRC_SCHEDULE_PARKED_TICKS_H_

#include "quern/channel/internal/parking.h"
#include "schedule/schedule_table.h"

namespace quern::schedule {

// Lets this System replay the ticks of all schedules.
void OfferTickRoute(System& system);

void ParkTick(System& system, ScheduleTable::Delivery delivery, const durable::Route::Done& done);

}  // namespace quern::schedule

#endif  // QUERN_DURABLE_SRC_SCHEDULE_PARKED_TICKS_H_
