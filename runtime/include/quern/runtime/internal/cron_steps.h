// Finds steps of a cron expression that cannot mean what they say: "*/90" minutes fires every hour.
// New schedules are checked. CronSchedule::Parse() accepts such steps, because timers and stored
// schedules may have them.
//
// A pure function.

#ifndef QUERN_RUNTIME_INTERNAL_CRON_STEPS_H_
#define QUERN_RUNTIME_INTERNAL_CRON_STEPS_H_

#include <string_view>

#include "quern/runtime/status.h"

namespace quern::internal {

// Ignores all other mistakes.
//   INVALID_ARGUMENT  A step is longer than the whole range of its field.
Status CheckCronSteps(std::string_view expression);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_CRON_STEPS_H_
