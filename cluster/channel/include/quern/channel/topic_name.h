// The names of topics, and the patterns that select them.
//
// A topic has levels that dots separate, such as "prices.eu.gold". A level is any text that is not
// empty. In a pattern, the level "*" matches one level, and ">" at the end matches one or more.
//
// Pure functions.

#ifndef QUERN_CHANNEL_TOPIC_NAME_H_
#define QUERN_CHANNEL_TOPIC_NAME_H_

#include <cstddef>
#include <string>
#include <string_view>

#include "quern/runtime/status.h"

namespace quern {

inline constexpr size_t kTopicBytesMax = 255;

// Returns any text as one level that is not a wildcard, for names that users of a program choose. It
// percent-encodes ".", "*", ">" and "%", and returns "%" for the empty text.
std::string TopicLevel(std::string_view text);

// These return INVALID_ARGUMENT with the reason if the argument is malformed.
Status ValidateTopic(std::string_view topic);
Status ValidateTopicPattern(std::string_view pattern);

// Returns true if a valid pattern selects a valid topic.
bool TopicMatches(std::string_view pattern, std::string_view topic);

}  // namespace quern

#endif  // QUERN_CHANNEL_TOPIC_NAME_H_
