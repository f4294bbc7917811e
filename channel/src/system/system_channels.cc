#include "quern/channel/system_channels.h"

#include <functional>
#include <vector>

#include "quern/channel/metric_names.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/metrics.h"
#include "quern/runtime/system.h"
#include "system/feed_gate.h"

namespace quern {
namespace {

template <typename Read>
void Add(MetricsSnapshot& snapshot, const ChannelsStats& stats, std::string_view name,
         MetricKind kind, Read read) {
  for (size_t i = 0; i < stats.channels.size(); ++i) {
    const ChannelStats& one = stats.channels[i];
    if (i <= kChannelMetricNamesMax) {
      snapshot.metrics.push_back(
          {.name = name,
           .kind = kind,
           .label = "channel",
           .label_value = i < kChannelMetricNamesMax ? one.name : "(others)"});
    }
    snapshot.metrics.back().value += static_cast<double>(std::invoke(read, one));
  }
}

// Returns a function that adds up one field over one list of a channel.
template <typename End>
auto Sum(std::vector<End> ChannelStats::* list, size_t End::* field) {
  return [=](const ChannelStats& one) {
    size_t sum = 0;
    for (const End& end : one.*list) sum += end.*field;
    return sum;
  };
}

}  // namespace

SystemChannels::SystemChannels(System& system)
    : Channels({&system.clock(), &internal::RandomOf(system), &system.logger()},
               {.decode_scope =
                    [&system](absl::FunctionRef<void()> decode) {
                      internal::DecodeFor(system, decode);
                    }}),
      system_(system) {}

void SystemChannels::FinishFeeds() { system_.Service<channel::FeedGate>().Close(); }

void SystemChannels::AddMetrics(MetricsSnapshot& snapshot) const {
  namespace names = metric_names;
  using enum MetricKind;
  const ChannelsStats stats = Stats();
  const auto add = [&](std::string_view name, MetricKind kind, auto read) {
    Add(snapshot, stats, name, kind, read);
  };
  add(names::kChannelAccepted, kCounter, &ChannelStats::accepted);
  add(names::kChannelRejected, kCounter, &ChannelStats::rejected);
  add(names::kChannelExpired, kCounter, &ChannelStats::expired);
  add(names::kChannelUnknown, kCounter, &ChannelStats::unknown);
  add(names::kChannelReceived, kCounter, &ChannelStats::received);
  add(names::kChannelSenders, kGauge, &ChannelStats::senders);
  add(names::kChannelReceivers, kGauge,
      [](const ChannelStats& one) { return one.receivers.size(); });
  add(names::kChannelRemoteReceivers, kGauge,
      [](const ChannelStats& one) { return one.remote_receivers.size(); });
  add(names::kChannelDepth, kGauge, &ChannelStats::depth);
  add(names::kChannelCapacity, kGauge,
      Sum(&ChannelStats::receivers, &LocalReceiverStats::capacity));
  add(names::kChannelWaitingSends, kGauge, &ChannelStats::waiting_sends);
  add(names::kChannelCredits, kGauge,
      Sum(&ChannelStats::remote_receivers, &RemoteEndStats::credits));
  add(names::kChannelInFlight, kGauge,
      Sum(&ChannelStats::remote_receivers, &RemoteEndStats::in_flight));
  for (const auto& [event, count] : stats.network) {
    snapshot.metrics.push_back({.name = names::kChannelNetwork,
                                .label = "event",
                                .label_value = event,
                                .value = static_cast<double>(count)});
  }
}

}  // namespace quern
