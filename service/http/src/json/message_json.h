// Converts the bytes of one type of message or reply to JSON and back, by protobuf's JSON mapping. Numbers
// and strings are bare JSON values, and so are the bytes of a type with a Codec of its own, as a string.
// Immutable.

#ifndef QUERN_HTTP_SRC_JSON_MESSAGE_JSON_H_
#define QUERN_HTTP_SRC_JSON_MESSAGE_JSON_H_

#include <memory>
#include <string>
#include <string_view>

#include "json/schema_descriptors.h"
#include "quern/runtime/internal/wire_table.h"
#include "quern/runtime/status.h"

namespace quern::http {

class MessageJson {
 public:
  //   INTERNAL  The type cannot be described.
  static StatusOr<std::unique_ptr<MessageJson>> For(const internal::WireForm& form,
                                                    const NamesOfStructs& names = {});

  ~MessageJson();

  // Returns the bytes for a JSON text; an empty one stands for a message without fields.
  //   INVALID_ARGUMENT  It does not fit the type. The message has an example.
  StatusOr<std::string> Encode(std::string_view json, bool ignores_unknown = false) const;

  //   DATA_LOSS  The bytes do not fit the type.
  StatusOr<std::string> Decode(const std::string& bytes) const;

  const google::protobuf::Descriptor& type() const { return *type_; }

  // Returns a JSON text with every field.
  std::string Example() const;

  // Returns the type and those of its fields in the language of protobuf; "" for a bare value.
  std::string Definition() const;

 private:
  using Kind = internal::WireForm::Kind;

  explicit MessageJson(Kind kind);

  StatusOr<std::string> ToProtobuf(const std::string& json, bool ignores_unknown) const;

  const Kind kind_;
  const std::unique_ptr<google::protobuf::DescriptorPool> pool_;
  TimeFields times_;
  const google::protobuf::Descriptor* type_ =
      nullptr;               // for a bare value, protobuf's wrapper of it
  bool is_wrapped_ = false;  // the type is no struct, and is sent as the one field of a message
};

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_JSON_MESSAGE_JSON_H_
