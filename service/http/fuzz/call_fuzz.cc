#include "call_fuzz.h"

#include <algorithm>
#include <string>

#include "every_type.h"
#include "port/answers.h"
#include "port/call_request.h"
#include "port/history_streams.h"
#include "quern/json.h"
#include "quern/runtime/check.h"
#include "quern/runtime/internal/json_writer.h"
#include "server/request_parser.h"

namespace quern::http {
namespace {

struct FuzzedApi : Protocol<every::Echo(every::Echo)> {
  static constexpr std::string_view kKind = "fuzzed";
};

std::string TakeLine(std::string_view& input) {
  const std::string_view line = input.substr(0, input.find('\n'));
  input.remove_prefix(std::min(line.size() + 1, input.size()));
  return std::string(line);
}

bool IsAccepted(const Status& status) {
  if (status.ok()) return true;
  const HttpResponse refusal = ErrorAnswer(status);
  QUERN_CHECK(refusal.status == 400 || refusal.status == 404 || refusal.status == 405);
  QUERN_CHECK(JsonTree::Parse(refusal.body).ok());
  return false;
}

// The way through memory and the way through bytes must agree.
void CheckDirect(const CallRequest& call, const StatusOr<EncodedBody>& body,
                 const every::Echo& message) {
  every::Echo direct;
  QUERN_CHECK(call.ReadBody(&direct).ok() == body.ok());
  if (!body.ok()) return;
  std::string json;
  QUERN_CHECK(AppendJsonOfValue(*call.route.message->reply.shape(), &direct, &json).ok());
  QUERN_CHECK(json == ToJson(message).value());
}

void CheckReply(const HttpRequest& request) {
  const std::string& text = request.query;
  for (const HttpReply& reply :
       {HttpReply{.content_type = request.body}, HttpReply{.headers = {{"Location", request.body}}},
        HttpReply{.headers = {{text, "a"}}},
        HttpReply{.cookies = {{.name = text, .path = request.body}}}}) {
    const StatusOr<HttpResponse> response = FunctionAnswer(reply, {});
    if (!response.ok()) continue;
    std::string head = response->content_type;
    for (const auto& [name, value] : response->headers) head += name + value;
    QUERN_CHECK(head.find_first_of(std::string_view("\r\n\0", 3)) == std::string::npos);
  }
  const HttpResponse response =
      FunctionAnswer({.cookies = {{.name = "a", .value = request.body}}}, {}).value();
  const HttpCall next{.headers = {{"cookie", response.headers.back().second}}};
  QUERN_CHECK(next.Cookie("a") == request.body);
}

void CheckParser(const ExposedApi& api, std::string bytes) {
  const HttpServerOptions options{.name = "", .prefix = "", .body_bytes_max = 1 << 20};
  HttpRequest request;
  RequestParser parser(options, request);
  if (parser.Parse(bytes).has_value() || !parser.is_done()) return;
  const StatusOr<Route> route = FindRoute(api, request);
  if (IsAccepted(route.status())) CallOf(*route, request, "").Cookie("a");
  IsAccepted(StartOfHistory(request).status());
}

bool Reads(const Route& route, const HttpRequest& request) {
  const StatusOr<CallRequest> call = ReadCall(route, request, "", std::chrono::seconds(1));
  if (!IsAccepted(call.status())) return false;
  const StatusOr<EncodedBody> body = call->ReadBody(nullptr);
  every::Echo message;
  const bool is_decoded =
      IsAccepted(body.status()) && Codec<every::Echo>::Decode(body->bytes, &message).ok();
  if (call->is_direct()) CheckDirect(*call, body, message);
  if (!is_decoded) {
    QUERN_CHECK(!body.ok() || call->is_protobuf);  // the reader of JSON has checked all values
    return false;
  }
  // Bytes that are not UTF-8 change in the first trip, and may make two keys equal.
  const std::string json = ToJson(FromJson<every::Echo>(ToJson(message).value()).value()).value();
  QUERN_CHECK(ToJson(FromJson<every::Echo>(json).value()).value() == json);
  return true;
}

}  // namespace

bool FuzzCall(std::string_view input) {
  static const ExposedApi& api = *new ExposedApi(
      ExposedApi::Of(
          {Expose<FuzzedApi>(), ExposeTopics<std::string>("a.*"),
           ExposeHistory<FuzzedApi, every::Line>(),
           ExposeRoute<FuzzedApi, every::Echo>("POST /own/{key}/{small}/{request_id...}"),
           ExposeRoute<FuzzedApi, every::Echo>("POST /hook/{day}",
                                               {.key = "a", .ignores_unknown_fields = true})})
          .value());
  CheckParser(api, std::string(input));
  HttpRequest request{.method = "POST", .path = TakeLine(input), .query = TakeLine(input)};
  request.headers = {{"idempotency-key", TakeLine(input)}, {"quern-timeout", TakeLine(input)}};
  request.body = input;
  CheckReply(request);
  const StatusOr<Route> route = FindRoute(api, request);
  if (!IsAccepted(route.status()) || route->message == nullptr) return false;
  const bool is_json = Reads(*route, request);
  for (const char* type : {kProtobufType, "application/x-www-form-urlencoded"}) {
    request.content_type = type;
    Reads(*route, request);
  }
  return is_json;
}

}  // namespace quern::http
