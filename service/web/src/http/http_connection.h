// One connection of the HTTP server. It reads a request, lets the handler answer, writes the response, and
// begins again. Its pending operations own it. Used on the thread of its socket only.

#ifndef QUERN_WEB_SRC_HTTP_HTTP_CONNECTION_H_
#define QUERN_WEB_SRC_HTTP_HTTP_CONNECTION_H_

#include <memory>

#include "http/connection_set.h"
#include "http/http.h"
#include "http/socket_stream.h"

namespace quern::admin {

// Starts to read.
void StartConnection(std::unique_ptr<SocketStream> stream, HttpClient client,
                     std::shared_ptr<ConnectionSet> set);

}  // namespace quern::admin

#endif  // QUERN_WEB_SRC_HTTP_HTTP_CONNECTION_H_
