#include "front/routes.h"

#include <algorithm>
#include <string>
#include <vector>

#include "front/dashboard_files.h"
#include "front/json_api.h"
#include "local/node_metrics.h"
#include "text/text.h"

namespace quern::admin {
namespace {

constexpr std::string_view kApi = "/api/v1/";

http::HttpResponse WithSafeHeaders(http::HttpResponse response) {
  response.headers.insert(
      response.headers.end(),
      {{"Content-Security-Policy",
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src "
        "'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"},
       {"X-Content-Type-Options", "nosniff"},
       {"Cross-Origin-Resource-Policy", "same-origin"},
       {"Referrer-Policy", "no-referrer"}});
  return response;
}

http::HttpResponse HttpRefusal(unsigned status, const std::string& text) {
  http::HttpResponse response = ErrorResponse(absl::InvalidArgumentError(text));
  response.status = status;
  return response;
}

http::HttpResponse WrongMethod(const std::string& allowed) {
  http::HttpResponse response = HttpRefusal(405, "this path takes " + allowed);
  response.headers.emplace_back("Allow", allowed);
  return response;
}

http::HttpResponse HealthResponse(const std::vector<HealthCheck>& checks) {
  v1::Health health;
  health.set_ok(AllPass(checks));
  for (const HealthCheck& check : checks) {
    v1::Health::Check& row = *health.add_checks();
    row.set_name(std::string(check.name));
    row.set_ok(check.ok);
    row.set_detail(http::CleanText(check.detail, kTextBytesMax));
    row.set_failing_for_ms(http::Milliseconds(check.failing_for));
  }
  return JsonResponse(health.ok() ? 200 : 503, health);
}

// `exclude` is the parameter that the health checks of Kubernetes' API server have for this.
http::HttpResponse ReadyResponse(std::vector<HealthCheck> checks, const std::string& query) {
  const auto parameters = http::ParseQuery(query);
  if (!parameters.ok()) return HealthResponse(checks);
  for (const auto& parameter : *parameters) {
    if (parameter.first != "exclude") continue;
    std::erase_if(checks, [&](const HealthCheck& check) { return check.name == parameter.second; });
  }
  return HealthResponse(checks);
}

// No path reaches the file system: it is compared with those of the embedded files.
http::HttpResponse FileResponse(const std::string& path) {
  const auto file =
      std::ranges::find(DashboardFiles(), path == "/" ? "/index.html" : path, &DashboardFile::path);
  if (file == DashboardFiles().end()) {
    return ErrorResponse(absl::NotFoundError(
        "no such path: there are /, /metrics, /startup, /ready, /alive and /api/v1/"));
  }
  const std::string type = file->path.ends_with(".html")  ? "text/html"
                           : file->path.ends_with(".css") ? "text/css"
                           : file->path.ends_with(".svg") ? "image/svg+xml"
                                                          : "text/javascript";
  return {.content_type = type + "; charset=utf-8", .body = std::string(file->bytes)};
}

}  // namespace

void Routes::Handle(http::HttpRequest request, http::Respond respond) {
  std::variant<http::HttpResponse, Work> choice = Choose(request);
  if (auto* response = std::get_if<http::HttpResponse>(&choice))
    return respond(WithSafeHeaders(std::move(*response)));
  // Shared with this function only until the work is accepted.
  const auto once = std::make_shared<http::Respond>(std::move(respond));
  const bool is_accepted =
      threads_.Post([work = std::get<Work>(std::move(choice)), request = std::move(request), once] {
        (*once)(WithSafeHeaders(work(request)));
      });
  if (!is_accepted)
    (*once)(WithSafeHeaders(ErrorResponse(
        absl::ResourceExhaustedError("too many requests are running, or the process is at its "
                                     "limit on threads (ulimit -u, pids.max); try again"))));
}

std::variant<http::HttpResponse, Routes::Work> Routes::Choose(const http::HttpRequest& request) {
  const std::string& path = request.path;
  if (http::Normalized(request.upgrade) == "websocket")
    return ErrorResponse(absl::PermissionDeniedError("this port has no WebSockets"));
  const bool is_api = path.starts_with(kApi);
  if (!is_api && request.method != "GET") return WrongMethod("GET");
  if (path == "/startup") return HealthResponse(node_.health.Startup());
  if (path == "/ready") return ReadyResponse(node_.health.Ready(), request.query);
  if (path == "/alive") return HealthResponse(node_.health.Alive());
  if (!is_api && path != "/metrics") return FileResponse(path);
  if (Status allowed = access_->Check(request); !allowed.ok())
    return ErrorResponse(allowed, access_->needs());
  if (is_api) return ChooseMethod(request);
  return [this](const http::HttpRequest& http) { return Metrics(http); };
}

std::variant<http::HttpResponse, Routes::Work> Routes::ChooseMethod(
    const http::HttpRequest& request) {
  const std::string route = request.path.substr(kApi.size());
  const auto found = std::ranges::find(Methods(), route, &Method::route);
  if (found == Methods().end()) {
    std::vector<std::string> routes;
    for (const Method* method : Methods()) routes.push_back(method->route());
    return ErrorResponse(absl::NotFoundError("the API has no method \"" + route +
                                             "\": " + http::Choices(route, routes)));
  }
  const Method* const method = *found;
  if (request.method != "POST" && (request.method != "GET" || method->changes_something())) {
    return WrongMethod(method->changes_something() ? "POST" : "GET, POST");
  }
  // A page of another origin cannot send this type without asking first (CORS), and that is refused.
  if (request.method == "POST" &&
      !http::Normalized(request.content_type).starts_with("application/json")) {
    return HttpRefusal(415, "send the header Content-Type: application/json");
  }
  return [this, method](const http::HttpRequest& http) { return CallMethod(*method, http); };
}

http::HttpResponse Routes::Metrics(const http::HttpRequest& request) {
  const auto parameters = http::ParseQuery(request.query);
  if (!parameters.ok()) return ErrorResponse(parameters.status());
  std::vector<std::string> prefixes;
  for (const auto& [name, value] : *parameters) {
    if (name == "name" || name == "name[]") prefixes.push_back(value);
  }
  MetricsSnapshot snapshot = NodeMetrics(node_);
  std::erase_if(snapshot.metrics, [&](const Metric& metric) {
    return !prefixes.empty() && std::ranges::none_of(prefixes, [&](const std::string& prefix) {
      return metric.name.starts_with(prefix);
    });
  });
  return {.content_type = "text/plain; version=0.0.4; charset=utf-8",
          .body = snapshot.ToPrometheus()};
}

http::HttpResponse Routes::CallMethod(const Method& method, const http::HttpRequest& http) {
  const auto request = ParseRequest(method, http);
  if (!request.ok()) return ErrorResponse(request.status());
  const Response response = api_.Answer(method, **request, http.client.address);
  if (response.ok()) return PageResponse(method, **request, **response);
  // The status 401 would say that this port wants a token, but the error is that of a handler.
  http::HttpResponse refusal = ErrorResponse(response.status());
  return refusal.status == 401 ? http::HttpResponse{403, refusal.content_type, refusal.body}
                               : refusal;
}

}  // namespace quern::admin
