// Reads the header `traceparent` of W3C Trace Context. Pure functions.

#ifndef QUERN_RUNTIME_SRC_BASE_TRACEPARENT_H_
#define QUERN_RUNTIME_SRC_BASE_TRACEPARENT_H_

#include <cstddef>
#include <string_view>

namespace quern::internal {

// The parts of a traceparent: VERSION-TRACEID-SPANID-FLAGS.
inline constexpr size_t kTraceIdAt = 3;
inline constexpr size_t kTraceIdDigits = 32;
inline constexpr size_t kSpanIdAt = 36;
inline constexpr size_t kSpanIdDigits = 16;
inline constexpr size_t kFlagsAt = 53;

bool IsTraceparent(std::string_view text);

// Returns the id of the trace. `traceparent` is valid or empty.
std::string_view TraceIdIn(std::string_view traceparent);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_BASE_TRACEPARENT_H_
