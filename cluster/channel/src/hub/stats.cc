#include "quern/channel/stats.h"

#include <algorithm>

#include <absl/strings/str_cat.h>

#include "local/identity.h"

namespace quern {
namespace {

void AppendRemote(const char* role, const RemoteEndStats& end, std::string* text) {
  absl::StrAppend(text, "  ", role, " on ", channel::Quoted(end.node), ": ", end.credits,
                  " credits, ", end.in_flight, " in flight", end.suspect ? ", suspect\n" : "\n");
}

}  // namespace

size_t ChannelStats::depth() const {
  size_t sum = 0;
  for (const LocalReceiverStats& receiver : receivers) sum += receiver.depth;
  return sum;
}

const ChannelStats* ChannelsStats::Find(std::string_view name) const {
  const auto found = std::ranges::find(channels, name, &ChannelStats::name);
  return found == channels.end() ? nullptr : &*found;
}

std::string ChannelsStats::ToString() const {
  std::string text;
  for (const ChannelStats& one : channels) {
    if (one.senders == 0 && one.receivers.empty() && one.waiting_sends == 0) continue;
    absl::StrAppend(&text, "channel ", channel::Quoted(one.name), " of ", one.type,
                    one.durable ? " (durable)" : "", one.travels ? "" : " (this process only)",
                    ": ", one.senders, " senders, ", one.waiting_sends, " sends wait; ",
                    one.accepted, " accepted, ", one.rejected, " rejected, ", one.expired,
                    " expired, ", one.unknown, " unknown; ", one.received, " received\n");
    for (const LocalReceiverStats& receiver : one.receivers) {
      absl::StrAppend(&text, "  receiver here: ", receiver.depth, " of ", receiver.capacity,
                      " buffered, ", receiver.waiting, " receives wait\n");
    }
    for (const RemoteEndStats& end : one.remote_receivers) AppendRemote("receiver", end, &text);
    for (const RemoteEndStats& end : one.remote_senders) AppendRemote("sender", end, &text);
  }
  return text;
}

}  // namespace quern
