// Reads the header `traceparent` of W3C Trace Context. Pure functions.

#ifndef QUERN_RUNTIME_SRC_BASE_TRACEPARENT_H_
#define QUERN_RUNTIME_SRC_BASE_TRACEPARENT_H_

#include <string_view>

namespace quern::internal {

bool IsTraceparent(std::string_view text);

// Returns the id of the trace. `traceparent` is valid or empty.
std::string_view TraceIdIn(std::string_view traceparent);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_BASE_TRACEPARENT_H_
