// The responses of the HTTP port. Pure functions.

#ifndef QUERN_HTTP_SRC_PORT_ANSWERS_H_
#define QUERN_HTTP_SRC_PORT_ANSWERS_H_

#include <string>

#include "port/exposed_api.h"
#include "server/http.h"

namespace quern::http {

inline constexpr char kJsonType[] = "application/json";
inline constexpr char kProtobufType[] = "application/x-protobuf";

// Returns an error as JSON. `status` replaces the one that its code has, unless it is 0.
HttpResponse ErrorAnswer(const Status& error, unsigned status = 0);

// Returns true for an error of Fetch() or of its response, whose text is not for clients.
bool IsProviderError(const Status& error);
// Returns 502, with a code that tells a refusal, a transient failure and an unknown outcome apart.
HttpResponse ProviderErrorAnswer(const Status& error);

// Implements HttpServerOptions::refusal.
HttpResponse RefusalAnswer(unsigned status, const std::string& why);

HttpResponse JsonAnswer(std::string json);
HttpResponse ReplyAnswer(const ExposedMessage& message, bool as_protobuf, std::string bytes);
// Returns INTERNAL if the reply would break out of its headers. The message has none of its values.
StatusOr<HttpResponse> FunctionAnswer(HttpReply reply, const RouteOptions& options);
HttpResponse FileAnswer(const internal::ExposedPart& file);

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_PORT_ANSWERS_H_
