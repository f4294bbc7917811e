// The JSON Schemas (https://json-schema.org/draft/2020-12) of the types in one OpenAPI file. Owner only.

#ifndef QUERN_HTTP_SRC_PORT_JSON_SCHEMAS_H_
#define QUERN_HTTP_SRC_PORT_JSON_SCHEMAS_H_

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "json/boost_json.h"
#include "json/plain_json.h"

namespace google::protobuf {
class Descriptor;
class FieldDescriptor;
}  // namespace google::protobuf

namespace quern::http {

class JsonSchemas {
 public:
  // Exact schemas have every form that the port reads or writes. The others have those for which a typed client
  // is made: enumerators by name, and in a reply all fields, and numbers as numbers.
  explicit JsonSchemas(bool is_exact) : is_exact_(is_exact) {}

  // Return the schema of a type. A struct is a reference to a component. That of a reply has the suffix "Reply"
  // if a request has taken its name.
  JsonObject OfRequest(const PlainJson& type);
  JsonObject OfReply(const PlainJson& type);
  JsonObject Of(const internal::JsonShape& shape);

  // Returns the schema of an object without some of its fields. Only a closed one forbids further fields.
  JsonObject ObjectOf(const internal::JsonShape& shape, const std::vector<size_t>& left_out = {},
                      bool is_closed = true);

  // Returns the components by their names, of which "Error" is one.
  const std::map<std::string, JsonObject>& components() const { return components_; }

 private:
  JsonObject OfWritten(const internal::JsonShape& shape);
  JsonObject WrittenObjectOf(const internal::JsonShape& shape);
  JsonObject Of(const google::protobuf::Descriptor& message);
  JsonObject Of(const google::protobuf::FieldDescriptor& field);
  // Calls `describe` at the first use of `type`, which may contain itself.
  JsonObject Reference(const void* type, std::string name,
                       const std::function<JsonObject()>& describe);

  static JsonObject ErrorSchema();

  const bool is_exact_;
  std::map<const void*, std::string> names_;
  std::map<std::string, JsonObject> components_ = {{"Error", ErrorSchema()}};
};

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_PORT_JSON_SCHEMAS_H_
