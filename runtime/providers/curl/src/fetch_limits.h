// The bounds of Fetch() that are no options.

#ifndef QUERN_RUNTIME_PROVIDERS_CURL_SRC_FETCH_LIMITS_H_
#define QUERN_RUNTIME_PROVIDERS_CURL_SRC_FETCH_LIMITS_H_

#include <chrono>
#include <cstddef>

#include "quern/runtime/clock.h"

namespace quern::fetch {

// Concurrent lookups of names. Further names wait, but for as many again that were found before.
inline constexpr size_t kFetchLookupsMax = 128;
// Hosts that count as found before. Beyond it, the oldest one is forgotten.
inline constexpr size_t kFetchKnownHostsMax = 1024;
// Refusals of one request by a server with HTTP/2, after which the request fails.
inline constexpr int kFetchRefusalsMax = 8;
// A request that is given up retires its connection, if that has owed an answer for so long.
inline constexpr Duration kFetchSilence = std::chrono::milliseconds(250);
// An upload ends if its response has arrived, and the server has read nothing for so long.
inline constexpr Duration kFetchUploadPatience = std::chrono::seconds(1);

}  // namespace quern::fetch

#endif  // QUERN_RUNTIME_PROVIDERS_CURL_SRC_FETCH_LIMITS_H_
