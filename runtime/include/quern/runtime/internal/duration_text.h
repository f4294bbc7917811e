// Reads durations as people type them, in options and in the bodies of messages. Pure functions.

#ifndef QUERN_RUNTIME_INTERNAL_DURATION_TEXT_H_
#define QUERN_RUNTIME_INTERNAL_DURATION_TEXT_H_

#include <optional>
#include <string>
#include <string_view>

#include "quern/runtime/clock.h"

namespace quern::internal {

// Parses "250ms", "1.5 s", "2 Minutes", "1h30m", "0" or "never". Any other number needs a unit. A time
// beyond the range of Duration is Duration::max().
std::optional<Duration> ParseDuration(std::string_view text);

// Returns a text that ParseDuration() reads as the same value.
std::string FormatDuration(Duration duration);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_DURATION_TEXT_H_
