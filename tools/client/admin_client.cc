#include "tools/client/admin_client.h"

#include <vector>

#include <absl/strings/ascii.h>
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/util/json_util.h>

#include "quern/admin/v1/admin.pb.h"
#include "quern/runtime/check.h"
#include "quern/runtime/internal/utf8.h"
#include "service/http/src/json/protobuf_versions.h"
#include "tools/client/http.h"
#include "tools/output/text.h"

namespace quern::tools {
namespace {

namespace protobuf = google::protobuf;

// Returns "/api/v1/dead-letters" for "DeadLetters".
std::string PathOf(const std::string& method) {
  std::string path = "/api/v1/";
  for (const char c : method) {
    if (absl::ascii_isupper(c) && !path.ends_with('/')) path += '-';
    path += absl::ascii_tolower(c);
  }
  return path;
}

// Skips unknown fields, which a newer node may send.
bool FromJson(const std::string& json, Message* message) {
  protobuf::util::JsonParseOptions options;
  options.ignore_unknown_fields = true;
  return json.starts_with('{') && protobuf::util::JsonStringToMessage(json, message, options).ok();
}

Status CheckTexts(const Message& message) {
  const protobuf::Reflection& reflection = *message.GetReflection();
  std::vector<const protobuf::FieldDescriptor*> fields;
  reflection.ListFields(message, &fields);
  for (const protobuf::FieldDescriptor* field : fields) {
    if (field->is_repeated() || field->type() != protobuf::FieldDescriptor::TYPE_STRING) continue;
    if (!quern::internal::IsUtf8(reflection.GetString(message, field))) {
      return absl::InvalidArgumentError("the " + std::string(field->name()) + " is not UTF-8");
    }
  }
  return absl::OkStatus();
}

absl::StatusCode CodeNamed(const std::string& name) {
  for (int i = 1; i <= static_cast<int>(absl::StatusCode::kUnauthenticated); ++i) {
    const auto code = static_cast<absl::StatusCode>(i);
    if (absl::StatusCodeToString(code) == name) return code;
  }
  return absl::StatusCode::kUnknown;
}

// Returns the refusal in terms of this program's options; the node speaks of HTTP headers.
Status Unauthenticated(const Endpoint& endpoint, const std::string& needs) {
  const char* const what =
      needs == "certificate" ? " needs a client's certificate. Name it with --certificate-file"
      : needs.empty() && endpoint.tls  // an older node, or a proxy
          ? " refuses this client. Check --token-file and --certificate-file"
          : endpoint.token.empty() ? " needs a token. Name its file with --token-file"
                                   : " refuses the token. Check --token-file";
  return absl::UnauthenticatedError(endpoint.ToString() + what);
}

Status ErrorOf(const Endpoint& endpoint, const HttpResponse& response) {
  admin::v1::Error error;
  const bool from_node = FromJson(response.body, &error) && !error.code().empty();
  const std::string answered =
      endpoint.ToString() + " has answered with HTTP status " + std::to_string(response.status);
  if (response.status == 401) return Unauthenticated(endpoint, error.needs());
  if (response.status == 413) {
    return absl::InvalidArgumentError("the request is too large for " + endpoint.ToString() +
                                      (from_node ? ": " + error.message() : ""));
  }
  if (from_node) return {CodeNamed(error.code()), error.message()};
  if (response.status >= 502 && response.status <= 504) {  // from a proxy
    return absl::DeadlineExceededError(answered);
  }
  return absl::FailedPreconditionError(answered + ", but not as an admin port of Quern does");
}

}  // namespace

Status AdminClient::Call(const std::string& method, const Message& request, Message* response,
                         std::chrono::milliseconds patience) const {
  if (Status status = CheckTexts(request); !status.ok()) return status;
  std::string json;
  QUERN_CHECK(protobuf::util::MessageToJsonString(request, &json).ok());
  const StatusOr<HttpResponse> answer =
      Fetch(endpoint_, {.path = PathOf(method), .json = std::move(json), .timeout = patience});
  if (!answer.ok()) return answer.status();
  if (answer->status == 200 && FromJson(answer->body, response)) return absl::OkStatus();
  return ErrorOf(endpoint_, *answer);
}

Status AdminClient::GetHealth(const std::string& path, Message* health,
                              std::chrono::milliseconds patience) const {
  const StatusOr<HttpResponse> answer = Fetch(endpoint_, {.path = path, .timeout = patience});
  if (!answer.ok()) return answer.status();
  const bool has_verdict = answer->status == 200 || answer->status == 503;
  if (has_verdict && FromJson(answer->body, health)) return absl::OkStatus();
  return ErrorOf(endpoint_, *answer);
}

bool OnlyReads(const std::string& method) {
  const protobuf::MethodDescriptor* const found =
      admin::v1::Error::descriptor()->file()->FindServiceByName("Admin")->FindMethodByName(method);
  QUERN_CHECK(found != nullptr);
  return found->options().idempotency_level() == protobuf::MethodOptions::NO_SIDE_EFFECTS;
}

std::string ToJson(const Message& message, bool indented) {
  protobuf::util::JsonPrintOptions options = http::FullJsonOptions();
  options.add_whitespace = indented;
  std::string json;
  QUERN_CHECK(protobuf::util::MessageToJsonString(message, &json, options).ok());
  absl::StripTrailingAsciiWhitespace(&json);
  return PrintableJson(json);
}

}  // namespace quern::tools
