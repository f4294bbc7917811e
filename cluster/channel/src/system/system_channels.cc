#include "quern/channel/system_channels.h"

#include <algorithm>
#include <functional>
#include <vector>

#include "quern/channel/internal/parking.h"
#include "quern/channel/metric_names.h"
#include "quern/runtime/internal/quarantine.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/internal/unfinished_work.h"
#include "quern/runtime/metrics.h"
#include "quern/runtime/system.h"
#include "system/feed_gate.h"
#include "system/feed_restart.h"

namespace quern {
namespace {

template <typename Read>
void Add(MetricsSnapshot& snapshot, const ChannelsStats& stats, std::string_view name,
         MetricKind kind, Read read, std::string_view help) {
  for (size_t i = 0; i < stats.channels.size(); ++i) {
    const ChannelStats& one = stats.channels[i];
    if (i <= kChannelMetricNamesMax) {
      snapshot.metrics.push_back({.name = name,
                                  .kind = kind,
                                  .label = "channel",
                                  .label_value = i < kChannelMetricNamesMax ? one.name : "(others)",
                                  .help = help});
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
    : Channels(
          {&system.clock(), &internal::RandomOf(system), &system.logger()},
          {.decode_scope =
               [&system](absl::FunctionRef<void()> decode) { internal::DecodeFor(system, decode); },
           .on_queue =
               [&system](std::string_view name, std::string_view type) {
                 system.Service<durable::Parking>().NoteQueue(name, type);
               },
           .on_stalled =
               [&system](std::string_view name, Duration lasting) {
                 system.Service<durable::Parking>().NoteStalled(name, lasting);
               },
           .has_quarantine =
               [&system] { return !system.Service<internal::Quarantine>().grains().empty(); },
           .reopen = &channel::ReopenAfterRestart}),
      system_(system) {}

void SystemChannels::SetDurableStore(const std::shared_ptr<DurableStore>& store) {
  Channels::SetDurableStore(store);
  system_.Service<durable::Parking>().SetStore(store);
  const absl::MutexLock lock(&store_mutex_);
  store_ = store;
}

std::shared_ptr<DurableStore> SystemChannels::durable_store() const {
  const absl::MutexLock lock(&store_mutex_);
  return store_.lock();
}

void SystemChannels::FinishFeeds() { system_.Service<channel::FeedGate>().Close(); }

void SystemChannels::SetFeedFinishTimeout(Duration timeout) {
  system_.Service<channel::FeedGate>().set_timeout(timeout);
}

// Senders in other processes, and the store, deliver their unread values again.
void SystemChannels::AddUnfinished(std::vector<internal::UnfinishedWork>& work) const {
  for (const ChannelStats& one : Stats().channels) {
    const size_t unread = one.durable ? 0 : one.unread;
    work.push_back(
        {.place = internal::UnfinishedWork::Place::kChannel,
         .name = "channel " + one.name,
         .open = one.unsettled + unread,
         .done = static_cast<uint32_t>(one.accepted - std::min<uint64_t>(unread, one.accepted))});
  }
}

void SystemChannels::AddMetrics(MetricsSnapshot& snapshot) const {
  namespace names = metric_names;
  using enum MetricKind;
  const ChannelsStats stats = Stats();
  const auto add = [&](std::string_view name, MetricKind kind, auto read, std::string_view help) {
    Add(snapshot, stats, name, kind, read, help);
  };
  add(names::kChannelAccepted, kCounter, &ChannelStats::accepted,
      "Sends of this process that were accepted.");
  add(names::kChannelRejected, kCounter, &ChannelStats::rejected,
      "Sends of this process that were rejected.");
  add(names::kChannelExpired, kCounter, &ChannelStats::expired,
      "Sends of this process whose time ran out before a receiver took them.");
  add(names::kChannelUnknown, kCounter, &ChannelStats::unknown,
      "Sends of this process whose outcome is unknown.");
  add(names::kChannelReceived, kCounter, &ChannelStats::received,
      "Values that this process has received.");
  add(names::kChannelLost, kCounter, &ChannelStats::lost,
      "Accepted values that were left unread in this process, or that a feed has given up.");
  add(names::kChannelSenders, kGauge, &ChannelStats::senders, "Open senders in this process.");
  add(
      names::kChannelReceivers, kGauge,
      [](const ChannelStats& one) { return one.receivers.size(); },
      "Open receivers in this process.");
  add(
      names::kChannelRemoteReceivers, kGauge,
      [](const ChannelStats& one) { return one.remote_receivers.size(); },
      "Receivers in other processes that this one knows.");
  add(names::kChannelDepth, kGauge, &ChannelStats::depth,
      "Values in the receive buffers of this process.");
  add(names::kChannelCapacity, kGauge, Sum(&ChannelStats::receivers, &LocalReceiverStats::capacity),
      "Values that the receive buffers of this process can hold.");
  add(names::kChannelWaitingSends, kGauge, &ChannelStats::waiting_sends,
      "Values that wait for a receiver or for room.");
  add(names::kChannelCredits, kGauge,
      Sum(&ChannelStats::remote_receivers, &RemoteEndStats::credits),
      "Values that receivers in other processes allow this one to send.");
  add(names::kChannelInFlight, kGauge,
      Sum(&ChannelStats::remote_receivers, &RemoteEndStats::in_flight),
      "Values on their way to receivers in other processes.");
  for (const auto& [event, count] : stats.network) {
    snapshot.metrics.push_back({.name = names::kChannelNetwork,
                                .label = "event",
                                .label_value = event,
                                .value = static_cast<double>(count),
                                .help = "Events of the protocol of channels between nodes."});
  }
}

}  // namespace quern
