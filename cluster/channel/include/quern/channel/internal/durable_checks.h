// The checks of arguments that all providers of DurableStore share. Users never include this header.
//
// Pure functions. Each check returns OK or INVALID_ARGUMENT.

#ifndef QUERN_CHANNEL_INTERNAL_DURABLE_CHECKS_H_
#define QUERN_CHANNEL_INTERNAL_DURABLE_CHECKS_H_

#include <cstddef>
#include <initializer_list>
#include <string>
#include <string_view>

#include "quern/channel/durable_store.h"

namespace quern::durable {

// Returns a name in quotes, with its control characters escaped, for errors and logs.
std::string Quote(std::string_view name);

Status CheckName(std::string_view what, std::string_view name);
Status CheckQueue(const QueueSpec& queue);
Status CheckLog(const LogSpec& log);
Status CheckRecord(const DurableRecord& record);
Status CheckValueSize(size_t bytes, size_t bytes_max);
Status CheckCount(size_t count);
Status CheckSettlement(const Settlement& how);
Status CheckQueueType(std::string_view stored, const QueueSpec& queue);

// Returns the first error, or OK.
Status FirstError(std::initializer_list<Status> results);

// Returns `status` with "`what` `name`: " before its message.
Status Explain(const Status& status, std::string_view what, std::string_view name);

// The reason of a dead letter whose last try was not settled.
inline constexpr std::string_view kNotSettled =
    "the last try was not settled within the visibility, or tries_max was lowered";

// Returns true if a store has to search for LogPosition::unread (ListQuery).
bool NeedsUnread(const ListQuery& query, const StoreListing& listing, const LogPosition& position);

// Returns true if a log must keep the unread records of this name.
bool IsProtected(const LogPosition& position, const LogSpec& log, WallTime now);
// Returns true if the log may have removed unread records of this name.
bool IsOvertaken(const LogPosition& position, const StoreListing& listing, const LogSpec& log,
                 WallTime now);
// Returns the protected name with the oldest unread record, or null if none has one.
const LogPosition* SlowestProtected(const StoreListing& listing, const LogSpec& log, WallTime now);
// Returns the error of a write that would remove an unread record of that name.
Status HeldBy(std::string_view subscriber);
// Returns the command that drops a name.
std::string DropCommand(std::string_view subscriber);

}  // namespace quern::durable

#endif  // QUERN_CHANNEL_INTERNAL_DURABLE_CHECKS_H_
