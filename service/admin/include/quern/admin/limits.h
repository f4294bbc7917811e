// Limits of the admin port (docs/operate/admin.md). It shares the size of headers and the patience with
// slow clients with the HTTP port.

#ifndef QUERN_ADMIN_LIMITS_H_
#define QUERN_ADMIN_LIMITS_H_

#include <chrono>
#include <cstddef>

#include "quern/runtime/clock.h"

namespace quern::admin {

// The body of an HTTP request. A larger one gets the status 413.
inline constexpr size_t kBodyBytesMax = 128 << 10;

// Connections per listener. A further one replaces the one that has waited longest for its client.
inline constexpr size_t kConnectionsMax = 64;

// Requests of the API that run at a time, and as many for other nodes. Further ones wait.
inline constexpr size_t kCallsMax = 12;

// Requests that wait for one of these to end. Further ones get the status 429.
inline constexpr size_t kCallsWaitingMax = 32;

// An answer of the API, as JSON. A list has fewer rows if necessary.
inline constexpr size_t kAnswerBytesMax = 256'000;

// The JSON of a stored state. It is escaped once more in the answer. A larger state is not shown.
inline constexpr size_t kStateJsonBytesMax = 120'000;

// The rows of one page of a list.
inline constexpr size_t kRowsDefault = 50;
inline constexpr size_t kRowsMax = 200;

// A text in an answer, other than a reply, a state or a definition. A longer one is cut.
inline constexpr size_t kTextBytesMax = 4 << 10;

// The time within which a node answers for the whole cluster, and the most that a request may ask for.
inline constexpr Duration kAnswerTimeDefault = std::chrono::milliseconds(300);
inline constexpr Duration kAnswerTimeMax = std::chrono::seconds(60);

// Events that a node keeps for the timeline: so many about members, and so many others.
inline constexpr size_t kEventsKeptMax = 256;

// The asks in flight during a benchmark through the API, and its length.
inline constexpr size_t kBenchClientsMax = 10'000;
inline constexpr Duration kBenchTimeMax = std::chrono::seconds(10);

}  // namespace quern::admin

#endif  // QUERN_ADMIN_LIMITS_H_
