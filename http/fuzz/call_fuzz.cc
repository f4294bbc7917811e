#include "call_fuzz.h"

#include <algorithm>
#include <string>

#include "every_type.h"
#include "quern/json.h"
#include "quern/runtime/check.h"
#include "service/answers.h"
#include "service/call_request.h"

namespace quern::admin {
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
  QUERN_CHECK(refusal.status == 400 || refusal.status == 404);
  QUERN_CHECK(JsonTree::Parse(refusal.body).ok());
  return false;
}

bool Reads(const Route& route, const HttpRequest& request) {
  const StatusOr<CallRequest> call = ReadCall(route, request, "", std::chrono::seconds(1));
  if (!IsAccepted(call.status())) return false;
  every::Echo message;
  if (!Codec<every::Echo>::Decode(call->body.bytes, &message).ok()) {
    QUERN_CHECK(!request.content_type.empty());  // the reader of JSON has checked all values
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
      ExposedApi::Of({Expose<FuzzedApi>(), ExposeTopics<std::string>("a.*")}).value());
  HttpRequest request{.path = TakeLine(input), .query = TakeLine(input)};
  request.headers = {{"idempotency-key", TakeLine(input)}, {"quern-timeout", TakeLine(input)}};
  request.body = input;
  const StatusOr<Route> route = FindRoute(api, request);
  if (!IsAccepted(route.status()) || route->message == nullptr) return false;
  const bool is_json = Reads(*route, request);
  request.content_type = kProtobufType;
  Reads(*route, request);
  return is_json;
}

}  // namespace quern::admin
