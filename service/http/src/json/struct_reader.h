// Reads a struct from JSON, into memory or into its bytes (docs/reference/json.md). The input is not trusted.
// Pure functions.

#ifndef QUERN_HTTP_SRC_JSON_STRUCT_READER_H_
#define QUERN_HTTP_SRC_JSON_STRUCT_READER_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "json/json_tree.h"
#include "quern/runtime/internal/json_shape.h"
#include "quern/runtime/status.h"

namespace quern::http {

// The payload of an error that has the path of the field, such as "items[2].count".
inline constexpr char kFieldPayload[] = "quern.field";

// The memory that an element of a map, set or list takes beside its value, roughly.
inline constexpr size_t kContainerNodeBytes = 6 * sizeof(void*);

struct EncodedBody {
  std::string bytes;
  size_t memory = 0;  // of the decoded value, roughly
};

enum class UnknownFields : uint8_t { kRefuse, kIgnore };

// `shape` is that of a message. With a `value`, which must be new, it fills that and returns no bytes. It throws
// what a Codec throws.
//   INVALID_ARGUMENT  The JSON does not fit it, or the value would exceed kJsonMemoryMax.
StatusOr<EncodedBody> ReadStruct(const internal::JsonShape& shape, const JsonTree& json,
                                 UnknownFields unknown = UnknownFields::kRefuse,
                                 void* value = nullptr);

// Returns the index of the field that a key of an object stands for.
std::optional<size_t> FindField(const internal::JsonShape& shape, std::string_view key);

// Returns true for the error that a required field is missing.
bool LacksRequiredField(const Status& error);

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_JSON_STRUCT_READER_H_
