// The names of the metrics of reliable delivery and work pulling, in System::Metrics(). Each is a sum
// over the producers or pools of the system; DumpActors() has a line for each of those.

#ifndef QUERN_DELIVERY_METRIC_NAMES_H_
#define QUERN_DELIVERY_METRIC_NAMES_H_

#include <string_view>

namespace quern::metric_names {

// Gauges.
inline constexpr std::string_view kDeliveryProducers = "quern_delivery_producers";
inline constexpr std::string_view kDeliveryUnconfirmed = "quern_delivery_unconfirmed";
inline constexpr std::string_view kWorkWorkers = "quern_work_workers";
inline constexpr std::string_view kWorkWaiting = "quern_work_waiting";
inline constexpr std::string_view kWorkRunning = "quern_work_running";

// Counters.
inline constexpr std::string_view kDeliveryConfirmed = "quern_delivery_confirmed_total";
inline constexpr std::string_view kDeliveryResent = "quern_delivery_resent_total";
inline constexpr std::string_view kDeliveryDuplicates = "quern_delivery_duplicates_total";
inline constexpr std::string_view kDeliveryGivenUp = "quern_delivery_given_up_total";
inline constexpr std::string_view kWorkDone = "quern_work_done_total";
inline constexpr std::string_view kWorkResent = "quern_work_resent_total";
inline constexpr std::string_view kWorkGivenUp = "quern_work_given_up_total";

}  // namespace quern::metric_names

#endif  // QUERN_DELIVERY_METRIC_NAMES_H_
