// An HTTP/1.1 server on a thread of its own, with the limits of quern/admin/limits.h. Owner only.

#ifndef QUERN_ADMIN_SRC_HTTP_HTTP_SERVER_H_
#define QUERN_ADMIN_SRC_HTTP_HTTP_SERVER_H_

#include <memory>
#include <string>

#include "http/http.h"
#include "quern/admin/options.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/status.h"

namespace quern::admin {

class HttpServer {
 public:
  // `logger` must outlive the server.
  HttpServer(Logger& logger, HttpHandler handler);
  ~HttpServer();
  HttpServer(const HttpServer&) = delete;
  HttpServer& operator=(const HttpServer&) = delete;

  // Listens on Options::listen, with TLS if there is a certificate, and returns the address that it has
  // got. Call it before Start(). The errors are those of Server::Start().
  StatusOr<std::string> Listen(const Options& options);

  // Listens on an abstract Unix socket (unix(7)). Call it before Start().
  //   ALREADY_EXISTS  The name is taken.
  //   UNAVAILABLE     There is no descriptor, or no permission.
  Status ListenLocally(const std::string& name);

  //   RESOURCE_EXHAUSTED  There is no thread.
  Status Start();

  // Ends the thread and closes the listeners. Connections end with this object. Idempotent.
  void Stop();

 private:
  class Impl;

  const std::unique_ptr<Impl> impl_;
};

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_HTTP_HTTP_SERVER_H_
