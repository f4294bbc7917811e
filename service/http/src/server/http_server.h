// An HTTP/1.1 server on threads of its own. The first one accepts, and they take the connections in turn. Owner only.

#ifndef QUERN_HTTP_SRC_SERVER_HTTP_SERVER_H_
#define QUERN_HTTP_SRC_SERVER_HTTP_SERVER_H_

#include <functional>
#include <memory>
#include <string>

#include "quern/runtime/clock.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/status.h"
#include "server/http.h"

namespace quern::http {

// One thread of a server.
class HttpLoop {
 public:
  // Runs `work` on it, unless it stops first. Thread-safe.
  virtual void Post(std::function<void()> work) = 0;
  // The same after a delay. Call it on that thread.
  virtual void After(Duration delay, std::function<void()> work) = 0;

 protected:
  ~HttpLoop() = default;
};

class HttpServer {
 public:
  // `logger` must outlive the server.
  HttpServer(HttpServerOptions options, Logger& logger, HttpHandler handler);
  ~HttpServer();
  HttpServer(const HttpServer&) = delete;
  HttpServer& operator=(const HttpServer&) = delete;

  // Listens on ListenOptions::listen, with TLS if there is a certificate, and returns the address that it has
  // got. Call it before Start(). The errors are those of Server::Start().
  StatusOr<std::string> Listen(const ListenOptions& options);

  // Listens on an abstract Unix socket (unix(7)). Call it before Start().
  //   ALREADY_EXISTS  The name is taken.
  //   UNAVAILABLE     There is no descriptor, or no permission.
  Status ListenLocally(const std::string& name);

  //   RESOURCE_EXHAUSTED  There is no thread.
  Status Start();

  // `index` is below HttpServerOptions::threads. Thread-safe.
  HttpLoop& loop(size_t index);

  // Returns true if a listener can be reached from other machines.
  bool is_on_network() const;

  // Closes the listeners, the streams and the idle connections, and refuses further requests with 503. Then
  // waits until the running ones are answered, for at most `timeout`. Blocks the thread.
  void Drain(Duration timeout);

  // Ends the threads and closes the listeners. Connections end with this object. Idempotent.
  void Stop();

 private:
  class Impl;

  const std::unique_ptr<Impl> impl_;
};

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_SERVER_HTTP_SERVER_H_
