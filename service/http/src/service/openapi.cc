#include "service/openapi.h"

#include <algorithm>
#include <map>
#include <optional>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include "quern/admin/http_limits.h"
#include "quern/runtime/internal/json_text.h"
#include "service/json_schemas.h"

namespace quern::admin {
namespace {

std::string InQuotes(std::string_view text) {
  std::string quoted;
  internal::AppendQuoted(text, &quoted);
  return quoted;
}

std::string JsonContent(const std::string& schema) {
  return R"("content":{"application/json":{"schema":)" + schema + "}}";
}

std::string ErrorResponses() {
  const std::string error = JsonContent(R"({"$ref":"#/components/schemas/Error"})");
  return absl::StrCat(
      R"("503":{"description":"The handler has not run. Sending the request again is safe.",)",
      error,
      R"(},"504":{"description":"The outcome is unknown. Repeat only with an Idempotency-Key, )"
      R"(and not if the reason is final.",)",
      error, R"(},"default":{"description":"An error of the handler or of Quern.",)", error, "}");
}

constexpr char kKeyParameter[] =
    R"({"name":"key","in":"path","required":true,"description":"The key of the grain: at most 255 )"
    R"(bytes of UTF-8.","schema":{"type":"string","minLength":1,"maxLength":255,)"
    R"("pattern":"^[^\\u0000-\\u001f\\u007f]+$"}})";
constexpr char kTextSchema[] = R"({"type":"string","minLength":1})";

std::string KeyHeader(bool is_required) {
  return absl::StrCat(
      R"({"name":"Idempotency-Key","in":"header","description":"A repeated key )"
      R"(gets the first reply.","schema":{"type":"string","minLength":1,"maxLength":)",
      kIdempotencyKeyBytesMax, is_required ? R"(},"required":true})" : "}}");
}

std::string ParameterOf(const std::string& name, const char* place, bool is_required,
                        const std::string& schema) {
  return absl::StrCat(R"({"name":)", InQuotes(name), R"(,"in":")", place, R"(","required":)",
                      is_required ? "true" : "false", R"(,"schema":)", schema, "}");
}

// Collects the operations by their paths.
class Operations {
 public:
  Operations(const OpenApiFacts& facts, JsonSchemas& schemas) : facts_(facts), schemas_(schemas) {}

  void AddMessage(const std::string& kind, const ExposedMessage& message) {
    std::vector<std::string> parameters = {kKeyParameter};
    AddKeyHeader(kind, message, parameters);
    paths_["/v1/" + kind + "/{key}/" + message.name].push_back(absl::StrCat(
        R"("post":{"operationId":)", InQuotes(kind + "_" + message.name), R"(,"tags":[)",
        InQuotes(kind), R"(],"parameters":[)", absl::StrJoin(parameters, ","), "]",
        BodyOf(message, {}, {}), ResponsesOf(message, 0), "}"));
  }

  void AddRoute(const ExposedRoute& route) {
    const RouteOptions& options = route.options();
    const std::string method = absl::AsciiStrToLower(route.pattern.method());
    std::vector<std::string> parameters;
    const std::string rest =
        route.message.has_value() ? MessageOf(route, parameters) : FunctionOf(route, parameters);
    paths_[route.pattern.Template()].push_back(absl::StrCat(
        "\"", method, R"(":{"operationId":)", InQuotes(IdOf(route)), ",",
        options.summary.empty() ? "" : R"("summary":)" + InQuotes(options.summary) + ",",
        options.is_public && facts_.needs_token ? R"("security":[],)" : "", R"("parameters":[)",
        absl::StrJoin(parameters, ","), "]", rest, "}"));
  }

  std::string ToString() const {
    return absl::StrJoin(paths_, ",\n", [](std::string* out, const auto& path) {
      absl::StrAppend(out, InQuotes(path.first), ":{", absl::StrJoin(path.second, ","), "}");
    });
  }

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
                    std::vector<std::string>& parameters) const {
    const GrainOptions* const hosted = facts_.options_of(kind);
    if (hosted == nullptr || hosted->keep_replies != Duration::zero())
      parameters.push_back(KeyHeader(RequiresKey(hosted, message)));
  }

  // Returns "" for a field that no parameter can fill.
  std::string SchemaOfParameter(const internal::JsonShape& shape) {
    if (shape.form == Form::kOptional) return SchemaOfParameter(*shape.element);
    if (shape.form < Form::kRef) return schemas_.Of(shape);
    if (shape.form != Form::kList || shape.element->form >= Form::kRef) return "";
    return R"({"type":"array","items":)" + schemas_.Of(*shape.element) + "}";
  }

  std::string MessageOf(const ExposedRoute& route, std::vector<std::string>& parameters) {
    const ExposedMessage& message = *route.message;
    const internal::JsonShape* const shape = message.request.shape();
    const bool is_struct = shape != nullptr && shape->form == Form::kObject;
    std::vector<size_t> in_path;
    for (const std::string& name : route.pattern.parameters()) {
      const std::optional<size_t> field = is_struct ? FindField(*shape, name) : std::nullopt;
      if (field.has_value()) in_path.push_back(*field);
      const std::string schema =
          field.has_value() ? SchemaOfParameter(*shape->fields[*field].shape) : "";
      parameters.push_back(
          name == "key" ? kKeyParameter
                        : ParameterOf(name, "path", true, schema.empty() ? kTextSchema : schema));
    }
    for (size_t i = 0; is_struct && !HasBody(route) && i < shape->fields.size(); ++i) {
      const internal::JsonShape::Field& field = shape->fields[i];
      const std::string schema =
          std::ranges::count(in_path, i) == 0 ? SchemaOfParameter(*field.shape) : "";
      if (!schema.empty())
        parameters.push_back(ParameterOf(field.name, "query", field.is_required, schema));
    }
    AddKeyHeader(route.part->name, message, parameters);
    return absl::StrCat(R"(,"tags":[)", InQuotes(route.part->name), "]",
                        HasBody(route) ? BodyOf(message, in_path, route.options()) : "",
                        ResponsesOf(message, route.options().status));
  }

  static std::string FunctionOf(const ExposedRoute& route, std::vector<std::string>& parameters) {
    for (const std::string& name : route.pattern.parameters())
      parameters.push_back(ParameterOf(name, "path", true, kTextSchema));
    const std::string any = R"("content":{"application/json":{"schema":{}},"*/*":{"schema":{}}})";
    return absl::StrCat(
        HasBody(route) ? R"(,"requestBody":{)" + any + "}" : "", R"(,"responses":{")",
        route.options().status == 0 ? 200 : route.options().status,
        R"(":{"description":"The reply of the function.",)", any,
        R"(},"default":{"description":"Another reply of the function, or an error.",)", any, "}}");
  }

  std::string BodyOf(const ExposedMessage& message, const std::vector<size_t>& in_path,
                     const RouteOptions& options) {
    const internal::JsonShape* const shape = message.request.shape();
    const bool is_struct = shape != nullptr && shape->form == Form::kObject;
    bool is_required = shape != nullptr && !is_struct;
    for (size_t i = 0; is_struct && i < shape->fields.size(); ++i)
      is_required |= shape->fields[i].is_required && std::ranges::count(in_path, i) == 0;
    const bool is_own = is_struct && (!in_path.empty() || options.ignores_unknown_fields);
    return absl::StrCat(
        R"(,"requestBody":{"required":)", is_required ? "true," : "false,",
        JsonContent(is_own ? schemas_.ObjectOf(*shape, in_path, !options.ignores_unknown_fields)
                           : schemas_.OfRequest(message.request)),
        "}");
  }

  std::string ResponsesOf(const ExposedMessage& message, int status) {
    const bool is_empty =
        message.reply.form().kind == internal::WireForm::Kind::kNothing || status == 204;
    return absl::StrCat(R"(,"responses":{")",
                        status != 0 ? status
                        : is_empty  ? 204
                                    : 200,
                        R"(":{"description":)",
                        is_empty
                            ? R"("The handler has returned.")"
                            : R"("The reply.",)" + JsonContent(schemas_.OfReply(message.reply)),
                        "},", ErrorResponses(), "}");
  }

  const OpenApiFacts& facts_;
  JsonSchemas& schemas_;
  std::map<std::string, std::vector<std::string>> paths_;
  std::map<std::string, int> ids_;
};

// OpenAPI 3.1 cannot describe a stream without an end, on which generated clients would hang.
std::string StreamsOf(const ExposedApi& api, JsonSchemas& schemas) {
  std::vector<std::string> topics;
  for (const Exposed& part : api.topics()) {
    const StatusOr<PlainJson> type = PlainJson::For(part->form);
    if (type.ok()) topics.push_back(InQuotes(part->name) + ":" + schemas.OfReply(*type));
  }
  std::vector<std::string> histories;
  for (const auto& [kind, history] : api.histories()) {
    const auto describe = [&](std::string* out, const ExposedHistory::Event& event) {
      absl::StrAppend(out, InQuotes(event.name), ":", schemas.OfReply(event.json));
    };
    histories.push_back(
        absl::StrCat(InQuotes(kind), ":{", absl::StrJoin(history.events, ",", describe), "}"));
  }
  return absl::StrCat("\"x-topics\":{", absl::StrJoin(topics, ","), "},\n\"x-histories\":{",
                      absl::StrJoin(histories, ","), "}");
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
  const std::string streams = StreamsOf(api, schemas);
  std::vector<std::string> components;
  for (const auto& [name, schema] : schemas.components()) {
    components.push_back(InQuotes(name) + ":" + schema);
  }
  return absl::StrCat(
      R"({"openapi":"3.1.0","info":{"title":)", InQuotes(facts.title), R"(,"version":"1"},)",
      facts.needs_token ? R"("security":[{"token":[]}],)" : "", "\n\"paths\":{\n",
      operations.ToString(), "},\n", streams, ",\n\"components\":{",
      facts.needs_token ? R"("securitySchemes":{"token":{"type":"http","scheme":"bearer"}},)" : "",
      "\"schemas\":{\n", absl::StrJoin(components, ",\n"), "}}}\n");
}

}  // namespace quern::admin
