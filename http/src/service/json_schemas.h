// The JSON Schemas (https://json-schema.org/draft/2020-12) of the types in one OpenAPI file. Owner only.

#ifndef QUERN_HTTP_SRC_SERVICE_JSON_SCHEMAS_H_
#define QUERN_HTTP_SRC_SERVICE_JSON_SCHEMAS_H_

#include <functional>
#include <map>
#include <string>

#include "json/plain_json.h"

namespace google::protobuf {
class Descriptor;
class FieldDescriptor;
}  // namespace google::protobuf

namespace quern::admin {

class JsonSchemas {
 public:
  // Returns the schema of a type. A struct is a reference to a component.
  std::string Of(const PlainJson& type);

  // Returns the components by their names, of which "Error" is one.
  const std::map<std::string, std::string>& components() const { return components_; }

 private:
  std::string Of(const internal::JsonShape& shape);
  std::string Of(const google::protobuf::Descriptor& message);
  std::string Of(const google::protobuf::FieldDescriptor& field);
  std::string ObjectOf(const internal::JsonShape& shape);
  // Calls `describe` at the first use of `type`, which may contain itself.
  std::string Reference(const void* type, std::string name,
                        const std::function<std::string()>& describe);

  static std::string ErrorSchema();

  std::map<const void*, std::string> names_;
  std::map<std::string, std::string> components_ = {{"Error", ErrorSchema()}};
};

}  // namespace quern::admin

#endif  // QUERN_HTTP_SRC_SERVICE_JSON_SCHEMAS_H_
