// Prepares a body that a person has typed for protobuf's JSON parser, which takes durations only in seconds.

#ifndef QUERN_HTTP_SRC_JSON_TYPED_BODY_H_
#define QUERN_HTTP_SRC_JSON_TYPED_BODY_H_

#include <string>
#include <string_view>

#include "json/schema_descriptors.h"
#include "quern/runtime/status.h"

namespace quern::http {

// Returns `json` with each duration such as "500ms" or "2 minutes" in seconds. All other bytes stay as they
// are, also those that are no JSON or do not fit `type`. Pure.
//   INVALID_ARGUMENT  A duration cannot be read, a word stands for a whole number, protobuf would
//                     round a whole number, or a time does not fit its type in `times`.
StatusOr<std::string> NormalizeBody(std::string_view json, const google::protobuf::Descriptor& type,
                                    const TimeFields& times);

// Returns true for an escape that JSON does not have. Protobuf would drop its backslash.
bool HasUnknownEscape(std::string_view json);

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_JSON_TYPED_BODY_H_
