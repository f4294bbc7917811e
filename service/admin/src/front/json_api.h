// Translates between HTTP and the messages of admin.proto. The functions are pure.

#ifndef QUERN_ADMIN_SRC_FRONT_JSON_API_H_
#define QUERN_ADMIN_SRC_FRONT_JSON_API_H_

#include <memory>

#include "methods/method.h"
#include "server/http.h"

namespace quern::admin {

// Returns the request in the JSON of the body and in the parameters of the query.
//   INVALID_ARGUMENT  It has an unknown field, or a value of the wrong type.
StatusOr<std::unique_ptr<Message>> ParseRequest(const Method& method,
                                                const http::HttpRequest& http);

// Cuts the list of a response to one page, whose JSON has at most kAnswerBytesMax, and returns that.
http::HttpResponse PageResponse(const Method& method, const Message& request, Message& response);

http::HttpResponse JsonResponse(unsigned status, const Message& message);
http::HttpResponse ErrorResponse(const Status& error, const char* needs = nullptr);

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_FRONT_JSON_API_H_
