// Recognises the streams of a JetStreamStore, for the program `quern`. Users never include this header.

#ifndef QUERN_CHANNEL_INTERNAL_JETSTREAM_NAMES_H_
#define QUERN_CHANNEL_INTERNAL_JETSTREAM_NAMES_H_

#include <string_view>

namespace quern::jetstream {

// Returns true if `stream` is named like one that holds a durable queue or topic of `cluster`. Names of
// streams show only the beginning of a long cluster name, and '_' for each unusual character.
bool IsStreamOf(std::string_view cluster, std::string_view stream);

}  // namespace quern::jetstream

#endif  // QUERN_CHANNEL_INTERNAL_JETSTREAM_NAMES_H_
