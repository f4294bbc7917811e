// The server applies the max age of a stream whatever the names have read. So the stream of a log has none,
// and its description has the retention instead (docs/internals/formats.md). Pure functions.

#ifndef QUERN_CHANNEL_SRC_JETSTREAM_LOG_NOTE_H_
#define QUERN_CHANNEL_SRC_JETSTREAM_LOG_NOTE_H_

#include <cstdint>
#include <optional>
#include <string>

#include "quern/runtime/clock.h"

namespace quern::jetstream {

struct LogNote {
  Duration retention = Duration::max();
  uint64_t protected_from = 1;  // as in StoreListing
};

std::string DescriptionOfLog(const LogNote& note);
// Returns the defaults for any other description.
LogNote NoteOfLog(const std::string& description);

// Returns the configuration of a stream with which the server removes no record by itself, unless it has
// that already. `first` is the oldest sequence of the stream.
std::optional<std::string> KeepingRecords(const std::string& config, uint64_t first);

}  // namespace quern::jetstream

#endif  // QUERN_CHANNEL_SRC_JETSTREAM_LOG_NOTE_H_
