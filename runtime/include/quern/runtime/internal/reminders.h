// The changes of its own schedules that a grain commits with its state (docs/internals/durable-work.md). The record
// keeps them until their shard has stored them. Users never include this header. Owner only.

#ifndef QUERN_RUNTIME_INTERNAL_REMINDERS_H_
#define QUERN_RUNTIME_INTERNAL_REMINDERS_H_

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/grain_id.h"
#include "quern/runtime/protocol.h"
#include "quern/runtime/status.h"

namespace quern {
class System;
}

namespace quern::internal {

inline constexpr std::string_view kRemindersPart = "reminders";
// The changes of one grain that no shard has stored.
inline constexpr size_t kReminderChangesBytesMax = size_t{256} << 10;

// These two structs are stored or sent, so new fields go to their end.
struct ReminderChange {
  std::string name = {};  // empty: it asks for a wake-up entry
  bool cancels = false;
  std::string request = {};  // only the module of schedules reads it
};
// The message of a grain that has found a change in its record.
struct RepeatReminder {
  static constexpr std::string_view kQuernName = "quern.RepeatReminder";
  std::string kind = {};
  std::string key = {};
  ReminderChange change = {};
};
struct RepeatReminderApi : Protocol<void(RepeatReminder)> {
  static constexpr std::string_view kKind = "quern.schedules";
};

// The way from a record to the shard of its grain. Both functions suspend.
struct ReminderRoute {
  std::string shard = {};  // its key
  Status (*send)(System&, const GrainId&, const ReminderChange&) = nullptr;
  StatusOr<bool> (*arrange_wake_up)(System&, const GrainId&, bool in_commit) = nullptr;
};

// Returns true if the caller runs on the turn of this grain, and the grain has a state and is in no transaction.
bool HasOwnRecord(const GrainId& grain);

// These three need such a caller.
//
// Adds a change to the next save of the calling handler, or sends it at that handler's end. The caller may be a fiber
// of that handler. Returns false if the caller has to send the change itself: AtHandlerEnd() refuses it, or it sets a
// reminder before an upgrade is final. May suspend.
//   RESOURCE_EXHAUSTED  kReminderChangesBytesMax is reached.
StatusOr<bool> StageReminder(ReminderChange change, ReminderRoute route);
// Sends the saved changes now, and the calling handler's changes of this name. Fails as the route does. Suspends.
//   FAILED_PRECONDITION  One of the latter belongs to a running Update().
Status FlushReminders(std::string_view name);
// Sends the saved changes, and returns the unsaved ones of the calling handler. Fails as the route does. Suspends.
StatusOr<std::vector<ReminderChange>> UnsavedReminders();

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_REMINDERS_H_
