// The names of the metrics that channels add to System::Metrics(). Unless noted, the label is
// "channel"; beyond kChannelMetricNamesMax names, the rest share the value "(others)".

#ifndef QUERN_CHANNEL_METRIC_NAMES_H_
#define QUERN_CHANNEL_METRIC_NAMES_H_

#include <string_view>

namespace quern::metric_names {

// Counters: the receipts of the sends of this process, and the values that it has received.
inline constexpr std::string_view kChannelAccepted = "quern_channel_accepted_total";
inline constexpr std::string_view kChannelRejected = "quern_channel_rejected_total";
inline constexpr std::string_view kChannelExpired = "quern_channel_expired_total";
inline constexpr std::string_view kChannelUnknown = "quern_channel_unknown_total";
inline constexpr std::string_view kChannelReceived = "quern_channel_received_total";
// A counter, as in ChannelStats::lost.
inline constexpr std::string_view kChannelLost = "quern_channel_lost_total";
// The counters of ChannelsStats::network, with the label "event".
inline constexpr std::string_view kChannelNetwork = "quern_channel_network_total";

// Gauges, as in ChannelStats.
inline constexpr std::string_view kChannelSenders = "quern_channel_senders";
inline constexpr std::string_view kChannelReceivers = "quern_channel_receivers";
inline constexpr std::string_view kChannelRemoteReceivers = "quern_channel_remote_receivers";
inline constexpr std::string_view kChannelDepth = "quern_channel_depth";
inline constexpr std::string_view kChannelCapacity = "quern_channel_capacity";
inline constexpr std::string_view kChannelWaitingSends = "quern_channel_waiting_sends";
inline constexpr std::string_view kChannelCredits = "quern_channel_credits";
inline constexpr std::string_view kChannelInFlight = "quern_channel_in_flight";

// Gauges with the label "queue": the jobs and the dead letters of each durable queue that this process
// has opened. All other parked messages are in the queue "quern.parked". A reading starts a new count,
// so they lag by one reading.
inline constexpr std::string_view kDurableJobs = "quern_durable_jobs";
inline constexpr std::string_view kParkedMessages = "quern_parked_messages";
// A gauge without a label: the producers, pools, durable channels and subscriptions, and feeds that
// have retried a message for kStalledWarningAfter.
inline constexpr std::string_view kDeliveryBlocked = "quern_delivery_blocked";

}  // namespace quern::metric_names

#endif  // QUERN_CHANNEL_METRIC_NAMES_H_
