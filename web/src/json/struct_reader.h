// Encodes a struct from JSON (docs/reference/json.md). The input is not trusted. A pure function.

#ifndef QUERN_WEB_SRC_JSON_STRUCT_READER_H_
#define QUERN_WEB_SRC_JSON_STRUCT_READER_H_

#include <cstddef>
#include <string>

#include "json/json_tree.h"
#include "quern/runtime/internal/json_shape.h"
#include "quern/runtime/status.h"

namespace quern::admin {

// The payload of an error that has the path of the field, such as "items[2].count".
inline constexpr char kFieldPayload[] = "quern.field";

struct EncodedBody {
  std::string bytes;
  size_t memory = 0;  // of the decoded value, roughly
};

// `shape` is that of a message.
//   INVALID_ARGUMENT  The JSON does not fit it, or the value would exceed kJsonMemoryMax.
StatusOr<EncodedBody> ReadStruct(const internal::JsonShape& shape, const JsonTree& json);

}  // namespace quern::admin

#endif  // QUERN_WEB_SRC_JSON_STRUCT_READER_H_
