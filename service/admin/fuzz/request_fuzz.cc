#include "request_fuzz.h"

#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "front/json_api.h"
#include "json/message_json.h"
#include "quern/runtime/check.h"
#include "quern/runtime/internal/utf8.h"
#include "text/text.h"

namespace quern::admin {

struct FuzzedMessage {
  std::string a;
  std::optional<int64_t> b;
  std::map<std::string, double> c;
  std::variant<bool, std::chrono::seconds> d;
  std::vector<FuzzedMessage> e;
};

void FuzzRequests(std::string_view input) {
  if (input.empty()) return;
  const Method& method = *Methods()[static_cast<unsigned char>(input.front()) % Methods().size()];
  const std::string text(input.substr(1));
  for (const http::HttpRequest& http :
       {http::HttpRequest{.query = text}, http::HttpRequest{.body = text}}) {
    const auto request = ParseRequest(method, http);
    if (request.ok()) {  // another node must be able to read it
      QUERN_CHECK(method.NewRequest()->ParseFromString((*request)->SerializeAsString()));
    } else {
      const http::HttpResponse refusal = ErrorResponse(request.status());
      QUERN_CHECK(refusal.status == 400 && internal::IsUtf8(refusal.body));
    }
  }
  const std::string clean = http::CleanText(text, 16);
  QUERN_CHECK(clean.size() <= 16 && internal::IsUtf8(clean));
  const auto json = http::MessageJson::For(internal::WireFormOf<FuzzedMessage>()).value();
  if (const StatusOr<std::string> bytes = json->Encode(text); bytes.ok()) {
    FuzzedMessage message;
    Codec<FuzzedMessage>::Decode(*bytes, &message).IgnoreError();
    json->Decode(*bytes).status().IgnoreError();
  }
}

}  // namespace quern::admin
