// Converts the bytes of one type to the JSON of the HTTP port and back (docs/reference/json.md). Messages
// that protobuf has generated keep protobuf's mapping. Immutable.
//
// Protobuf's JSON parser is not used for structs: its errors cannot name a nested field, it knows
// no enumerators of C++, and it resolves the type at each call.

#ifndef QUERN_HTTP_SRC_JSON_PLAIN_JSON_H_
#define QUERN_HTTP_SRC_JSON_PLAIN_JSON_H_

#include <memory>
#include <string>
#include <string_view>

#include "json/struct_reader.h"
#include "json/text_fields.h"
#include "quern/runtime/internal/json_shape.h"
#include "quern/runtime/internal/wire_table.h"
#include "quern/runtime/status.h"

namespace quern::http {

class MessageJson;

// The parts of a request that make one message.
struct JsonInput {
  std::string_view json;  // an empty text stands for an object without fields
  TextFields parameters = {};
  UnknownFields unknown = UnknownFields::kRefuse;
};

class PlainJson {
 public:
  // Fails as MessageJson::For() and JsonShape::CheckRequired().
  static StatusOr<PlainJson> For(const internal::WireForm& form);

  const internal::WireForm& form() const { return form_; }
  // Returns null for a message of protobuf, and for void.
  const internal::JsonShape* shape() const { return shape_; }

  // Returns true if it has a field for a parameter of this name.
  bool HasField(const std::string& name) const;

  // Returns the bytes of a value. Fails as JsonTree::Parse(), AddTextFields() and ReadStruct().
  StatusOr<EncodedBody> Read(const JsonInput& input) const { return ReadInto(input, nullptr); }
  // The same, but fills a new `value` in place of the bytes. It needs WireForm::has_layout.
  StatusOr<EncodedBody> ReadInto(const JsonInput& input, void* value) const;

  //   DATA_LOSS  The bytes do not fit the type.
  StatusOr<std::string> Write(const std::string& bytes) const;

 private:
  StatusOr<EncodedBody> ReadGenerated(const JsonInput& input) const;

  internal::WireForm form_;
  const internal::JsonShape* shape_ = nullptr;
  std::shared_ptr<const MessageJson> protobuf_;
};

// Encodes the body that a person has given to the admin port: in the form above, or in protobuf's.
StatusOr<std::string> EncodeTypedBody(const internal::WireForm& form, std::string_view json);

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_JSON_PLAIN_JSON_H_
