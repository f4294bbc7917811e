#include "service/openapi.h"

#include <vector>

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

std::string Parameters(const GrainOptions* kind, const ExposedMessage& message) {
  const bool takes_keys = kind == nullptr || kind->keep_replies != Duration::zero();
  return absl::StrCat(
      R"([{"name":"key","in":"path","required":true,"description":"The key of the grain: at most 255 )"
      R"(bytes of UTF-8.","schema":{"type":"string","minLength":1,"maxLength":255,)"
      R"("pattern":"^[^\\u0000-\\u001f\\u007f]+$"}})",
      !takes_keys
          ? ""
          : absl::StrCat(
                R"(,{"name":"Idempotency-Key","in":"header","description":"A repeated key )"
                R"(gets the first reply.","schema":{"type":"string","minLength":1,"maxLength":)",
                kIdempotencyKeyBytesMax,
                RequiresKey(kind, message) ? R"(},"required":true})" : "}}"),
      "]");
}

std::string PathOf(const std::string& kind, const ExposedMessage& message,
                   const GrainOptions* options, JsonSchemas& schemas) {
  const internal::JsonShape* const shape = message.request.shape();
  const bool needs_body = shape != nullptr && shape->form != internal::JsonShape::Form::kObject;
  const std::string request = JsonContent(schemas.Of(message.request));
  const std::string reply =
      message.reply.form().kind == internal::WireForm::Kind::kNothing
          ? R"("204":{"description":"The handler has returned."})"
          : R"("200":{"description":"The reply.",)" + JsonContent(schemas.Of(message.reply)) + "}";
  return absl::StrCat(InQuotes("/v1/" + kind + "/{key}/" + message.name),
                      R"(:{"post":{"operationId":)", InQuotes(kind + "_" + message.name),
                      R"(,"tags":[)", InQuotes(kind), R"(],"parameters":)",
                      Parameters(options, message), R"(,"requestBody":{"required":)",
                      needs_body ? "true," : "false,", request, R"(},"responses":{)", reply, ",",
                      ErrorResponses(), "}}}");
}

// OpenAPI 3.1 cannot describe a stream without an end, on which generated clients would hang.
std::string TopicsOf(const ExposedApi& api, JsonSchemas& schemas) {
  std::vector<std::string> topics;
  for (const Exposed& part : api.topics()) {
    const StatusOr<PlainJson> type = PlainJson::For(part->form);
    if (type.ok()) topics.push_back(InQuotes(part->name) + ":" + schemas.Of(*type));
  }
  return absl::StrJoin(topics, ",");
}

}  // namespace

std::string OpenApiOf(const ExposedApi& api, const OpenApiFacts& facts) {
  JsonSchemas schemas;
  std::vector<std::string> paths;
  for (const auto& [kind, messages] : api.kinds()) {
    for (const ExposedMessage& message : messages) {
      paths.push_back(PathOf(kind, message, facts.options_of(kind), schemas));
    }
  }
  const std::string topics = TopicsOf(api, schemas);
  std::vector<std::string> components;
  for (const auto& [name, schema] : schemas.components()) {
    components.push_back(InQuotes(name) + ":" + schema);
  }
  return absl::StrCat(
      R"({"openapi":"3.1.0","info":{"title":)", InQuotes(facts.title), R"(,"version":"1"},)",
      facts.needs_token ? R"("security":[{"token":[]}],)" : "", "\n\"paths\":{\n",
      absl::StrJoin(paths, ",\n"), "},\n\"x-topics\":{", topics, "},\n\"components\":{",
      facts.needs_token ? R"("securitySchemes":{"token":{"type":"http","scheme":"bearer"}},)" : "",
      "\"schemas\":{\n", absl::StrJoin(components, ",\n"), "}}}\n");
}

}  // namespace quern::admin
