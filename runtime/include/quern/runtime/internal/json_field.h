// Finds the field that a query or an index names, such as "address.city", in the JSON of a struct.
//
// Users never include this header. Pure functions.

#ifndef QUERN_RUNTIME_INTERNAL_JSON_FIELD_H_
#define QUERN_RUNTIME_INTERNAL_JSON_FIELD_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/internal/json_query.h"
#include "quern/runtime/internal/json_shape.h"

namespace quern::internal {

struct KnownField {
  enum class Sort : uint8_t { kNumber, kText, kBool, kTime, kEnum, kOther };

  JsonField field;
  const JsonShape* shape;
  Sort sort;
};

// Both fail with INVALID_ARGUMENT, which names the fields that exist. The second also refuses Sort::kOther.
StatusOr<KnownField> FindField(const JsonShape& root, const std::string& name);
StatusOr<KnownField> FindOrderedField(const JsonShape& root, const std::string& name);

// Returns true if stored JSON may have this text, or this time, for several different values.
bool IsAmbiguousText(std::string_view stored);
bool IsAmbiguousTime(std::string_view stored);

// Checks the values of unique fields that differ from `before`. `json` is the stored JSON of `value`.
//   INVALID_ARGUMENT  The JSON has another value, so the store could not tell it from others.
Status CheckUniqueValues(const Schema& schema, const void* value, std::string_view json,
                         const std::vector<std::string>& fields,
                         const std::vector<JsonValue>& before);

// Returns INVALID_ARGUMENT for a sentence about a field.
Status WrongField(const std::string& name, const std::string& why);
// Returns true for UTF-8 without zero bytes.
bool IsStorableText(std::string_view text);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_JSON_FIELD_H_
