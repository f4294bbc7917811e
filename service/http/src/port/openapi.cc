#include "port/openapi.h"

#include <algorithm>
#include <map>
#include <optional>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>

#include "json/boost_json.h"
#include "port/json_schemas.h"
#include "quern/http/limits.h"

namespace quern::http {
namespace {

// Returns the member `name`, which is added as an empty object if it is new.
JsonObject& ObjectIn(JsonObject& parent, const std::string& name) {
  return parent.emplace(name, JsonObject()).first->value().as_object();
}

JsonObject JsonContent(const JsonObject& schema) {
  return {{"application/json", JsonObject{{"schema", schema}}}};
}

JsonObject Response(const char* description, const JsonObject& content) {
  return {{"description", description}, {"content", content}};
}

void AddErrorResponses(JsonObject& responses) {
  const JsonObject error = JsonContent({{"$ref", "#/components/schemas/Error"}});
  responses["503"] = Response("The handler has not run. Sending the request again is safe.", error);
  responses["504"] = Response(
      "The outcome is unknown. Repeat only with an Idempotency-Key, and not if the reason is "
      "final.",
      error);
  responses["default"] = Response("An error of the handler or of Quern.", error);
}

JsonObject TextSchema() { return {{"type", "string"}, {"minLength", 1}}; }

JsonObject ParameterOf(const std::string& name, const char* place, bool is_required,
                       const JsonObject& schema) {
  return {{"name", name}, {"in", place}, {"required", is_required}, {"schema", schema}};
}

JsonObject KeyParameter() {
  JsonObject schema = TextSchema();
  schema.insert({{"maxLength", 255}, {"pattern", R"(^[^\u0000-\u001f\u007f]+$)"}});
  JsonObject parameter = ParameterOf("key", "path", true, schema);
  parameter["description"] = "The key of the grain: at most 255 bytes of UTF-8.";
  return parameter;
}

JsonObject KeyHeader(bool is_required) {
  JsonObject schema = TextSchema();
  schema["maxLength"] = kIdempotencyKeyBytesMax;
  JsonObject header = ParameterOf("Idempotency-Key", "header", is_required, schema);
  header["description"] = "A repeated key gets the first reply.";
  return header;
}

// Collects the operations by their paths.
class Operations {
 public:
  Operations(const OpenApiFacts& facts, JsonSchemas& schemas) : facts_(facts), schemas_(schemas) {}

  void AddMessage(const std::string& kind, const ExposedMessage& message) {
    JsonArray parameters(1, KeyParameter());
    AddKeyHeader(kind, message, parameters);
    paths_["/v1/" + kind + "/{key}/" + message.name]["post"] =
        JsonObject{{"operationId", kind + "_" + message.name},
                   {"tags", JsonArray(1, kind.c_str())},
                   {"parameters", parameters},
                   {"requestBody", BodyOf(message, {}, {})},
                   {"responses", ResponsesOf(message, 0)}};
  }

  void AddRoute(const ExposedRoute& route) {
    const RouteOptions& options = route.options();
    JsonObject operation = {{"operationId", IdOf(route)}};
    if (!options.summary.empty()) operation["summary"] = options.summary;
    if (options.is_public && facts_.needs_token) operation["security"] = JsonArray();
    if (route.message.has_value()) {
      DescribeMessage(route, operation);
    } else {
      DescribeFunction(route, operation);
    }
    paths_[route.pattern.Template()][absl::AsciiStrToLower(route.pattern.method())] =
        std::move(operation);
  }

  JsonObject paths() const { return {paths_.begin(), paths_.end()}; }

 private:
  using Form = internal::JsonShape::Form;

  // "GET /lists/{key}/todos" becomes "get_lists_key_todos".
  std::string IdOf(const ExposedRoute& route) {
    std::string stem;
    for (const char c : route.pattern.method() + route.pattern.Template()) {
      if (absl::ascii_isalnum(c)) stem += absl::ascii_tolower(c);
      if (c == '/') stem += '_';
    }
    const int earlier = ids_[stem]++;
    return earlier == 0 ? stem : absl::StrCat(stem, "__", earlier + 1);
  }

  static bool HasBody(const ExposedRoute& route) { return route.pattern.method().starts_with('P'); }

  void AddKeyHeader(const std::string& kind, const ExposedMessage& message,
                    JsonArray& parameters) const {
    const GrainOptions* const hosted = facts_.options_of(kind);
    if (hosted == nullptr || hosted->keep_replies != Duration::zero())
      parameters.push_back(KeyHeader(RequiresKey(hosted, message)));
  }

  // Returns nothing for a field that no parameter can fill.
  std::optional<JsonObject> SchemaOfParameter(const internal::JsonShape& shape) {
    if (shape.form == Form::kOptional) return SchemaOfParameter(*shape.element);
    if (shape.form < Form::kRef) return schemas_.Of(shape);
    if (shape.form != Form::kList || shape.element->form >= Form::kRef) return std::nullopt;
    return JsonObject{{"type", "array"}, {"items", schemas_.Of(*shape.element)}};
  }

  void DescribeMessage(const ExposedRoute& route, JsonObject& operation) {
    const ExposedMessage& message = *route.message;
    const internal::JsonShape* const shape = message.request.shape();
    const bool is_struct = shape != nullptr && shape->form == Form::kObject;
    JsonArray parameters;
    std::vector<size_t> in_path;
    for (const std::string& name : route.pattern.parameters()) {
      const std::optional<size_t> field = is_struct ? FindField(*shape, name) : std::nullopt;
      if (field.has_value()) in_path.push_back(*field);
      const std::optional<JsonObject> schema =
          field.has_value() ? SchemaOfParameter(*shape->fields[*field].shape) : std::nullopt;
      parameters.push_back(name == "key"
                               ? KeyParameter()
                               : ParameterOf(name, "path", true, schema.value_or(TextSchema())));
    }
    for (size_t i = 0; is_struct && !HasBody(route) && i < shape->fields.size(); ++i) {
      if (std::ranges::contains(in_path, i)) continue;
      const internal::JsonShape::Field& field = shape->fields[i];
      if (const std::optional<JsonObject> schema = SchemaOfParameter(*field.shape))
        parameters.push_back(ParameterOf(field.name, "query", field.is_required, *schema));
    }
    AddKeyHeader(route.part->name, message, parameters);
    operation["parameters"] = std::move(parameters);
    operation["tags"] = JsonArray(1, route.part->name.c_str());
    if (HasBody(route)) operation["requestBody"] = BodyOf(message, in_path, route.options());
    operation["responses"] = ResponsesOf(message, route.options().status);
  }

  static void DescribeFunction(const ExposedRoute& route, JsonObject& operation) {
    JsonArray parameters;
    for (const std::string& name : route.pattern.parameters())
      parameters.push_back(ParameterOf(name, "path", true, TextSchema()));
    operation["parameters"] = std::move(parameters);
    JsonObject any = JsonContent({});
    any["*/*"] = JsonObject{{"schema", JsonObject()}};
    if (HasBody(route)) operation["requestBody"] = JsonObject{{"content", any}};
    const int status = route.options().status == 0 ? 200 : route.options().status;
    operation["responses"] =
        JsonObject{{std::to_string(status), Response("The reply of the function.", any)},
                   {"default", Response("Another reply of the function, or an error.", any)}};
  }

  JsonObject BodyOf(const ExposedMessage& message, const std::vector<size_t>& in_path,
                    const RouteOptions& options) {
    const internal::JsonShape* const shape = message.request.shape();
    const bool is_struct = shape != nullptr && shape->form == Form::kObject;
    bool is_required = shape != nullptr && !is_struct;
    for (size_t i = 0; is_struct && i < shape->fields.size(); ++i)
      is_required |= shape->fields[i].is_required && std::ranges::count(in_path, i) == 0;
    const bool is_own = is_struct && (!in_path.empty() || options.ignores_unknown_fields);
    const JsonObject schema =
        is_own ? schemas_.ObjectOf(*shape, in_path, !options.ignores_unknown_fields)
               : schemas_.OfRequest(message.request);
    return {{"required", is_required}, {"content", JsonContent(schema)}};
  }

  JsonObject ResponsesOf(const ExposedMessage& message, int status) {
    const bool is_empty =
        message.reply.form().kind == internal::WireForm::Kind::kNothing || status == 204;
    if (status == 0) status = is_empty ? 204 : 200;
    JsonObject responses;
    responses[std::to_string(status)] =
        is_empty ? JsonObject{{"description", "The handler has returned."}}
                 : Response("The reply.", JsonContent(schemas_.OfReply(message.reply)));
    AddErrorResponses(responses);
    return responses;
  }

  const OpenApiFacts& facts_;
  JsonSchemas& schemas_;
  std::map<std::string, JsonObject> paths_;
  std::map<std::string, int> ids_;
};

// OpenAPI 3.1 cannot describe a stream without an end, on which generated clients would hang.
void AddStreams(const ExposedApi& api, JsonSchemas& schemas, JsonObject& file) {
  JsonObject& topics = ObjectIn(file, "x-topics");
  for (const Exposed& part : api.topics()) {
    const StatusOr<PlainJson> type = PlainJson::For(part->form);
    if (type.ok()) topics[part->name] = schemas.OfReply(*type);
  }
  JsonObject& histories = ObjectIn(file, "x-histories");
  for (const auto& [kind, history] : api.histories()) {
    JsonObject& events = ObjectIn(histories, kind);
    for (const ExposedHistory::Event& event : history.events)
      events[event.name] = schemas.OfReply(event.json);
  }
}

}  // namespace

std::string OpenApiOf(const ExposedApi& api, const OpenApiFacts& facts) {
  JsonSchemas schemas(facts.is_exact);
  // Requests take their names first.
  for (const auto& [kind, messages] : api.kinds()) {
    for (const ExposedMessage& message : messages) schemas.OfRequest(message.request);
  }
  for (const ExposedRoute& route : api.routes()) {
    if (route.message.has_value()) schemas.OfRequest(route.message->request);
  }
  Operations operations(facts, schemas);
  for (const auto& [kind, messages] : api.kinds()) {
    for (const ExposedMessage& message : messages) operations.AddMessage(kind, message);
  }
  for (const ExposedRoute& route : api.routes()) operations.AddRoute(route);

  JsonObject file = {{"openapi", "3.1.0"},
                     {"info", JsonObject{{"title", facts.title}, {"version", "1"}}}};
  if (facts.needs_token) file["security"] = JsonArray(1, JsonObject{{"token", JsonArray()}});
  file["paths"] = operations.paths();
  AddStreams(api, schemas, file);
  JsonObject& components = ObjectIn(file, "components");
  if (facts.needs_token)
    ObjectIn(components, "securitySchemes")["token"] =
        JsonObject{{"type", "http"}, {"scheme", "bearer"}};
  components["schemas"] = JsonObject(schemas.components().begin(), schemas.components().end());
  return boost::quern_json::serialize(file) + "\n";
}

}  // namespace quern::http
