// Answers the HTTP requests of the admin port by their paths. Health checks and files are answered at once,
// on the thread of the server, so that no slow request delays them.
//
// The dashboard polls. WebSockets would save little at one request per second, and would need state
// per viewer and a defence against other origins.

#ifndef QUERN_ADMIN_SRC_FRONT_ROUTES_H_
#define QUERN_ADMIN_SRC_FRONT_ROUTES_H_

#include <functional>
#include <memory>
#include <utility>
#include <variant>

#include "cluster/cluster_api.h"
#include "front/access.h"
#include "server/http.h"
#include "server/thread_pool.h"

namespace quern::admin {

class Routes {
 public:
  Routes(LocalNode& node, ClusterApi& api, std::unique_ptr<Access> access)
      : node_(node), api_(api), access_(std::move(access)) {}

  // Is an HttpHandler.
  void Handle(http::HttpRequest request, http::Respond respond);

  // Waits for the running requests. Blocks the thread.
  void Stop() { threads_.Stop(); }

 private:
  using Work = std::function<http::HttpResponse(const http::HttpRequest&)>;

  // Returns the function that answers on another thread, or else the response.
  std::variant<http::HttpResponse, Work> Choose(const http::HttpRequest& request);
  std::variant<http::HttpResponse, Work> ChooseMethod(const http::HttpRequest& request);
  http::HttpResponse Metrics(const http::HttpRequest& request);
  http::HttpResponse CallMethod(const Method& method, const http::HttpRequest& http);

  LocalNode& node_;
  ClusterApi& api_;
  const std::unique_ptr<Access> access_;
  http::ThreadPool threads_{
      {.name = "quern-admin-c", .threads_max = kCallsMax, .waiting_max = kCallsWaitingMax}};
};

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_FRONT_ROUTES_H_
