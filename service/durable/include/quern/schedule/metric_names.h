// The names of the metrics of schedules and outboxes, in System::Metrics(). Each is a sum over the
// shards or the grains that are active in this process.

#ifndef QUERN_SCHEDULE_METRIC_NAMES_H_
#define QUERN_SCHEDULE_METRIC_NAMES_H_

#include <string_view>

namespace quern::metric_names {

// Gauges. The wake-up entries of outboxes count as schedules.
inline constexpr std::string_view kSchedules = "quern_schedules";
inline constexpr std::string_view kSchedulesStalled = "quern_schedules_stalled";
inline constexpr std::string_view kSchedulesFailing = "quern_schedules_failing";
inline constexpr std::string_view kOutboxUnconfirmed = "quern_outbox_unconfirmed";
inline constexpr std::string_view kOutboxesStalled = "quern_outboxes_stalled";

// Counters.
inline constexpr std::string_view kTicksConfirmed = "quern_schedule_ticks_confirmed_total";
inline constexpr std::string_view kTicksFailed = "quern_schedule_ticks_failed_total";

}  // namespace quern::metric_names

#endif  // QUERN_SCHEDULE_METRIC_NAMES_H_
