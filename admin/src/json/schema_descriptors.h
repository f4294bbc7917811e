// Describes plain structs (docs/use/codec.md) as the protobuf messages that their bytes are, so that protobuf
// can convert them to and from JSON.

#ifndef QUERN_ADMIN_SRC_JSON_SCHEMA_DESCRIPTORS_H_
#define QUERN_ADMIN_SRC_JSON_SCHEMA_DESCRIPTORS_H_

#include <google/protobuf/descriptor.h>

#include "quern/runtime/internal/schema.h"
#include "quern/runtime/status.h"

namespace quern::admin {

// Adds the message for `schema`, a kMessage, and those of its fields to `pool`, which must have no other
// struct, and must know protobuf's Duration and Timestamp.
//   INTERNAL  Protobuf has refused the description.
StatusOr<const google::protobuf::Descriptor*> DescribeSchema(
    const internal::Schema& schema, google::protobuf::DescriptorPool& pool);

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_JSON_SCHEMA_DESCRIPTORS_H_
