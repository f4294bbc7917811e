// An actor that opens a feed in OnStart opens it again at each restart. A new buffer would get later
// values before the unread ones of the old buffer, and would miss a close. So the old buffer outlasts
// the restart, like the mailbox, and the new feed begins when the old one has ended.
//
// These functions do nothing unless the caller is an actor that restarts. They never wait.

#ifndef QUERN_CHANNEL_SRC_SYSTEM_FEED_RESTART_H_
#define QUERN_CHANNEL_SRC_SYSTEM_FEED_RESTART_H_

#include <memory>
#include <string_view>
#include <vector>

#include "system/feed_state.h"

namespace quern::channel {

// Keeps the buffer of a feed that is about to be stopped, until the restart is over.
void KeepOverRestart(const std::shared_ptr<FeedState>& feed);

// Implements HubHooks::reopen.
ReceiveHandle ReopenAfterRestart(const void* hub, std::string_view name, const ValueType& type,
                                 const ReceiveOptions& options);

// Returns the feeds that must end before a new one reads this buffer.
std::vector<std::weak_ptr<FeedState>> PredecessorsAt(const ReceiveEnd* end);

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_SYSTEM_FEED_RESTART_H_
