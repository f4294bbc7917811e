// Adds the parameters of a path, a query or a form to the JSON of a body. A parameter is only a text, so the
// type of its field says what it stands for. The input is not trusted. Pure functions.

#ifndef QUERN_HTTP_SRC_JSON_TEXT_FIELDS_H_
#define QUERN_HTTP_SRC_JSON_TEXT_FIELDS_H_

#include <span>
#include <string>
#include <utility>

#include "json/json_tree.h"
#include "quern/runtime/internal/json_shape.h"

namespace google::protobuf {
class Descriptor;
}

namespace quern::http {

using TextFields = std::span<const std::pair<std::string, std::string>>;

// A list takes a parameter that is repeated, also as "name[]". An empty text is a missing one, unless it is for a
// string. A name that no field has is added too, for the reader to judge.
//   INVALID_ARGUMENT  A text is not UTF-8, or a field has got two different values.
Status AddTextFields(const internal::JsonShape& shape, TextFields fields, JsonTree& json);

// Returns the JSON object of these parameters for a generated message. Fails likewise.
StatusOr<std::string> JsonOfTextFields(const google::protobuf::Descriptor& message,
                                       TextFields fields);

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_JSON_TEXT_FIELDS_H_
