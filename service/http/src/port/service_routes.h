// Answers the requests on one thread of the HTTP port: it finds what the path names, checks who asks, and passes
// the request on. Handle() is for that thread. Destroy it after the server has stopped, and before the server.

#ifndef QUERN_HTTP_SRC_PORT_SERVICE_ROUTES_H_
#define QUERN_HTTP_SRC_PORT_SERVICE_ROUTES_H_

#include <memory>
#include <string>

#include "port/calls.h"
#include "port/gatekeeper.h"
#include "port/history_streams.h"
#include "port/hooks.h"
#include "port/open_streams.h"
#include "port/topic_streams.h"

namespace quern::http {

class ServiceRoutes {
 public:
  // The parts that all threads share. They must outlive the calls of this object.
  struct Port {
    System& system;
    const HttpOptions& options;
    const ExposedApi& api;
    const PortBudgets& budgets;
    Hooks& hooks;
  };

  ServiceRoutes(Port port, HttpLoop& loop);

  Gatekeeper& gatekeeper() { return gatekeeper_; }
  TopicStreams& topics() { return topics_; }

  void Handle(HttpRequest&& request, Respond respond);

 private:
  struct Visit {
    HttpRequest& request;
    Route& route;
    Time began;
  };

  // Runs the program's hook on another thread, and then Serve() on this one.
  void Authenticate(Visit visit, std::string caller, Respond respond);
  void Serve(Visit visit, const std::string& caller, Respond respond);
  HttpResponse Describe(const HttpRequest& request) const;
  HttpResponse OpenStream(Visit visit, const std::string& caller);
  OpenStreams::Right RightOf(Visit visit);

  const Port port_;
  HttpLoop& loop_;
  Gatekeeper gatekeeper_;
  Calls calls_;
  OpenStreams streams_;
  TopicStreams topics_;
  HistoryStreams histories_;
};

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_PORT_SERVICE_ROUTES_H_
