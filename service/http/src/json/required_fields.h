// Checks the kQuernRequired of a struct in a body in protobuf, as ReadStruct() does in JSON. Pure.

#ifndef QUERN_HTTP_SRC_JSON_REQUIRED_FIELDS_H_
#define QUERN_HTTP_SRC_JSON_REQUIRED_FIELDS_H_

#include <string_view>

#include "quern/runtime/internal/json_shape.h"
#include "quern/runtime/status.h"

namespace quern::http {

// Leaves malformed bytes to the codec.
//   INVALID_ARGUMENT  A required field is missing, at any depth. kFieldPayload has its path.
Status CheckRequiredFields(const internal::JsonShape& shape, std::string_view bytes);

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_JSON_REQUIRED_FIELDS_H_
