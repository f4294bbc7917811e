// Answers the requests of the HTTP port: it checks who asks, finds what the path names, and passes the request
// on. Handle() is for the thread of the server. Destroy it after the server has stopped, and before the server.

#ifndef QUERN_HTTP_SRC_SERVICE_SERVICE_ROUTES_H_
#define QUERN_HTTP_SRC_SERVICE_SERVICE_ROUTES_H_

#include <optional>
#include <string>

#include "base/thread_pool.h"
#include "service/calls.h"
#include "service/event_streams.h"
#include "service/gatekeeper.h"

namespace quern::admin {

class ServiceRoutes {
 public:
  // The references must outlive this object.
  ServiceRoutes(System& system, const HttpOptions& options, HttpServer& server, ExposedApi api,
                size_t connections_max);

  // Reads the tokens and subscribes to the topics. Call it after the server has begun to listen, and before
  // it starts. Fails as HttpPort::Start().
  Status Prepare();

  void Handle(HttpRequest request, Respond respond);

 private:
  struct Admitted {
    HttpRequest request;
    std::optional<Route> route;  // nothing: the OpenAPI file
    Time began;
    Respond respond;
  };

  // Runs the program's hook on another thread, and then Serve() on this one.
  void Authenticate(Admitted admitted);
  void Serve(Admitted admitted, const std::string& caller);

  System& system_;
  const HttpOptions& options_;
  HttpServer& server_;
  const ExposedApi api_;
  Gatekeeper gatekeeper_;
  Calls calls_;
  EventStreams streams_;
  ThreadPool hooks_;  // last, because its functions use the others
};

}  // namespace quern::admin

#endif  // QUERN_HTTP_SRC_SERVICE_SERVICE_ROUTES_H_
