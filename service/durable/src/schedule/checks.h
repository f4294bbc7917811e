// The checks of a schedule's values. They return INVALID_ARGUMENT with the value that is wrong. Thread-safe.

#ifndef QUERN_DURABLE_SRC_SCHEDULE_CHECKS_H_
#define QUERN_DURABLE_SRC_SCHEDULE_CHECKS_H_

#include "schedule/records.h"
#include "schedule/recurrence.h"

namespace quern::schedule {

Status CheckId(const ScheduleId& id);
StatusOr<Recurrence> CheckDefinition(const Definition& definition);
// Also refuses what only a schedule that is already stored may have.
StatusOr<Recurrence> CheckNewDefinition(const Definition& definition, WallTime now);

}  // namespace quern::schedule

#endif  // QUERN_DURABLE_SRC_SCHEDULE_CHECKS_H_
