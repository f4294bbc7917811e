// One connection of the HTTP server. It reads a request, lets the handler answer, writes the response, and
// begins again. Its pending operations own it. Used on the thread of its socket only.
//
// A client cannot tell whether a request that crosses the close of an idle connection has run. So
// the connection first writes a 503 or 408, shuts down its side, and discards what still comes. One
// that is closed to make room gets no response, because its descriptor is needed at once.

#ifndef QUERN_HTTP_SRC_SERVER_HTTP_CONNECTION_H_
#define QUERN_HTTP_SRC_SERVER_HTTP_CONNECTION_H_

#include <memory>

#include "server/connection_set.h"
#include "server/http.h"
#include "server/socket_stream.h"

namespace quern::http {

// Starts to read.
void StartConnection(std::unique_ptr<SocketStream> stream, HttpClient client,
                     std::shared_ptr<ConnectionSet> set);

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_SERVER_HTTP_CONNECTION_H_
