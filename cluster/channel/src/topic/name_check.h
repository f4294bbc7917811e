// The check that a named subscription misses no message if it continues at the position of its name.
//
// Pure functions.

#ifndef QUERN_CHANNEL_SRC_TOPIC_NAME_CHECK_H_
#define QUERN_CHANNEL_SRC_TOPIC_NAME_CHECK_H_

#include <cstdint>
#include <string>

#include "quern/channel/durable_store.h"

namespace quern::topic {

struct NameUse {
  std::string name;  // empty: no position is saved
  std::string pattern;
  std::string widened_from;  // as in SubscriptionOptions
};

// Returns the query whose result CheckContinues() needs.
ListQuery QueryOfName(const LogSpec& log, const std::string& name);

// Returns OK, also for a new name and in a store without List(), or the error of the listing, or:
//   DATA_LOSS            The log may have removed unread messages of the name.
//   FAILED_PRECONDITION  The position has passed messages that only the new pattern selects.
Status CheckContinues(const NameUse& use, const LogSpec& log, const StatusOr<StoreListing>& listing,
                      WallTime now);

// Returns that DATA_LOSS.
Status Overtaken(const std::string& name);

// A pattern with wildcards passes over messages of other types, so a name with one is bound to its type. The
// note of that is a position under a derived name, which every store keeps. It lies far beyond the end of the log.
struct TypeNote {
  // Returns the note of a name that had a position before it had a note, and so may have read another type.
  uint64_t unconfirmed() const { return value ^ 1; }

  std::string name;
  uint64_t value = 0;
  bool is_needed = false;
};
TypeNote TypeNoteOf(const NameUse& use, const std::string& type);

// Returns the FAILED_PRECONDITION for a name whose note is that of another type.
Status OtherTypeOfName(const std::string& name, const std::string& type);

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_NAME_CHECK_H_
