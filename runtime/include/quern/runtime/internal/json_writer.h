// Writes a struct, or its bytes, as JSON (docs/reference/json.md). Users never include this header. Pure functions.

#ifndef QUERN_RUNTIME_INTERNAL_JSON_WRITER_H_
#define QUERN_RUNTIME_INTERNAL_JSON_WRITER_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "quern/runtime/clock.h"
#include "quern/runtime/internal/json_shape.h"
#include "quern/runtime/status.h"

namespace quern::internal {

enum class JsonStyle : uint8_t {
  // An integer beyond 2^53 is a string, because JavaScript would round it.
  kPublic,
  // For SQL: all integers are numbers, and all times have nine decimals, so that their texts compare as
  // they do. U+0000, which PostgreSQL's jsonb refuses, becomes U+FFFD.
  kStored,
  // Only for ValueOfField(). As kStored, but a text keeps all its bytes, and a time outside the years 1 to 9999
  // keeps its place in the order.
  kExact,
};

// Appends the JSON of `bytes`, which this program has encoded with the schema of `shape`, a message.
//   DATA_LOSS  The bytes do not fit the schema.
Status AppendJson(const JsonShape& shape, std::string_view bytes, JsonStyle style,
                  std::string* out);

// Appends the JSON of a value in memory. Fails as the function above, and throws what a Codec throws.
Status AppendJsonOfValue(const JsonShape& shape, const void* value, std::string* out,
                         JsonStyle style = JsonStyle::kPublic);

// Append one JSON value, as the function above does.
void AppendJsonInteger(uint64_t bits, bool is_signed, JsonStyle style, std::string* out);
void AppendJsonTime(WallTime time, JsonStyle style, std::string* out);
void AppendJsonTime(int64_t seconds, int32_t nanos, JsonStyle style, std::string* out);
void AppendJsonText(std::string_view text, JsonStyle style, std::string* out);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_JSON_WRITER_H_
