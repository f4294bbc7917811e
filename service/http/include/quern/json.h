// Converts anything that has a Codec to JSON and back, as the HTTP port does (docs/reference/json.md). Plain
// structs need no macro. Link quern::node or quern::json.
//
//   quern::StatusOr<Add> add = quern::FromJson<Add>(R"({"item": "tea"})");
//   quern::StatusOr<std::string> text = quern::ToJson(*add);
//
// Pure functions.

#ifndef QUERN_JSON_H_
#define QUERN_JSON_H_

#include <string>
#include <string_view>

#include "quern/runtime/codec.h"
#include "quern/runtime/internal/wire_table.h"
#include "quern/runtime/status.h"

namespace quern {

struct JsonOptions {
  bool ignores_unknown_fields = false;
};

namespace internal {

StatusOr<std::string> BytesToJson(const WireForm& form, const std::string& bytes);
StatusOr<std::string> JsonToBytes(const WireForm& form, std::string_view json,
                                  JsonOptions options = {});

}  // namespace internal

// Returns the JSON of a value, with all its fields. A Ref becomes null.
//   DATA_LOSS  The value is nested deeper than kCodecDepthMax.
template <typename T>
  requires internal::CanEncodeAndDecode<T>
StatusOr<std::string> ToJson(const T& value) {
  std::string bytes;
  Codec<T>::Encode(value, &bytes);
  return internal::BytesToJson(internal::WireFormOf<T>(), bytes);
}

// Reads a value. A missing field keeps its default, but a missing container or optional is empty. A struct can
// demand fields: `static constexpr std::string_view kQuernRequired = "street, city";`.
//   INVALID_ARGUMENT  The text is no JSON, or does not fit T. The message names the field.
template <typename T>
  requires internal::CanEncodeAndDecode<T>
StatusOr<T> FromJson(std::string_view json, JsonOptions options = {}) {
  const StatusOr<std::string> bytes =
      internal::JsonToBytes(internal::WireFormOf<T>(), json, options);
  if (!bytes.ok()) return bytes.status();
  T value{};
  const Status decoded = Codec<T>::Decode(*bytes, &value);
  if (!decoded.ok()) return absl::InvalidArgumentError(decoded.message());
  return value;
}

}  // namespace quern

#endif  // QUERN_JSON_H_
