// Describes plain structs (docs/use/codec.md) as the protobuf messages that their bytes are, so that protobuf
// can convert them to and from JSON.

#ifndef QUERN_HTTP_SRC_JSON_SCHEMA_DESCRIPTORS_H_
#define QUERN_HTTP_SRC_JSON_SCHEMA_DESCRIPTORS_H_

#include <map>
#include <string>
#include <vector>

#include <google/protobuf/descriptor.h>

#include "quern/runtime/internal/json_shape.h"
#include "quern/runtime/status.h"

namespace quern::http {

using StructNames = internal::JsonShape::Declared;
// The names for schemas that no compiler has made. They take the place of Schema::names.
using NamesOfStructs = std::map<const internal::Schema*, StructNames>;

// The type of each field that is described as a Timestamp, by the full name of the field.
using TimeFields = std::map<std::string, const internal::Schema*>;

struct DescribedSchema {
  const google::protobuf::Descriptor* message = nullptr;
  TimeFields times = {};
};

// Adds the message for `schema`, a kMessage, and those of its fields to `pool`, which must have no other
// struct, and must know protobuf's Duration and Timestamp.
//   INTERNAL  Protobuf has refused the description.
StatusOr<DescribedSchema> DescribeSchema(const internal::Schema& schema,
                                         google::protobuf::DescriptorPool& pool,
                                         const NamesOfStructs& given);

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_JSON_SCHEMA_DESCRIPTORS_H_
