#include "port/service_routes.h"

#include <utility>

#include <absl/strings/str_join.h>

#include "port/answers.h"
#include "port/openapi.h"
#include "port/response_counts.h"
#include "quern/runtime/system.h"

namespace quern::http {
namespace {

// A page of another origin reads only the headers that are exposed to it (https://fetch.spec.whatwg.org/#http-responses).
Respond WithCors(HttpCall::Pairs cors, Respond inner) {
  return [cors = std::move(cors), inner = std::move(inner)](HttpResponse response) {
    const auto name = [](std::string* out, const auto& header) { *out += header.first; };
    if (!response.headers.empty())
      response.headers.emplace_back("Access-Control-Expose-Headers",
                                    absl::StrJoin(response.headers, ", ", name));
    response.headers.insert(response.headers.end(), cors.begin(), cors.end());
    inner(std::move(response));
  };
}

// A body that only looks like a form is left to the function.
std::shared_ptr<RouteJob> JobOf(const Route& route, HttpRequest& request,
                                const std::string& caller) {
  auto job =
      std::make_shared<RouteJob>(RouteJob{route.own->part, CallOf(route, request, caller), ""});
  if (StatusOr<HttpCall::Pairs> all = ParametersOf(route, request); all.ok())
    job->call.parameters = *std::move(all);
  job->call.body = std::move(request.body);
  return job;
}

}  // namespace

ServiceRoutes::ServiceRoutes(Port port, HttpLoop& loop)
    : port_(port),
      loop_(loop),
      gatekeeper_(port.options),
      calls_(port.system, loop, port.budgets),
      streams_(loop, port.system.clock(), port.budgets),
      topics_(loop, port.api),
      histories_(port.system, loop, port.budgets, port.options.authenticate != nullptr) {}

void ServiceRoutes::Handle(HttpRequest&& request, Respond respond) {
  if (auto cors = gatekeeper_.CorsHeaders(request); !cors.empty())
    respond = WithCors(std::move(cors), std::move(respond));
  if (request.method == "OPTIONS" && request.Find("access-control-request-method") != nullptr) {
    return respond(gatekeeper_.Preflight(request));
  }
  StatusOr<Route> route = FindRoute(port_.api, request);
  if (route.ok() && route->to == Route::To::kFile) return respond(FileAnswer(*route->file));
  if (!route.ok() && port_.api.FindFile(request.path) != nullptr)
    return respond(CountedRefusal(port_.system, route.status()));
  const Time now = port_.system.clock().Now();
  StatusOr<std::string> caller = gatekeeper_.Check(request, route.ok() ? &*route : nullptr, now);
  if (!caller.ok() || !route.ok())
    return respond(CountedRefusal(port_.system, caller.ok() ? route.status() : caller.status()));
  if (port_.options.authenticate == nullptr || route->is_public())
    return Serve({request, *route, now}, *caller, std::move(respond));
  Authenticate({request, *route, now}, *std::move(caller), std::move(respond));
}

void ServiceRoutes::Authenticate(Visit visit, std::string caller, Respond respond) {
  const Budget::Holders holders{ClientOf(visit.request, caller)};
  if (!port_.budgets.calls->HasRoom(holders, 1)) {
    return respond(CountedRefusal(
        port_.system,
        absl::ResourceExhaustedError(
            "too many requests wait for their authentication or their reply: try again")));
  }
  struct Waiting {
    HttpRequest request;
    Route route;
    Respond respond;
    Credit place;
  };
  HttpCall call = CallOf(visit.route, visit.request, std::move(caller));
  const auto waiting =
      std::make_shared<Waiting>(Waiting{std::move(visit.request), std::move(visit.route),
                                        std::move(respond), port_.budgets.calls->Take(holders, 1)});
  port_.hooks.Run(waiting->route, std::move(call), /*is_recheck=*/false,
                  [this, waiting, began = visit.began](const StatusOr<std::string>& name) {
                    // The response moves back to this thread, on which its connection must end.
                    loop_.Post([this, waiting, began, name] {
                      Respond own = std::exchange(waiting->respond, nullptr);
                      waiting->place = {};
                      if (!name.ok()) return own(CountedRefusal(port_.system, name.status()));
                      Serve({waiting->request, waiting->route, began}, *name, std::move(own));
                    });
                  });
}

void ServiceRoutes::Serve(Visit visit, const std::string& caller, Respond respond) {
  if (visit.route.to == Route::To::kOpenApi) return respond(Describe(visit.request));
  if (visit.route.is_stream()) return respond(OpenStream(visit, caller));
  const Admittance admittance = gatekeeper_.AdmittanceOf(visit.request, visit.route);
  const StatusOr<CallRequest> call =
      ReadCall(std::move(visit.route), visit.request, caller, port_.options.timeout, admittance);
  if (!call.ok()) return respond(CountedRefusal(port_.system, call.status()));
  calls_.Begin(
      *call,
      call->route.to == Route::To::kFunction ? JobOf(call->route, visit.request, caller) : nullptr,
      visit.began, std::move(respond));
}

HttpResponse ServiceRoutes::Describe(const HttpRequest& request) const {
  const OpenApiFacts facts{
      .title = port_.options.title.empty() ? port_.system.name() : port_.options.title,
      .needs_token = !port_.options.token_file.empty(),
      .is_exact =
          request.query.starts_with("exact") || request.query.find("&exact") != std::string::npos,
      .options_of = [this](const std::string& kind) {
        return internal::EncodedTarget::OptionsOfKind(port_.system, kind);
      }};
  return {.content_type = kJsonType, .body = OpenApiOf(port_.api, facts)};
}

HttpResponse ServiceRoutes::OpenStream(Visit visit, const std::string& caller) {
  const StatusOr<HistoryCursor> after =
      visit.route.history == nullptr ? HistoryCursor() : StartOfHistory(visit.request);
  if (!after.ok()) return CountedRefusal(port_.system, after.status());
  const uint16_t client = ClientOf(visit.request, caller);
  return streams_.Open(client, RightOf(visit),
                       [this, route = visit.route, after = *after, client](HttpStream& stream) {
                         return route.history != nullptr
                                    ? histories_.Join(stream, route, after, client)
                                    : topics_.Join(stream, route.topics);
                       });
}

// A stream keeps its request, and passes the same checks again.
OpenStreams::Right ServiceRoutes::RightOf(Visit visit) {
  const HttpOptions& options = port_.options;
  if (options.token_file.empty() && options.ca_file.empty() && options.authenticate == nullptr)
    return {};
  std::string().swap(visit.request.body);
  size_t bytes =
      visit.request.query.size() + visit.request.path.size() + visit.request.authorization.size();
  for (const auto& header : visit.request.headers)
    bytes += sizeof header + header.first.size() + header.second.size();
  auto check = [this, request = visit.request, route = visit.route](
                   const HttpClient& client, std::function<void(const Status&)> done) mutable {
    request.client = client;
    StatusOr<std::string> caller = gatekeeper_.Check(request, &route, port_.system.clock().Now());
    if (!caller.ok() || port_.options.authenticate == nullptr) return done(caller.status());
    port_.hooks.Run(route, CallOf(route, request, *std::move(caller)), /*is_recheck=*/true,
                    [this, done = std::move(done)](const StatusOr<std::string>& name) {
                      loop_.Post([done, allowed = name.status()] { done(allowed); });
                    });
  };
  return {std::move(check), visit.began, bytes};
}

}  // namespace quern::http
